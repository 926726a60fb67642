// A process that replays the datagrams that one address sent in a capture, to their original destinations, from another
// port. With the argument `damaged`, it flips one bit in each.

import { createSocket } from 'node:dgram'
import { pause } from '../testbed/testbed.js'
import { readCapture } from './pcap.js'

/** The datagrams sent per burst; few enough to fit into socket buffers. */
const BURST = 20

const [file, address, way] = process.argv.slice(2) as [string, string, 'whole' | 'damaged']
const socket = createSocket('udp4')
await new Promise<void>(resolve => socket.bind(0, address, resolve))
let sent = 0
for (const { from, to, toPort, payload } of readCapture(file).datagrams) {
  if (from !== address) continue
  const bytes = Buffer.from(payload)
  if (way === 'damaged') bytes[(sent * 7919) % bytes.length]! ^= 1 << (sent % 8)
  await new Promise(resolve => socket.send(bytes, toPort, to, resolve))
  if (++sent % BURST === 0) await pause(1)
}
socket.close()
console.log(`${sent} datagrams from ${address}`)
