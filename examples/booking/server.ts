// One node of a booking service. docs/how-to/replicate.md lists its settings and requests.
import { mkdirSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { ClusterError, joinCluster, type LogRecord, replicate, restoreBackup, startNode } from 'corosync-ts'
import { type Booking, type Command, Seats } from './seats.js'

const { NODES = '127.0.0.1', ADDRESS = '127.0.0.1', STATE_DIR = `state-${ADDRESS}`, CLUSTER_KEY } = process.env
const { PORT = '5405', HTTP_PORT = '8080', RELEASE = '2', HOLD_VERSION, RESTORE } = process.env
const nodes = NODES.split(',').map((address, i) => ({ nodeId: i + 1, address }))
const nodeId = nodes.find(node => node.address === ADDRESS)?.nodeId
const options = {
  stateDir: STATE_DIR,
  log: ({ level, message }: LogRecord) => console.error(`${level}: ${message}`),
  logLevel: 'notice',
  ...(CLUSTER_KEY && { encryption: { key: CLUSTER_KEY } }),
} as const
const config = { clusterName: 'booking', nodeId: nodeId ?? 0, nodes, port: Number(PORT) }
mkdirSync(STATE_DIR, { recursive: true, mode: 0o700 })
if (RESTORE) await restoreBackup(RESTORE, { ...options, config })

const cluster = await (nodeId === undefined
  ? joinCluster({ ...options, member: NODES.split(','), address: ADDRESS, port: config.port })
  : startNode({ ...options, config }))
cluster.once('end', error => error && process.exit(1)) // For example, this node was removed.
const seats = new Seats(Number(RELEASE)).setMaxListeners(0)
const replica = await replicate(cluster, 'seats', seats, {
  ...(HOLD_VERSION && { holdVersion: Number(HOLD_VERSION) }),
  onEnd: error => error && cluster.close().finally(() => process.exit(1)), // The log has the reason.
})
const submit = (command: Command) => replica.submit(JSON.stringify(command), { signal: AbortSignal.timeout(15_000) })

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname, searchParams } = new URL(request.url ?? '/', 'http://localhost')
  const [requestId, seat, user] = ['id', 'seat', 'user'].map(name => searchParams.get(name))
  if (request.method === 'POST' && pathname === '/book' && requestId && seat && user) {
    const reply = await submit({ op: 'book', requestId, seat, user })
    response.writeHead(reply === 'booked' ? 200 : 409).end(`${reply}\n`)
  } else if (pathname === '/owner' && seat) {
    await replica.sync()
    response.writeHead(200, { 'content-type': 'text/plain' }).end(`${seats.bookings.get(seat)?.user ?? ''}\n`)
  } else if (pathname === '/events') {
    const end = () => response.destroy() // The client reconnects, and reads what it has missed.
    const send = ({ seat, user }: Booking) => response.write(`data: ${JSON.stringify({ seat, user })}\n\n`) || end()
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
    seats.on('booked', send).on('restored', end)
    response.on('close', () => seats.off('booked', send).off('restored', end))
  } else if (pathname === '/readyz') cluster.health.handler(request, response)
  else response.writeHead(400).end('usage: POST /book?id=&seat=&user=, GET /owner?seat=, GET /events\n')
}

const operations: Record<string, (argument: string) => Promise<unknown>> = {
  '/check-restart': async () => {
    const { isOk, reasons } = await cluster.health.checkRestart()
    if (!isOk) throw new Error(reasons.join('\n'))
  },
  '/version': async () => replica.sync().then(() => replica.version),
  '/finalize': () => replica.finalizeUpgrade(),
  '/verify': () => replica.verify(),
  '/backup': () => cluster.backup(`${STATE_DIR}.backup`),
  '/remove': id => cluster.removeNode(Number(id)),
}

async function administer({ url = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
  const [path = '', argument = ''] = url.split('?')
  if (!Object.hasOwn(operations, path)) response.writeHead(404).end(`${Object.keys(operations).join(' ')}\n`)
  else response.end(`${JSON.stringify((await operations[path]?.(argument)) ?? 'ok')}\n`)
}

const serverOf = (handle: typeof serve) =>
  createServer((request, response) =>
    handle(request, response).catch(error => response.writeHead(503).end(`${error}\n`)),
  )
rmSync(`${STATE_DIR}/admin.sock`, { force: true })
serverOf(administer).listen(`${STATE_DIR}/admin.sock`)
serverOf(serve).listen(Number(HTTP_PORT), ADDRESS)

// One node at a time sends the confirmations. If it fails in between, the next one repeats a mail.
while (replica.state !== 'closed') {
  try {
    await cluster.elect('mailer', async lead => {
      for (await replica.sync(); lead.isHeld; await sleep(200)) {
        for (const seat of seats.outbox) {
          if (!lead.isHeld) return
          console.log(`mail to ${seats.bookings.get(seat)?.user}: you have booked seat ${seat}`)
          await submit({ op: 'mailed', seat })
        }
      }
    })
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error
    await sleep(1000)
  }
}
