// Explains why the RDMA resources of a ring cannot be created. In: the failed call. Out: its cause and the remedy.

import { accessSync, constants, existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { SysError } from '../../../base/sys/errno.js'
import { RDMA_MEMORY_BYTES } from '../../../base/sys/rdma-port.js'

export function explainRdmaError(error: unknown, address: string, devices = '/dev/infiniband'): string {
  const { message } = error as Error
  if (!(error instanceof SysError))
    return `cannot load the RDMA libraries: install librdmacm and libibverbs (${message})`
  const cause = causeOf(error, address, devices)
  return cause === undefined ? message : `${cause} (${message})`
}

function causeOf({ code, syscall }: SysError, address: string, devices: string): string | undefined {
  if (code === 'EADDRINUSE') return 'mcastport is in use: another daemon runs on this RDMA device'
  if (/^(ibv_reg_mr|ibv_create_cq|rdma_create_qp)$/.test(syscall) && (code === 'ENOMEM' || code === 'EPERM')) {
    return `cannot lock ${Math.ceil(RDMA_MEMORY_BYTES / 2 ** 20)} MiB of memory for the ring: raise the limit with ulimit -l or LimitMEMLOCK, or grant CAP_IPC_LOCK`
  }
  if (!/^rdma_(create_event_channel|create_id|bind_addr)$/.test(syscall) || code === 'EMFILE') return undefined
  // The libraries report a device that they may not open as missing.
  if (isDenied(devices)) return `no permission to read and write the devices in ${devices}`
  if (!existsSync(join(devices, 'rdma_cm')))
    return `${devices}/rdma_cm is missing: load the kernel module rdma_ucm, or pass the RDMA devices to the container`
  return `${address} does not belong to an RDMA device: see "rdma link", and install the device's provider (ibverbs-providers)`
}

function isDenied(devices: string): boolean {
  try {
    for (const name of readdirSync(devices))
      if (/^(rdma_cm|uverbs)/.test(name)) accessSync(join(devices, name), constants.R_OK | constants.W_OK)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ENOENT'
  }
}
