// Finds unused ports for tests on the loopback interface.

import dgram from 'node:dgram'
import { createServer } from 'node:net'

/** A UDP port that is free on 127.0.0.1, and the port below it on the same address too (udp sends from there). */
export async function freeUdpPort(): Promise<number> {
  for (;;) {
    const port = await bound(0)
    if (port !== undefined && port > 1024 && (await bound(port - 1)) !== undefined) return port
  }
}

export function freeTcpPort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen(0, '127.0.0.1', () => {
      const address = server.address()
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : 0))
    })
  })
}

function bound(port: number): Promise<number | undefined> {
  return new Promise(resolve => {
    const socket = dgram.createSocket('udp4')
    socket.once('error', () => resolve(undefined))
    socket.bind(port, '127.0.0.1', () => {
      const found = socket.address().port
      socket.close(() => resolve(found))
    })
  })
}
