// Whether a host is alive, whatever its daemon does: its kernel refuses a connection to a port that nobody has.
// Routers and firewalls refuse in the name of hosts, so a datagram to the same port asks as well: the error that it
// causes says who sent it. In: addresses. Out: yes or no, within half a second. A firewall that drops such packets
// makes a host look dead.

import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { ErrorQueue } from '../../base/sys/error-queue.js'
import { UdpSocket } from '../../base/sys/socket.js'
import { parseIp } from '../../engine/config/ip.js'

/** The discard service: hardly anybody runs one. */
const UNUSED_PORT = 9
const ANSWER_MS = 500
/** The error queue is looked at this often. */
const LOOK_MS = 10

/** True when the host answers at one of its addresses; empty ones are passed over. */
export async function hostAnswers(addresses: readonly string[]): Promise<boolean> {
  const answers = await Promise.all(addresses.filter(address => address !== '').map(addressAnswers))
  return answers.includes(true)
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

/** Undefined when no error came back: the datagram was dropped, or somebody has the port. */
async function whoRefusesDatagram(address: string): Promise<'host' | 'router' | undefined> {
  const ip = parseIp(address)
  if (ip === undefined) return undefined
  const socket = new UdpSocket(ip.family)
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
