// How long a ring takes to notice a failed node: from the fault until every survivor has installed the ring without it.
// Real daemons with default timers run in namespaces, so it needs root. Each measurement has a fresh ring.
// Rings run in batches: all of a batch form, all get their faults, all end. So no daemon starts during a measurement.
// --write records the table in docs/reference/performance.md.

import { parseArgs } from 'node:util'
import { interopSkipReason, pause } from '../test/support/testbed/testbed.js'
import { choices, firstLine, itemsOf, parsed, refuse, wholeNumber } from './command-line.js'
import { figureTable } from './page.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { recordTable } from './record.js'
import {
  AFTERMATH_MS,
  type Engine,
  NODES_MAX,
  NODES_MIN,
  QUIET_MS,
  TRANSPORTS,
  type Transport,
  VICTIM,
  WatchedRing,
} from './watched-ring.js'

const USAGE = `Usage: npm run bench notice -- [options]

Measures the time from a fault on one node until all survivors have a ring without it. Needs root.

  --nodes LIST      sizes of the rings (3,8)
  --rings LIST      c, ours, ours+key, mixed, mixed+key (c,ours,ours+key)
                    mixed: nodes 3, 5, 7, ... are C; the node that fails is ours
                    +key: our nodes have remove_silent_hosts: yes
  --faults LIST     kill, freeze, cut, power-off (kill,power-off)
  --transport LIST  knet, udpu (knet)
  --rounds N        measurements for each cell, which shows their median (1)
  --jobs N          rings at a time, with 64 daemons at most (10)
  --write           record the table in docs/reference/performance.md
  --help            print this text

The exit status is 1 if another node was lost or a measurement failed.`

/** The faults of a batch are this far apart, so that its rings do not compete for the processors when they form. */
const STAGGER_MS = 2000
const KEY = 'remove_silent_hosts: yes'

interface RingKind {
  readonly title: string
  readonly engineOf: (node: number) => Engine
  readonly ourTotem: string
}

const alternating = (node: number): Engine => (node > VICTIM && node % 2 === 1 ? 'c' : 'ours')

const RINGS = {
  c: { title: 'C', engineOf: () => 'c', ourTotem: '' },
  ours: { title: 'ours', engineOf: () => 'ours', ourTotem: '' },
  'ours+key': { title: 'ours with `remove_silent_hosts`', engineOf: () => 'ours', ourTotem: KEY },
  mixed: { title: 'mixed', engineOf: alternating, ourTotem: '' },
  'mixed+key': { title: 'mixed with `remove_silent_hosts`', engineOf: alternating, ourTotem: KEY },
} satisfies Record<string, RingKind>

const FAULTS = ['kill', 'freeze', 'cut', 'power-off'] as const
type Fault = (typeof FAULTS)[number]

interface Row {
  readonly title: string
  readonly transport: Transport
  readonly nodes: number
  readonly kind: RingKind
}

/** The limit on concurrent daemons. More would delay each other on a small machine. */
const DAEMONS_MAX = 64

interface Trial {
  readonly row: Row
  readonly fault: Fault
  ring?: WatchedRing
  tookMs?: number
  /** Why the trial does not count. */
  failure?: string
}

/** Resolves with the time of the fault. */
async function inflict(fault: Fault, ring: WatchedRing): Promise<number> {
  const host = ring.testbed.host(VICTIM)
  // Pull the cable first, because a host without its daemon would answer packets with ICMP errors.
  if (fault === 'cut' || fault === 'power-off') host.cut()
  const atMs = Date.now()
  if (fault === 'freeze') host.daemon!.signal('SIGSTOP')
  if (fault === 'kill' || fault === 'power-off') await ring.stop(VICTIM, 'SIGKILL')
  return atMs
}

/** Runs one step of a trial, unless an earlier step has failed. */
async function attempt(trial: Trial, step: () => Promise<void>): Promise<void> {
  if (trial.failure !== undefined) return
  try {
    await step()
  } catch (error) {
    trial.failure = firstLine(error)
    console.error(`${trial.row.title}, ${trial.fault}: ${error}`)
  }
}

async function form(trial: Trial): Promise<void> {
  const { nodes, transport, kind } = trial.row
  const engines = Array.from({ length: nodes }, (_, i) => kind.engineOf(i + 1))
  trial.ring = await WatchedRing.create({ engines, transport, ourTotem: kind.ourTotem })
  trial.ring.startAll()
}

