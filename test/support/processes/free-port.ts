// Reserves ports for tests on the loopback interface.

import { randomInt } from 'node:crypto'
import dgram from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'

/**
 * Below the ephemeral ports. An ephemeral port can go to any client before the test binds it. A client that retries
 * until its server listens can even connect to itself, which blocks the port for a minute.
 */
const FIRST_PORT = 20_000
const BLOCKS = 1500
const BLOCK_PORTS = 8

/**
 * A port that is free for TCP and UDP on 127.0.0.1, as is the UDP port below it (udp sends from there). No other test
 * gets it while this process runs: a listener on the first port of its block is the reservation.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const first = FIRST_PORT + randomInt(BLOCKS) * BLOCK_PORTS
    const port = first + 2
    const reservation = await listening(first)
    if (reservation === undefined) continue
    reservation.unref()
    if ((await isFreeForTcp(port)) && (await isFreeForUdp(port)) && (await isFreeForUdp(port - 1))) return port
  }
}

function unlessInUse(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'EADDRINUSE') throw error
}

function listening(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, '127.0.0.1')
  return once(server, 'listening').then(() => server, unlessInUse)
}

async function isFreeForTcp(port: number): Promise<boolean> {
  const server = await listening(port)
  if (server !== undefined) await once(server.close(), 'close')
  return server !== undefined
}

async function isFreeForUdp(port: number): Promise<boolean> {
  const socket = dgram.createSocket('udp4').bind(port, '127.0.0.1')
  const bound = await once(socket, 'listening').catch(unlessInUse)
  await once(socket.close(), 'close')
  return bound !== undefined
}
