// One ring of transport iba (spec: iba): connects the state machine in engine/iba/connection.ts to an RDMA port and
// the event loop. In: packets, interface changes. Out: datagrams, and packets for the attached receiver.

import { accessSync, constants, existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { SenderLog } from '../../../base/log-rate-limit.js'
import { SysError } from '../../../base/sys/errno.js'
import { Epoll } from '../../../base/sys/layout.js'
import type { InterfaceAddress } from '../../../base/sys/netlink.js'
import { refreshRdmaDevices } from '../../../base/sys/rdma.js'
import { RDMA_LAYOUT } from '../../../base/sys/rdma-layout.js'
import { RDMA_MEMORY_BYTES, type RdmaAddresses, type RdmaPort } from '../../../base/sys/rdma-port.js'
import type { RdmaReceiver } from '../../../base/sys/rdma-queue.js'
import type { WireGeneration } from '../../../base/wire/generation.js'
import { shortenLegacyToken } from '../../../base/wire/generation-legacy.js'
import { ipFromBytes, parseIp, sameIp } from '../../../engine/config/ip.js'
import { type IbaActions, type IbaCall, IbaConnection } from '../../../engine/iba/connection.js'
import { ibaFrameMtu, isUnrecoverable } from '../../../engine/iba/sizes.js'
import { ringPacketKind } from '../../../engine/rrp/packets.js'
import { selectAddress } from '../../net/link-state.js'
import type { TransportStats } from '../../net/stats.js'
import type { PlainTransportConfig } from '../../net/transport.js'
import type { DatagramTaker } from './plain-receive.js'
import type { RingLink } from './ring-link.js'
import type { TransportEnvironment } from './transport.js'

const NO_ACTIVE_INTERFACE = 'no active interface has this address'
/** With RoCE v2, the route header ends with an IPv4 header. */
const IPV4 = { size: 20, firstByte: 0x45, protocol: 9, udp: 17, source: 12 }
/** How long `close` lets the device send the leave message. */
const LINGER_MS = 100

export interface IbaLinkOptions {
  readonly config: PlainTransportConfig
  readonly isRedundant: boolean
  readonly wire: WireGeneration
  readonly host: TransportEnvironment
  readonly stats: TransportStats
  readonly report: IbaActions['report']
  readonly openPort: (addresses: RdmaAddresses) => RdmaPort
}

export class IbaLink implements RingLink {
  readonly state: IbaConnection
  readonly transmitter = this
  readonly receiver = this
  readonly arenas = []
  /** No room for more than the configured window. */
  readonly receiveRoom = 0
  readonly dropped = 0
  readonly retryAt = Number.POSITIVE_INFINITY
  /** The port's MTU when it was last open; Infinity before that. */
  mtu = Number.POSITIVE_INFINITY
  /** The size of this node's largest frames, which is fixed at the start. */
  neededMtu = 0
  readonly #options: IbaLinkOptions
  readonly #warnings: SenderLog
  #port: RdmaPort | undefined
  #taker: DatagramTaker | undefined
  #hasInterface = false
  #discardings = 0
  /** The last sender, which saves formatting its address. */
  #source: Pick<ReturnType<typeof ipFromBytes>, 'bytes' | 'text'> = { bytes: new Uint8Array(), text: '' }

  constructor(options: IbaLinkOptions) {
    const { config, host, report } = options
    this.#options = options
    this.#warnings = new SenderLog(host.log, 'warning', 'TOTEM')
    this.state = new IbaConnection(config.bindAddress, config.downcheckMs, options.isRedundant, {
      call: name => this.#attempt(() => this.#call(name)),
      sendToSuccessor: (buf, off, len) => this.#send('lookup', buf, off, len),
      report,
      log: (level, message) => host.log(level, 'TOTEM', message),
    })
  }

  /** True if an active interface had the address at the last update. */
  get hasInterface(): boolean {
    return this.#hasInterface
  }

  attach(taker: DatagramTaker): void {
    this.#taker = taker
  }

  update(now: number, interfaces: readonly InterfaceAddress[]): void {
    this.#hasInterface =
      selectAddress(interfaces, parseIp(this.#options.config.bindAddress)!, true, undefined) !== undefined
    const problem = this.#port && (this.#hasInterface ? this.#attempt(() => this.#checkMtu()) : NO_ACTIVE_INTERFACE)
    if (problem !== undefined) this.state.fail(now, problem)
    this.state.expire(now)
  }

  multicast(buf: Uint8Array, off: number, len: number): void {
    this.#send('group', buf, off, len)
  }

  /** Totem sends unicasts only to its successor. */
  sendTo(_address: Uint8Array, buf: Uint8Array, off: number, len: number): void {
    if (len > this.neededMtu && ringPacketKind(buf, off, len) === 'token') {
      const token = shortenLegacyToken(buf, off, this.neededMtu)
      this.state.send(token, 0, token.length)
    } else this.state.send(buf, off, len)
  }

  flush(): void {
    this.#port?.completeSends()
  }

  /** The first failed work request. The owner closes the link, at a time when no buffer is in use. */
  get failure(): string | undefined {
    return this.#port?.group.failure ?? this.#port?.tokens.failure
  }

  drain(): void {
    this.#port?.group.receive(this.#take)
  }

  discard(): number {
    this.#discardings++
    const count = (this.#port?.group.receive(() => {}) ?? 0) + (this.#port?.tokens.receive(() => {}) ?? 0)
    this.#options.stats.discarded += count
    return count
  }

  lossReported(): void {}
  blockUnlisted(): void {}
  setMembers(): void {}

  close(): void {
    const { clock } = this.#options.host
    const until = clock() + LINGER_MS
    while ((this.#port?.group.inFlight ?? 0) > 0 && this.failure === undefined && clock() < until) this.flush()
    this.#call('close')
  }

  #attempt(work: () => string | undefined): string | undefined {
    try {
      return work()
    } catch (error) {
      return explainRdmaError(error, this.#options.config.bindAddress)
    }
  }

  #call(name: IbaCall): string | undefined {
    if (name === 'open') return this.#open()
    const port = this.#port
    if (name === 'close' && port !== undefined) {
      for (const fd of [port.eventFd, port.completionFd]) this.#options.host.removeFd(fd)
      this.#port = undefined
    }
    port?.[name](this.state.successor!)
    return undefined
  }

  #open(): string | undefined {
    const { config, host, openPort } = this.#options
    if (this.state.state === 'down') refreshRdmaDevices()
    if (!this.#hasInterface) return NO_ACTIVE_INTERFACE
    const port = openPort({
      local: parseIp(config.bindAddress)!.bytes,
      group: parseIp(config.group!)!.bytes,
      port: config.port,
    })
    this.#port = port
    host.addFd(port.eventFd, Epoll.IN, now => {
      let event: ReturnType<RdmaPort['nextEvent']>
      try {
        event = port.nextEvent()
      } catch (error) {
        this.state.fail(now, (error as Error).message)
      }
      if (event !== undefined) this.state.event(now, event)
    })
    host.addFd(port.completionFd, Epoll.IN, () => {
      port.rearm()
      this.drain()
      port.tokens.receive(this.#takeToken)
    })
    return this.#checkMtu()
  }

  #checkMtu(): string | undefined {
    this.mtu = this.#port!.queryMtu()
    if (this.mtu >= this.neededMtu) return undefined
    return `the RDMA MTU is now ${this.mtu} bytes, and frames have ${this.neededMtu}: restore the MTU, or restart the daemon`
  }

  #send(to: 'group' | 'lookup', buf: Uint8Array, off: number, len: number): void {
    const { stats } = this.#options
    const port = this.#port
    const destination = port?.destinations[to]
    if (port === undefined || destination === undefined) stats.unsentLinkDown++
    // The device would report success for a datagram above the MTU.
    else if (len <= this.mtu && (to === 'group' ? port.group : port.tokens).send(destination, buf, off, len)) {
      stats.sentDatagrams++
      stats.sentBytes += len
      stats.continuousSendFailures = 0
    } else {
      stats.sendFailures++
      stats.continuousSendFailures++
      if (len > this.mtu) this.#warn('', `Cannot send a message of ${len} bytes: the RDMA MTU is ${this.mtu}`)
    }
  }

  /** A token can overtake the multicasts, which use another queue pair. */
  readonly #takeToken: RdmaReceiver = (buf, off, len, sender) => {
    const discardings = this.#discardings
    this.drain()
    if (discardings === this.#discardings) this.#take(buf, off, len, sender)
  }

  readonly #take: RdmaReceiver = (buf, off, len, sender) => {
    const { stats, config, host, wire } = this.#options
    const port = this.#port!
    const ip = off - IPV4.size
    const isIpv4 = buf[ip] === IPV4.firstByte && buf[ip + IPV4.protocol] === IPV4.udp
    const at = isIpv4 ? ip + IPV4.source : off - RDMA_LAYOUT.ibv_grh.size + RDMA_LAYOUT.ibv_grh.sgid
    const source = buf.subarray(at, at + (isIpv4 ? 4 : 16))
    if (!sameIp(source, this.#source.bytes)) this.#source = ipFromBytes(source.slice())
    const from = this.#source.text
    if (sender === port.group.number && (from === config.bindAddress || sameIp(source, port.gid))) {
      stats.rejectedOwn++
      return
    }
    stats.receivedDatagrams++
    stats.receivedBytes += len
    if (isUnrecoverable(wire, this.mtu, buf, off, len)) {
      const advice = `set "netmtu: ${ibaFrameMtu(wire, this.mtu)}" on all nodes`
      this.#warn(
        from,
        `Frames from ${from} are too large to be recovered after a failure with the RDMA MTU of ${this.mtu}: ${advice}`,
      )
    }
    this.#taker!.receive(host.clock(), buf, off, len, from)
  }

  #warn(from: string, message: string): void {
    const now = this.#options.host.clock()
    const line = this.#warnings.of(now, from)
    if (line.ready(now)) line.write(now, message)
  }
}

// Explains why the RDMA resources of a ring cannot be created. In: the failed call. Out: its cause and the remedy.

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