async function measure(trial: Trial, ring: WatchedRing): Promise<void> {
  await ring.quiet(QUIET_MS)
  ring.mark()
  const faultMs = await inflict(trial.fault, ring)
  trial.tookMs = (await ring.without(VICTIM)) - faultMs
}

async function expectNoOtherLoss(ring: WatchedRing): Promise<void> {
  const lost = ring.lost(VICTIM)
  if (lost.length > 0) throw new Error(`other nodes were lost: ${lost.join(' ')}`)
}

async function runBatch(batch: readonly Trial[]): Promise<void> {
  const together = (step: (trial: Trial, ring: WatchedRing) => Promise<void>, apartMs = 0) =>
    Promise.all(batch.map((trial, i) => pause(i * apartMs).then(() => attempt(trial, () => step(trial, trial.ring!)))))
  try {
    for (const trial of batch) await attempt(trial, () => form(trial))
    await together((_, ring) => ring.quiet(QUIET_MS))
    await together(measure, STAGGER_MS)
    await pause(AFTERMATH_MS)
    await together((_, ring) => expectNoOtherLoss(ring))
  } finally {
    await Promise.all(batch.map(trial => trial.ring?.down()))
  }
  for (const trial of batch) console.error(`${trial.row.title}, ${trial.fault}: ${cell([trial])}`)
}

/** A single failed round marks the cell as failed, because a median would hide it. */
function cell(rounds: readonly Trial[]): string {
  const failure = rounds.find(trial => trial.failure !== undefined)?.failure
  if (failure !== undefined) return `**failed: ${failure}**`
  return (median(rounds.map(trial => trial.tookMs!)) / 1000).toFixed(2)
}

const { values: options } = parsed(() =>
  parseArgs({
    options: {
      nodes: { type: 'string', default: '3,8' },
      rings: { type: 'string', default: 'c,ours,ours+key' },
      faults: { type: 'string', default: 'kill,power-off' },
      transport: { type: 'string', default: 'knet' },
      rounds: { type: 'string', default: '1' },
      jobs: { type: 'string', default: '10' },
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
const kinds = choices('rings', options.rings, Object.keys(RINGS) as (keyof typeof RINGS)[]).map(name => RINGS[name])
const faults = choices('faults', options.faults, FAULTS)
const transports = choices('transport', options.transport, TRANSPORTS)
const rounds = wholeNumber('rounds', options.rounds, 1)
const jobs = wholeNumber('jobs', options.jobs, 1)
const blocker = interopSkipReason()
if (blocker) refuse(blocker)
await expectQuiet(options.write)

const rows: Row[] = transports.flatMap(transport =>
  sizes.flatMap(nodes =>
    kinds.map(kind => {
      const title = `${kind.title}, ${nodes} nodes${transports.length > 1 ? `, ${transport}` : ''}`
      return { title, transport, nodes, kind }
    }),
  ),
)
const trials: Trial[] = []
// A batch lasts as long as its slowest ring, so it has rings of one size.
for (const nodes of sizes) {
  const sameSize = rows.filter(row => row.nodes === nodes)
  const round = (): Trial[] => faults.flatMap(fault => sameSize.map(row => ({ row, fault })))
  const waiting = Array.from({ length: rounds }, round).flat()
  trials.push(...waiting)
  while (waiting.length > 0) await runBatch(waiting.splice(0, Math.min(jobs, Math.ceil(DAEMONS_MAX / nodes))))
}

const table = figureTable(
  ['ring', ...faults.map(fault => `${fault.replace('-', ' ')}, s`)],
  rows.map(row => [
    row.title,
    ...faults.map(fault => cell(trials.filter(trial => trial.row === row && trial.fault === fault))),
  ]),
)
const how =
  `from the fault on node ${VICTIM} until the last survivor has the new ring, ` +
  `${rounds === 1 ? 'one round' : `medians of ${rounds} rounds`}, default timers over ${transports.join(' and ')}, ` +
  `up to ${jobs} rings or ${DAEMONS_MAX} daemons at a time`
console.log(`${methodLine(how, ['corosync'])}\n\n${table}`)
const failed = trials.find(trial => trial.failure !== undefined)
if (failed !== undefined) throw new Error(`${failed.row.title}, ${failed.fault}: ${failed.failure}`)
if (options.write) recordTable('notice', how, table)
