// Checks whether a host is up, regardless of its daemon: a live kernel refuses a connection to an unused port. Routers
// and firewalls may refuse on a host's behalf, so a datagram is also sent to that port; its ICMP error identifies the
// sender. In: addresses. Out: up or not, within half a second. A firewall that drops these packets makes the host look
// down.

import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { ErrorQueue } from '../../base/sys/error-queue.js'
import { UdpSocket } from '../../base/sys/socket.js'
import { parseIp } from '../../engine/config/ip.js'

/** The port of the discard service, which is rarely in use. */
const UNUSED_PORT = 9
const ANSWER_MS = 500
/** The polling interval for the socket's error queue. */
const LOOK_MS = 10

/** True if the host responds at any of its addresses. Empty addresses are skipped. */
export async function hostAnswers(addresses: readonly string[]): Promise<boolean> {
  const answers = await Promise.all(addresses.filter(address => address !== '').map(addressAnswers))
  return answers.includes(true)
}

/** The ids of the nodes whose hosts respond. */
export async function answeringNodes(
  nodes: readonly { readonly nodeId: number; readonly addresses: readonly string[] }[],
): Promise<number[]> {
  const answers = await Promise.all(nodes.map(({ addresses }) => hostAnswers(addresses)))
  return nodes.filter((_, i) => answers[i]).map(({ nodeId }) => nodeId)
}

async function addressAnswers(address: string): Promise<boolean> {
  const [connection, datagram] = await Promise.all([refusesConnection(address), whoRefusesDatagram(address)])
  return datagram === undefined ? connection : datagram === 'host'
}

function refusesConnection(address: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host: address, port: UNUSED_PORT, timeout: ANSWER_MS })
    const end = (answers: boolean) => {
      socket.destroy()
      resolve(answers)
    }
    socket.on('connect', () => end(true))
    socket.on('timeout', () => end(false))
    socket.on('error', error => end((error as NodeJS.ErrnoException).code === 'ECONNREFUSED'))
  })
}

/**
 * Sends a datagram and reports who rejected it. Undefined if no error came back: it was dropped, or the port is in use.
 */
async function whoRefusesDatagram(address: string): Promise<'host' | 'router' | undefined> {
  const ip = parseIp(address)
  if (ip === undefined) return undefined
  let socket: UdpSocket
  try {
    socket = new UdpSocket(ip.family)
  } catch {
    // A node over node:dgram may lack the binding to the C library. The connection attempt then decides alone.
    return undefined
  }
  try {
    socket.keepErrors()
    if (!socket.sendEmpty(ip.bytes, UNUSED_PORT)) return undefined
    const errors = new ErrorQueue()
    for (let waited = 0; waited < ANSWER_MS; waited += LOOK_MS) {
      while (errors.next(socket.fd)) if (!errors.local) return errors.fromTarget ? 'host' : 'router'
      await setTimeout(LOOK_MS)
    }
    return undefined
  } finally {
    socket.close()
  }
}
