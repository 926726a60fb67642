// Measures how cost grows with the number of nodes: formation, an idle ring, a merge, the loss of one daemon, and a
// rolling restart. Real daemons with default timers run in namespaces, one ring at a time, so it needs root. Every step
// has a time limit. A ring that is too large for this machine gets a row with the reason, and the run continues.

import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { interopSkipReason, pause } from '../test/support/testbed/testbed.js'
import { choices, firstLine, itemsOf, parsed, refuse, wholeNumber } from './command-line.js'
import { figureTable, markdownTable } from './page.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { processorSeconds, residentMegabytes } from './readings.js'
import { recordTable } from './record.js'
import {
  AFTERMATH_MS,
  type Engine,
  NODES_MAX,
  NODES_MIN,
  QUIET_MS,
  spareMegabytes,
  TRANSPORTS,
  type Transport,
  VICTIM,
  WatchedRing,
} from './watched-ring.js'

/** After this time, a rolling restart does not proceed to another node. */
const ROLLING_LIMIT_MS = 600_000

const USAGE = `Usage: npm run bench nodes -- [options]

Measures formation, idle cost, a merge, the loss of a daemon and a rolling restart, by the number of nodes. Needs root.

  --nodes LIST      sizes of the rings (3,16,32,64,128)
  --rings LIST      c, ours (both)
  --transport LIST  knet, udpu (knet)
  --send-join MS    totem.send_join (0)
  --seconds N       how long the idle ring is measured (30)
  --restarts N      restart at most N nodes; 0 skips the rolling restart (all, for up to ${ROLLING_LIMIT_MS / 60_000} minutes)
  --write           record the main columns in docs/reference/performance.md
  --help            print this text

The exit status is 1 if another node was lost or a step failed.`

/** Compilation and garbage collection after the formation do not count as idle cost. */
const SETTLING_MS = 20_000
const TITLES: Readonly<Record<Engine, string>> = { c: 'C', ours: 'ours' }

const COLUMNS = [
  'formation, s',
  'with process start, s',
  'idle, share of a core',
  'idle, packets/s',
  'memory, MB',
  'merge of two halves, s',
  'a kill is noticed, s',
  'ring after a kill, s',
  'restart, s per node',
  'nodes restarted',
] as const
const RECORDED_COLUMNS = ['formation, s', 'ring after a kill, s', 'merge of two halves, s'] as const
type Cells = Partial<Record<(typeof COLUMNS)[number], string>>

interface Run {
  readonly title: string
  readonly engine: Engine
  readonly transport: Transport
  readonly nodes: number
  readonly cells: Cells
  /** Unexpected losses of other nodes, for example "2 in the restart of node 5". */
  readonly losses: string[]
  failure?: string
}

/** The memory of one daemon in the last ring of each engine and transport. A larger ring needs at least as much. */
const knownMegabytes = new Map<string, number>()

function seconds(ms: number): string {
  return (ms / 1000).toFixed(2)
}

/** The number of packets sent on eth0 in the network namespace of this process. */
function sentPackets(pid: number): number {
  const [, counters = ''] = /eth0:(.*)/.exec(readFileSync(`/proc/${pid}/net/dev`, 'utf8')) ?? []
  // Eight counters of the receive side come first, then the bytes sent.
  return Number(counters.trim().split(/\s+/)[9])
}

/** Throws for a ring that is known to be too large for this machine. */
function expectRoom({ engine, transport, nodes }: Run): void {
  const neededMb = nodes * (knownMegabytes.get(`${engine} ${transport}`) ?? 0)
  if (neededMb > spareMegabytes())
    throw new Error(`it needs ${(neededMb / 1000).toFixed(0)} GB, more than this machine can spare`)
  // All namespaces share one limit for their ARP entries.
  const entries = nodes * (nodes - 1)
  if (entries > Number(readFileSync('/proc/sys/net/ipv4/neigh/default/gc_thresh3', 'utf8')))
    throw new Error(`it needs net.ipv4.neigh.default.gc_thresh3 of at least ${entries}`)
}

function noteLosses(run: Run, lost: readonly number[], when: string): void {
  if (lost.length === 0) return
  run.losses.push(`${lost.length} ${when}`)
  console.error(`${run.title}: other nodes were lost ${when}: ${lost.join(' ')}`)
}

async function measureFormation({ cells }: Run, ring: WatchedRing): Promise<void> {
  const beganMs = Date.now()
  ring.startAll()
  const wholeMs = await ring.whole()
  cells['formation, s'] = seconds(wholeMs - ring.lastEngineStartMs())
  cells['with process start, s'] = seconds(wholeMs - beganMs)
}

async function measureIdle(run: Run, ring: WatchedRing): Promise<void> {
  ring.mark()
  await ring.quiet(SETTLING_MS)
  const pids = ring.testbed.hosts.map(host => host.daemon!.pid())
  const mean = (read: (pid: number) => number) => pids.reduce((sum, pid) => sum + read(pid), 0) / pids.length
  const counters = () => ({ atMs: Date.now(), processor: mean(processorSeconds), packets: mean(sentPackets) })
  const before = counters()
  await pause(idleSeconds * 1000)
  noteLosses(run, ring.lost(), 'while idle')
  const after = counters()
  const rate = (of: 'processor' | 'packets') => ((after[of] - before[of]) * 1000) / (after.atMs - before.atMs)
  const megabytes = mean(residentMegabytes)
  knownMegabytes.set(`${run.engine} ${run.transport}`, megabytes)
  run.cells['idle, share of a core'] = `${(rate('processor') * 100).toFixed(2)} %`
  run.cells['idle, packets/s'] = rate('packets').toFixed(1)
  run.cells['memory, MB'] = megabytes.toFixed(0)
}

