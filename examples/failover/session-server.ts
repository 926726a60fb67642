// A session server that fails over without losing state (docs/how-to/stateful-failover.md). It runs on every node, and
// the availability manager makes one process active. A session is a running total, which is kept in a replicated map.
//
// A request is the line `SESSION STEP AMOUNT`. The reply is `STEP TOTAL`: the session's last step, and its total.
// Arguments: the port (7000), and the address to listen on (all).

import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { managedComponent } from 'corosync-ts'

type Session = { step: number; total: number }

const REQUEST = /^(\S{1,32}) (\d{1,9}) (\d{1,9})$/
const IDLE_MS = 60_000

const [port = '7000', host] = process.argv.slice(2)
const component = managedComponent()
const sessions = (await component.cluster()).map<Session>('sessions')
const sockets = new Set<Socket>()
const steps = new Set<Promise<string>>()

/** Applies only the session's next step, so a step that the client repeats counts once. */
async function apply(name: string, step: number, amount: number): Promise<string> {
  // The step and the total change in one atomic write, which a majority has committed when this resolves.
  const stored = await sessions.update(name, (session = { step: 0, total: 0 }) =>
    step === session.step + 1 ? { step, total: session.total + amount } : session,
  )
  return `${stored!.step} ${stored!.total}\n`
}

async function serve(socket: Socket): Promise<void> {
  for await (const line of createInterface(socket)) {
    const [, name, step, amount] = REQUEST.exec(line) ?? []
    // Requests that were received earlier must not begin after `quiesce` has closed the connection.
    if (name === undefined || socket.destroyed) return
    const reply = apply(name, Number(step), Number(amount))
    steps.add(reply)
    socket.write(await reply.finally(() => steps.delete(reply)))
  }
}

const server = createServer({ allowHalfOpen: true }, socket => {
  sockets.add(socket)
  socket.on('close', () => sockets.delete(socket))
  socket.on('error', () => socket.destroy())
  socket.setTimeout(IDLE_MS, () => socket.destroy())
  // After an error, the step may or may not be committed. The client gets no reply, and repeats it.
  serve(socket).then(
    () => socket.end(),
    () => socket.destroy(),
  )
})

component.on('active', async () => {
  await once(server.listen(Number(port), host), 'listening')
  console.log(`process ${process.pid} is active`)
})
component.on('quiesce', async () => {
  server.close()
  for (const socket of sockets) socket.destroy()
  // Once this handler has returned, the process is a standby, whose writes could overwrite those of its successor.
  await Promise.allSettled(steps)
})
// A frozen coordination server lets this check time out. The read is local, and an error is a reply.
component.on('healthcheck', () => sessions.has('any', { local: true }).catch(() => {}))

// The first read connects to the map, so that a takeover need not.
await sessions.has('any')
await component.ready()
