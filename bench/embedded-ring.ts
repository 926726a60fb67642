// Measures what grows with the number of embedded nodes: their start, and the pause of writes while a minority returns
// from a crash, or one node freezes. The nodes have default settings and a directory, and run on loopback.
// --write records the table in docs/reference/performance.md.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Child } from '../test/support/processes/child.js'
import { until } from '../test/support/processes/eventually.js'
import { freePort } from '../test/support/processes/free-port.js'
import { itemsOf, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { clockMs, processorSeconds } from './readings.js'
import { recordTable } from './record.js'
import { NODES_MAX, NODES_MIN } from './watched-ring.js'

const WRITE_PAUSE_MS = 20
const STEP_MS = 120_000
const POLL_MS = 200
/** A step ends when no write has been slow for this long, so a later pause still counts for it. */
const STEADY_MS = 3000
const SLOW_MS = 500
const SIGNALS = ['SIGINT', 'SIGTERM'] as const

const options = readOptions({
  nodes: { type: 'string', default: '3,16' },
  library: { type: 'string', default: 'corosync-ts' },
  node: { type: 'string' },
  write: { type: 'boolean', default: false },
})

/** Writes once when all services are ready. Node 1 keeps writing. Prints the time of each acknowledgement. */
async function runNode(settings: string): Promise<void> {
  const { startNode }: typeof import('corosync-ts') = await import(options.library)
  const cluster = await startNode(JSON.parse(settings))
  const map = cluster.map<number>('bench')
  await cluster.ready()
  do {
    await map.set(`${cluster.nodeId}`, 1).then(() => console.log(clockMs()), console.error)
    await pause(WRITE_PAUSE_MS)
  } while (cluster.nodeId === 1)
}

function writesOf({ stdout }: Child): number[] {
  return stdout.split('\n').slice(0, -1).map(Number)
}

/** Waits until the writer is steady after `untilMs`, and returns its longest pause since `sinceMs`. */
async function longestPauseMs(writer: Child, sinceMs: number, untilMs: number): Promise<number> {
  let pauses: number[] = []
  const isSteady = (): boolean => {
    const times = [sinceMs, ...writesOf(writer).filter(atMs => atMs > sinceMs)]
    pauses = times.slice(1).map((atMs, i) => atMs - times[i]!)
    return times.at(-1)! - Math.max(untilMs, times[pauses.findLastIndex(ms => ms > SLOW_MS) + 1]!) >= STEADY_MS
  }
  await until(
    'steady writes',
    STEP_MS,
    () => isSteady() || undefined,
    () => writer.stderr,
    POLL_MS,
  )
  return Math.max(...pauses)
}

/** Returns the figures of one column, in seconds. */
async function measure(size: number): Promise<number[]> {
  const nodes = Array.from({ length: size }, (_, i) => ({ nodeId: i + 1, address: `127.0.0.${i + 1}` }))
  const port = await freePort()
  const stateDir = mkdtempSync(join(tmpdir(), 'corosync-embedded-ring-'))
  const children: Child[] = []
  let cleanup: Promise<void> | undefined
  const cleanUp = (): Promise<void> => {
    cleanup ??= Promise.all(children.map(child => child.stop())).then(() => {
      rmSync(stateDir, { recursive: true })
      for (const signal of SIGNALS) process.off(signal, interrupt)
    })
    return cleanup
  }
  const interrupt = (signal: NodeJS.Signals): void => void cleanUp().then(() => process.kill(process.pid, signal))
  for (const signal of SIGNALS) process.on(signal, interrupt)
  /** Starts the nodes from this one on, and returns when the last of them has written. */
  const startFrom = async (first: number): Promise<number> => {
    if (cleanup !== undefined) throw new Error('interrupted')
    for (const { nodeId } of nodes.slice(first - 1)) {
      const node = JSON.stringify({ config: { nodeId, nodes, port }, stateDir })
      const args = [fileURLToPath(import.meta.url), '--library', options.library, '--node', node]
      children[nodeId - 1] = new Child(process.execPath, args)
    }
    await Promise.all(children.map(child => child.until(/^[\d.]+\n/, STEP_MS)))
    return Math.max(...children.map(child => writesOf(child)[0]!))
  }
  try {
    const beganMs = clockMs()
    const startedMs = await startFrom(1)
    const cpuSeconds = children.reduce((sum, { process }) => sum + processorSeconds(process.pid!), 0)
    const writer = children[0]!
    await longestPauseMs(writer, startedMs, startedMs)

    const majority = Math.floor(size / 2) + 1
    await Promise.all(children.slice(majority).map(child => child.stop()))
    await longestPauseMs(writer, clockMs(), 0)
    const restartedMs = clockMs()
    const returnMs = await longestPauseMs(writer, restartedMs, await startFrom(majority + 1))

    const frozenMs = clockMs()
    children[1]!.kill('SIGSTOP')
    const freezeMs = await longestPauseMs(writer, frozenMs, 0)
    return [(startedMs - beganMs) / 1000, cpuSeconds, returnMs / 1000, freezeMs / 1000]
  } finally {
    await cleanUp()
  }
}

async function main(): Promise<void> {
  const sizes = itemsOf(options.nodes).map(text => wholeNumber('nodes', text, NODES_MIN, NODES_MAX))
  await expectQuiet(options.write)
  const columns: number[][] = []
  for (const size of sizes) columns.push(await measure(size))
  const rows = [
    'first start, until every node is ready and has written',
    'CPU time of that start, all nodes',
    'longest pause of writes while the largest minority restarts',
    'pause of writes when one node freezes',
  ].map((name, row) => [name, ...columns.map(column => column[row]!.toFixed(2))])
  const table = figureTable(['seconds', ...sizes.map(size => `${size} nodes`)], rows)
  console.log(table)
  if (options.write) recordTable('embedded-ring', 'one run, default settings, all nodes on one machine', table)
}

await (options.node === undefined ? main() : runNode(options.node))