async function measureMerge(run: Run, ring: WatchedRing): Promise<void> {
  await ring.split()
  await pause(AFTERMATH_MS)
  const healedMs = Date.now()
  run.cells['merge of two halves, s'] = seconds((await ring.merge()) - healedMs)
  await pause(AFTERMATH_MS)
  noteLosses(run, ring.lost(), 'in the merge')
}

async function measureKill(run: Run, ring: WatchedRing): Promise<void> {
  await ring.quiet(QUIET_MS)
  ring.mark()
  const killedMs = Date.now()
  await ring.stop(VICTIM, 'SIGKILL')
  run.cells['ring after a kill, s'] = seconds((await ring.without(VICTIM)) - killedMs)
  run.cells['a kill is noticed, s'] = seconds(ring.noticedMs(killedMs) - killedMs)
  await pause(AFTERMATH_MS)
  noteLosses(run, ring.lost(VICTIM), 'after the kill')
}

/** A restart counts from SIGTERM until the ring is whole. The next one waits for the services to synchronize. */
async function measureRestarts(run: Run, ring: WatchedRing): Promise<void> {
  if (restarts === 0) return
  ring.start(VICTIM)
  await ring.whole()
  await ring.quiet(QUIET_MS)
  const endMs = Date.now() + ROLLING_LIMIT_MS
  let totalMs = 0
  for (let node = 1; node <= Math.min(run.nodes, restarts) && Date.now() < endMs; node++) {
    ring.mark()
    const beganMs = Date.now()
    await ring.stop(node, 'SIGTERM')
    ring.start(node)
    totalMs += (await ring.whole()) - beganMs
    await ring.quiet(0)
    noteLosses(run, ring.lost(node), `in the restart of node ${node}`)
    run.cells['restart, s per node'] = seconds(totalMs / node)
    run.cells['nodes restarted'] = `${node} of ${run.nodes}`
  }
}

const STEPS = {
  formation: measureFormation,
  'idle ring': measureIdle,
  merge: measureMerge,
  kill: measureKill,
  'rolling restart': measureRestarts,
}

async function perform(run: Run): Promise<void> {
  let ring: WatchedRing | undefined
  let step = 'setup'
  try {
    expectRoom(run)
    const totem = `send_join: ${sendJoinMs}`
    ring = await WatchedRing.create({ engines: Array(run.nodes).fill(run.engine), transport: run.transport, totem })
    for (const [name, measure] of Object.entries(STEPS)) {
      step = name
      console.error(`${run.title}: ${step}`)
      await measure(run, ring)
    }
  } catch (error) {
    run.failure = `${step} failed: ${firstLine(error)}`
    console.error(`${run.title}: ${step} failed: ${error}`)
  } finally {
    await ring?.down()
  }
}

/** The last cell has the losses, and the reason why figures are missing. */
function rowOf({ title, cells, losses, failure }: Run): string[] {
  const lost = losses.length > 1 ? [`${losses[0]}, more in ${losses.length - 1} later steps`] : losses
  const troubles = [...lost, ...(failure === undefined ? [] : [failure])]
  const figures = COLUMNS.map(column => cells[column] ?? '-')
  return [title, ...figures, troubles.length > 0 ? `**${troubles.join('; ')}**` : 'none']
}

const { values: options } = parsed(() =>
  parseArgs({
    options: {
      nodes: { type: 'string', default: '3,16,32,64,128' },
      rings: { type: 'string', default: 'c,ours' },
      transport: { type: 'string', default: 'knet' },
      'send-join': { type: 'string', default: '0' },
      seconds: { type: 'string', default: '30' },
      restarts: { type: 'string', default: String(NODES_MAX) },
      write: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  }),
)
if (options.help) {
  console.log(USAGE)
  process.exit()
}
const sizes = itemsOf(options.nodes).map(text => wholeNumber('nodes', text, NODES_MIN, NODES_MAX))
const engines = choices<Engine>('rings', options.rings, ['c', 'ours'])
const transports = choices('transport', options.transport, TRANSPORTS)
const sendJoinMs = wholeNumber('send-join', options['send-join'], 0)
const idleSeconds = wholeNumber('seconds', options.seconds, 1)
const restarts = wholeNumber('restarts', options.restarts, 0)
const blocker = interopSkipReason()
if (blocker) refuse(blocker)
await expectQuiet(options.write)

const runs: Run[] = []
for (const transport of transports)
  for (const nodes of sizes.toSorted((a, b) => a - b))
    for (const engine of engines) {
      const title = `${TITLES[engine]}, ${nodes} nodes${transports.length > 1 ? `, ${transport}` : ''}`
      const run: Run = { title, engine, transport, nodes, cells: {}, losses: [] }
      runs.push(run)
      await perform(run)
      console.error(rowOf(run).join(' | '))
    }

const how = `one run, default timers and send_join ${sendJoinMs} over ${transports.join(' and ')}, all daemons of a ring on one machine`
const table = markdownTable(['ring', ...COLUMNS, 'other nodes lost, failed steps'], runs.map(rowOf))
console.log(`${methodLine(`${how}; idle figures are means per node over ${idleSeconds} s`, ['corosync'])}\n\n${table}`)
if (runs.some(run => run.failure !== undefined || run.losses.length > 0)) process.exitCode = 1
else if (options.write) {
  const rows = runs.map(({ title, cells }) => [title, ...RECORDED_COLUMNS.map(column => cells[column] ?? '-')])
  recordTable('nodes', how, figureTable(['ring', ...RECORDED_COLUMNS], rows))
}
