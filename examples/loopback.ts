// Each node of a cluster needs its own IP address, because all use the same port. On Linux and Windows, every address
// 127.x.x.x belongs to the host. On macOS and BSD, only 127.0.0.1 does, until others are added.

import { createSocket } from 'node:dgram'

export const ADDRESSES: readonly string[] = ['127.0.0.1', '127.0.0.2', '127.0.0.3']

/** Resolves with the error code if the UDP port cannot be bound. */
export function bindError(address: string, port: number): Promise<string | undefined> {
  const socket = createSocket('udp4')
  return new Promise(resolve => {
    socket.once('error', (error: NodeJS.ErrnoException) => socket.close(() => resolve(error.code)))
    socket.bind(port, address, () => socket.close(() => resolve(undefined)))
  })
}

function commandToAdd(address: string): string {
  return process.platform === 'linux'
    ? `sudo ip address add ${address}/32 dev lo`
    : `sudo ifconfig lo0 alias ${address} netmask 255.255.255.255`
}

/** If this host lacks one of the addresses, prints the commands that add them, and exits. */
export async function requireAddresses(): Promise<void> {
  const errors = await Promise.all(ADDRESSES.map(address => bindError(address, 0)))
  const missing = ADDRESSES.filter((_, i) => errors[i] === 'EADDRNOTAVAIL')
  if (missing.length === 0) return
  console.error(`Each node needs its own address, and this host lacks ${missing.join(' and ')}.`)
  console.error('Run these commands, and then try again. They last until the next reboot.\n')
  for (const address of missing) console.error(`  ${commandToAdd(address)}`)
  process.exit(1)
}
