// Compares increments of one key with plain writes: 1000 concurrent calls from three nodes, each a process on loopback,
// alternating within one run. The goal is half the write rate. Needs no privileges. --rounds sets the number of rounds;
// --write records the table in docs/reference/measurements.md.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { type SharedMap, startNode } from '../src/index.js'
import { freePort } from '../test/support/processes/free-port.js'
import { besideGoal } from './goals.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const NODES = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
const CALLS = 1000
/** V8 compiles a function after thousands of calls. */
const WARMUPS = 10
const GOAL = { least: 0.5 }

const CALL_OF = {
  set: (map: SharedMap<number>, i: number): Promise<unknown> => map.set(`key ${i}`, i),
  increment: (map: SharedMap<number>): Promise<unknown> => map.increment('counter'),
}
type Kind = keyof typeof CALL_OF

/** Makes this node's share of the calls for each message, and replies with the counter when asked for it. */
async function serve(nodeId: number, port: number): Promise<void> {
  const cluster = await startNode({ config: { nodeId, port, nodes: NODES }, memoryOnly: true })
  const map = cluster.map<number>('bench')
  await cluster.ready()
  const share = Array.from({ length: CALLS }, (_, i) => i).filter(i => i % NODES.length === nodeId - 1)
  process.on('message', async (kind: Kind | 'read') => {
    if (kind === 'read') process.send!((await map.get('counter')) ?? 0)
    else process.send!((await Promise.all(share.map(i => CALL_OF[kind](map, i)))).length)
  })
  process.on('disconnect', () => process.exit(0))
  process.send!(0)
}

async function ask(child: ChildProcess, kind: Kind | 'read'): Promise<number> {
  child.send(kind)
  return (await once(child, 'message'))[0]
}

async function measure(rounds: number, isRecorded: boolean): Promise<void> {
  const port = await freePort()
  const children = NODES.map(({ nodeId }) => fork(fileURLToPath(import.meta.url), [`${nodeId}`, `${port}`]))
  for (const child of children) {
    child.on('exit', status => {
      if (status !== 0) throw new Error(`a node exited with status ${status}`)
    })
  }
  await Promise.all(children.map(child => once(child, 'message')))
  const rates: Record<Kind, number[]> = { set: [], increment: [] }
  for (let round = -WARMUPS; round < rounds; round++) {
    for (const kind of ['set', 'increment'] as const) {
      const began = performance.now()
      await Promise.all(children.map(child => ask(child, kind)))
      if (round >= 0) rates[kind].push((CALLS * 1000) / (performance.now() - began))
    }
  }
  const count = await ask(children[0]!, 'read')
  for (const child of children) child.disconnect()
  if (count !== (WARMUPS + rounds) * CALLS) throw new Error(`the counter is ${count}: increments were lost or repeated`)
  const [writes, increments] = [median(rates.set), median(rates.increment)]
  const table = markdownTable(
    ['writes/s', 'increments/s', 'ratio'],
    [[writes.toFixed(0), increments.toFixed(0), besideGoal(increments / writes, GOAL)]],
  )
  console.log(table)
  if (isRecorded) recordTable('increments', `medians of ${rounds} rounds in turns`, table)
}

if (process.send !== undefined) await serve(Number(process.argv[2]), Number(process.argv[3]))
else {
  const options = readOptions({ rounds: { type: 'string', default: '41' }, write: { type: 'boolean', default: false } })
  await measure(Number(options.rounds), options.write)
}
