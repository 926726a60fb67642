// Sends a death notice or a stop notice from outside the node's process. In: the datagram, and the routes to the other
// members. Out: UDP datagrams.

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NoticeRoute } from './death-notice.js'

/** The delay before each transmission of the notice. It is sent three times to tolerate packet loss. */
const PAUSES_MS = [0, 20, 80]

/** Tries all routes, because a link that is down must not hold back the others. Then rejects if one has failed. */
export async function sendNotice(datagram: Uint8Array, routes: readonly NoticeRoute[]): Promise<void> {
  const results = await Promise.allSettled(routes.map(route => send(datagram, route)))
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

/** Sends from the ring's address but from an ephemeral port, because a restarting daemon needs the ring's port. */
async function send(datagram: Uint8Array, { from, port, to }: NoticeRoute): Promise<void> {
  const socket = createSocket(from.includes(':') ? 'udp6' : 'udp4')
  try {
    await once(socket.bind(0, from), 'listening')
    for (const pauseMs of PAUSES_MS) {
      await sleep(pauseMs)
      await Promise.all(to.map(address => new Promise(sent => socket.send(datagram, port, address, sent))))
    }
  } finally {
    socket.close()
  }
}
