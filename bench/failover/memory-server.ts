// The protocol of examples/failover/session-server.ts without replication, for keepalived, which moves only an address.

import { createServer } from 'node:net'
import { createInterface } from 'node:readline'

const PORT = 7000
const sessions = new Map<string, { step: number; total: number }>()

createServer({ allowHalfOpen: true }, socket => {
  const lines = createInterface(socket).on('error', () => socket.destroy())
  lines.on('close', () => socket.end())
  lines.on('line', line => {
    const [name = '', step, amount] = line.split(' ')
    let session = sessions.get(name) ?? { step: 0, total: 0 }
    if (Number(step) === session.step + 1) session = { step: Number(step), total: session.total + Number(amount) }
    sessions.set(name, session)
    socket.write(`${session.step} ${session.total}\n`)
  })
}).listen(PORT)
