// Measures large clusters in the simulator, where nodes do not compete for CPU: formation, idle traffic, the loss of a
// node, a rolling restart and a merge. Needs no privileges. --write records the main columns in
// docs/reference/performance.md.

import { QUIET_NETWORK } from '../src/sim/network.js'
import { factoryFor } from '../src/sim/run.js'
import { defaultTimers, generateScenario, LARGEST_CLUSTER, type Scenario } from '../src/sim/scenario.js'
import { Simulation } from '../src/sim/simulation.js'
import { formatFailure } from '../src/sim/trace.js'
import { wireOfHost } from '../src/sim/wire.js'
import { IDLE } from '../test/support/sim/watched-cluster.js'
import { wholeNumber } from './command-line.js'
import { benchCommand, readOptions } from './options.js'
import { figureTable } from './page.js'
import { recordTable } from './record.js'

/** The nodes start within this time. */
const START_MS = 100
const [IDLE_FROM_MS, KILL_MS, BACK_MS, ROLL_FROM_MS] = [20_000, 40_000, 50_000, 60_000]
/** In a rolling restart: the interval between nodes, and the downtime of each. */
const [ROLL_MS, AWAY_MS] = [10_000, 2000]
/** The halves start apart, because the joins of a large ring that splits take long to simulate. */
const MERGE_MS = 5000

const options = readOptions({
  nodes: { type: 'string', default: '3,16,32,64,128' },
  'send-join': { type: 'string', default: '0' },
  restarts: { type: 'string', default: `${LARGEST_CLUSTER}` },
  write: { type: 'boolean', default: false },
})
const sendJoinMs = wholeNumber('send-join', options['send-join'], 0)
const restarts = wholeNumber('restarts', options.restarts, 1)
const sizes = options.nodes.split(',').map(Number)
if (!sizes.every(nodes => Number.isInteger(nodes) && nodes >= 2 && nodes <= LARGEST_CLUSTER)) {
  throw new RangeError(`--nodes ${options.nodes}: sizes from 2 to ${LARGEST_CLUSTER} are needed`)
}

function scenarioOf(nodes: number): Scenario {
  const hosts = Array.from({ length: nodes }, (_, host) => host)
  return {
    ...generateScenario(1, { nodes, faults: [], engine: 'node' }),
    nodeIds: hosts.map(host => host + 1),
    totem: { ...defaultTimers(nodes), removesDeadDaemons: true, sendJoinMs },
    passive: [],
    startMs: hosts.map(host => (START_MS * ((host * 37) % nodes)) / nodes),
    conditions: QUIET_NETWORK,
    faults: [
      { atMs: KILL_MS, fault: { kind: 'crash', host: nodes >> 1, forMs: BACK_MS - KILL_MS } },
      ...hosts.slice(0, restarts).map(host => ({
        atMs: ROLL_FROM_MS + host * ROLL_MS,
        fault: { kind: 'leave' as const, host, forMs: AWAY_MS },
      })),
    ],
    faultEndMs: ROLL_FROM_MS + Math.min(nodes, restarts) * ROLL_MS,
    workload: { groups: 1, programsPerNode: 0, gapMs: IDLE, burst: 0, burstLength: 1, churn: 0, bigMessages: 0 },
    settleMs: 1000 * nodes + 60_000,
  }
}

interface Install {
  readonly time: number
  readonly size: number
}

function simulationOf(scenario: Scenario, installs: Install[]): Simulation {
  return new Simulation(scenario, {
    factory: factoryFor(scenario),
    wire: wireOfHost,
    eventLimit: Number.POSITIVE_INFINITY,
    observe: event => {
      if (event.kind !== 'configured' || event.change.kind !== 'regular') return
      installs.push({ time: event.time, size: event.change.members.length })
    },
  })
}

function run(simulation: Simulation, nodes: number): void {
  const result = simulation.run()
  if (result.violations.length > 0) throw new Error(`${nodes} nodes: ${formatFailure(result)}`)
}

function mergeMs(nodes: number): number {
  const hosts = Array.from({ length: nodes }, (_, host) => host)
  const sides = [hosts.slice(0, nodes >> 1), hosts.slice(nodes >> 1)]
  const faults = [{ atMs: 0, fault: { kind: 'partition' as const, sides, forMs: MERGE_MS } }]
  const installs: Install[] = []
  run(simulationOf({ ...scenarioOf(nodes), faults, faultEndMs: MERGE_MS }, installs), nodes)
  return installs.at(-1)!.time - MERGE_MS
}

function measure(nodes: number): string[] {
  const scenario = scenarioOf(nodes)
  const installs: Install[] = []
  const simulation = simulationOf(scenario, installs)
  const sent = new Map<number, number>([[0, 0]])
  for (const time of [IDLE_FROM_MS, KILL_MS, KILL_MS + 1000]) {
    simulation.queue.pushAction(time, () => sent.set(time, simulation.network.sent))
  }
  run(simulation, nodes)

  const tookMs = (from: number, to: number): number =>
    (installs.findLast(({ time }) => time >= from && time < to)?.time ?? Number.NaN) - from
  const perNode = (from: number, to: number): number => (sent.get(to)! - sent.get(from)!) / nodes
  const backMs = scenario.nodeIds
    .slice(0, restarts)
    .map((_, host) => tookMs(ROLL_FROM_MS + host * ROLL_MS + AWAY_MS, ROLL_FROM_MS + (host + 1) * ROLL_MS))
  const rolled = installs.filter(({ time }) => time >= ROLL_FROM_MS)
  const row = [
    nodes,
    tookMs(0, IDLE_FROM_MS),
    perNode(0, IDLE_FROM_MS),
    (perNode(IDLE_FROM_MS, KILL_MS) * 1000) / (KILL_MS - IDLE_FROM_MS),
    tookMs(KILL_MS, BACK_MS),
    perNode(KILL_MS, KILL_MS + 1000),
    Math.max(...backMs),
    rolled.filter(({ size }) => size > 1 && size < nodes - 1).length,
    mergeMs(nodes),
  ].map(value => value.toFixed(0))
  console.error(row.join(' '))
  return row
}

const COLUMNS = [
  'nodes',
  'formation, ms',
  'packets of a node in the first 20 s',
  'idle, packets of a node per s',
  'a daemon killed, ms',
  'packets of a node in that second',
  'rolling restart: a node is back, ms at most',
  'rings that lacked a further node',
  'merge of two halves, ms',
]
const RECORDED_COLUMNS = ['nodes', 'formation, ms', 'a daemon killed, ms', 'merge of two halves, ms']

const rows = sizes.map(measure)
const how = `udpu, default timers, send_join ${sendJoinMs}, 0.25 ms from node to node; the nodes start within ${START_MS} ms`
console.log(`\`${benchCommand()}\`: ${how}.\n\n${figureTable(COLUMNS, rows)}`)
if (options.write) {
  const recorded = rows.map(row => RECORDED_COLUMNS.map(column => row[COLUMNS.indexOf(column)]!))
  recordTable('simulated-nodes', how, figureTable(RECORDED_COLUMNS, recorded))
}
