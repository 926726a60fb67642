// The outside client of the recovery benchmark. It opens a new connection for each request, without waiting for the
// previous one. In: the address, the service, and the interval in milliseconds. Out: a line with the time of each
// reply.

import { connect } from 'node:net'
import { SERVICES } from './services.js'

const TIMEOUT_MS = 1000

const [address = '', name = '', intervalMs] = process.argv.slice(2)
const { port, request, reply } = SERVICES[name]!

setInterval(() => {
  const socket = connect(port, address, () => socket.write(request))
  let received = ''
  socket.setTimeout(TIMEOUT_MS, () => socket.destroy())
  // Refused and unreachable connections are the outage that is measured.
  socket.on('error', () => {})
  socket.setEncoding('latin1').on('data', text => {
    received += text
    if (!received.includes(reply)) return
    socket.destroy()
    console.log(`${Date.now()}`)
  })
}, Number(intervalMs))
