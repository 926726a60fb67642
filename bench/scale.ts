// Measures the CPU time of an operation on locks, maps and queues with 100 existing objects, with 100 000 (--many), and
// with 100 again. It runs in one process on a one-node ring, with 64 operations in flight. Needs no privileges. --write
// records the table in docs/reference/measurements.md.

import { Fifo } from '../src/base/fifo.js'
import type { Lock } from '../src/library/coordination/locks/api.js'
import { startNode } from '../src/library/startup/start.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { recordTable } from './record.js'

const FEW = 100
const IN_FLIGHT = 64
const OPERATIONS = 8000
/** A measurement is split into this many parts and the fastest is reported, to exclude other load on the machine. */
const PARTS = 8

const options = readOptions({ many: { type: 'string', default: '100000' }, write: { type: 'boolean', default: false } })
const many = Number(options.many)

const cluster = await startNode({ config: { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }] } })
const value = new Uint8Array(100)
const entries = cluster.map('entries', { bytes: true })
const jobs = cluster.queue('jobs', { bytes: true })

interface Operation {
  readonly name: string
  /** Grows or shrinks the number of existing objects from `from` to `to`. */
  readonly fill: (from: number, to: number) => Promise<void>
  readonly run: (i: number) => Promise<unknown>
}

/** The held locks, in the order of acquisition. */
const held = new Fifo<Lock>()

function holdLocks(nameOf: (i: number) => string, shared: boolean): Operation['fill'] {
  return async (from, to) => {
    await eachOf(from, to, async i => held.push(await cluster.lock(nameOf(i), { shared })))
    await eachOf(to, from, async () => held.shift()?.release())
  }
}

const OPERATIONS_OF: readonly Operation[] = [
  {
    name: 'set an entry of a map',
    async fill(from, to) {
      await eachOf(from, to, i => entries.set(`k${i}`, value))
      await eachOf(to, from, i => entries.delete(`k${i}`))
    },
    run: i => entries.set(`k${i % FEW}`, value),
  },
  {
    name: 'take and release a lock, others are held',
    fill: holdLocks(i => `held ${i}`, false),
    run: async i => (await cluster.lock(`free ${i % IN_FLIGHT}`)).release(),
  },
  {
    name: 'take and release a shared lock, with other holders',
    fill: holdLocks(() => 'shared', true),
    async run() {
      // Acquire a new share and release the oldest, so that the number of holders stays constant.
      held.push(await cluster.lock('shared', { shared: true }))
      await held.shift()?.release()
    },
  },
  {
    name: 'put, take and finish a job, others wait',
    async fill(from, to) {
      await eachOf(from, to, () => jobs.put(value))
      await eachOf(to, from, async () => (await jobs.take()).done())
    },
    async run() {
      await jobs.put(value)
      await (await jobs.take()).done()
    },
  },
]

async function eachOf(from: number, to: number, act: (i: number) => Promise<unknown>): Promise<void> {
  let next = from
  const worker = async () => {
    while (next < to) await act(next++)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, worker))
}

/** The CPU time of one operation over all threads, in microseconds. */
async function costOf({ run }: Operation): Promise<number> {
  const costs: number[] = []
  for (let part = 0; part < PARTS; part++) {
    const before = process.cpuUsage()
    await eachOf(0, OPERATIONS / PARTS, run)
    const { user, system } = process.cpuUsage(before)
    costs.push(((user + system) / OPERATIONS) * PARTS)
  }
  return Math.min(...costs)
}

const rows: string[][] = []
for (const operation of OPERATIONS_OF) {
  const { name, fill } = operation
  await fill(0, FEW)
  await costOf(operation)
  const before = await costOf(operation)
  await fill(FEW, many)
  const crowded = await costOf(operation)
  await fill(many, FEW)
  const after = await costOf(operation)
  await fill(FEW, 0)
  const [low, high] = [Math.min(before, after), Math.max(before, after)]
  rows.push([name, `${low.toFixed(1)} to ${high.toFixed(1)}`, crowded.toFixed(1)])
}
const table = markdownTable(['operation', `${FEW} others, us`, `${many} others, us`], rows)
console.log(table)
const how = `processor time of one, the cheapest of ${PARTS} parts; with ${FEW} others before and after`
if (options.write) recordTable('scale', how, table)
await cluster.close()
