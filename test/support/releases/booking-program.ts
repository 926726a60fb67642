// A program written for release 0.5.0, which any build can run: an embedded node with a replica on disk, and writers
// that book and free seats, about half of them in vain. Arguments: a build, a node id, a port, a folder, and the
// `supportedVersion`, or 0 for the unchanged program.
//
// It prints `done ID` or `threw ID` for each own command, and `ended: ERROR` if the replica fails. SIGUSR2 submits a
// command at which every replica prints its state. SIGTERM closes the node.

import { join } from 'node:path'
import type { CommandMeta } from '../../../src/index.js'
import { pause } from '../processes/eventually.js'
import { loadRelease } from './release.js'

const [build, nodeId, port, folder, version] = process.argv.slice(2) as [string, string, string, string, string]
const WRITERS = 4
const SEATS = 20
const THINK_MS = 20

class SeatError extends Error {}

let state = { owners: {} as Record<number, string>, done: [] as string[] }
const machine = {
  ...(version !== '0' && { supportedVersion: Number(version) }),
  apply(command: Uint8Array, meta: CommandMeta): void {
    const { id, seat, books } = JSON.parse(Buffer.from(command).toString())
    if (seat === undefined)
      console.log(`state at ${meta.index}, version ${meta.version ?? 0}: ${JSON.stringify(state)}`)
    else if (books === seat in state.owners) throw new SeatError(`seat ${seat}`)
    else if (books) state.owners[seat] = id
    else delete state.owners[seat]
    state.done.push(id)
  },
  snapshot: () => JSON.stringify(state),
  restore(snapshot: Uint8Array): void {
    state = JSON.parse(Buffer.from(snapshot).toString())
  },
}

function ended(error: unknown): never {
  console.log(`ended: ${error}`)
  process.exit(3)
}

const { startNode, replicate } = (await loadRelease(build)).library
const nodes = [1, 2, 3].map(id => ({ nodeId: id, address: `127.0.0.${id}` }))
const cluster = await startNode({
  config: { nodeId: Number(nodeId), nodes, port: Number(port), clusterName: 'seats', token: 3000 },
  stateDir: folder,
  engine: 'dgram',
  log: ({ level, message }) => console.error(`${level}: ${message}`),
})
cluster.on('stateLost', ({ message }) => console.log(`lost: ${message}`))
let isClosing = false
const replica = await replicate(cluster, 'seats', machine, {
  quorum: 'majority',
  directory: join(folder, `seats-${nodeId}`),
  fsync: true,
  onEnd: error => error !== undefined && !isClosing && ended(error),
}).catch(ended)

let commands = 0
const nextId = (): string => `${process.pid}.${++commands}`

async function write(): Promise<void> {
  while (!isClosing) {
    const id = nextId()
    const command = { id, seat: Math.floor(Math.random() * SEATS), books: Math.random() < 0.5 }
    await replica.submit(JSON.stringify(command)).then(
      () => console.log(`done ${id}`),
      error => error instanceof SeatError && console.log(`threw ${id}`),
    )
    await pause(THINK_MS)
  }
}

process.on('SIGUSR2', () => replica.submit(JSON.stringify({ id: nextId() })).catch(ended))
process.on('SIGTERM', async () => {
  isClosing = true
  await cluster.close()
  process.exit(0)
})
await replica.active().catch(ended)
for (let i = 0; i < WRITERS; i++) write()
