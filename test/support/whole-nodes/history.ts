// A history of whole nodes: the clients and checkers of the campaigns `services` and `sessions`, on the real engine.
// Each seed draws its own settings and a few kinds of faults (swarm testing), within the conditions of the guarantees
// in docs/choosing.md. In: a seed. Out: counts. Throws an AssertionError when a guarantee is broken.

import { removesUnheardNodes } from '../../../src/base/unheard-nodes.js'
import { FEATURE_LEVEL, LOWEST_RUNNING_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Prng } from '../../../src/sim/prng.js'
import { testSetup } from '../../../src/testing/test-node.js'
import type { EngineSetup, FaultName, Focus, Setup } from '../coordination/history/setup.js'
import type { Tell } from '../coordination/history/stage.js'
import { SharingHistory } from '../coordination/sharing-history.js'
import { SessionHistory } from '../sessions/history.js'
import { PROTOCOL_EVENTS, type ProtocolEvent } from '../simulation/types.js'
import { ApplicationHistory } from './applications/history.js'
import { CleanStopHistory } from './clean-stops.js'
import { OperationHistory } from './operations/history.js'
import { RecoveryHistory } from './recoveries.js'

/** The share of histories in which all nodes stop cleanly, and start again. */
const CLEAN_STOPS = 0.05
/** The share of the others in which an application runs `replicate()`. */
const APPLICATIONS = 0.15
/** The share of the others whose nodes set only the required options. */
const DEFAULTS = 0.15
/** The share of the others in which an operator restarts, repairs and rebuilds the cluster. */
const OPERATIONS = 0.25
/** The share of the others whose clients are network clients, and not the embedded nodes themselves. */
const SESSIONS = 0.25
/** The share of those in which a recovery is forced. */
const RECOVERIES = 0.25
/** The share of the others that repeat one kind of fault at one kind of protocol event. */
const TARGETED = 0.3
/** The share of the others in which a service fails over. */
const FAILOVER = 0.1
/** The share of those with `remove_slow_nodes` and long timeouts in which its value is `auto`. */
const AUTO_REMOVALS = 0.4
/** The default of `totem.token_coefficient`. */
const TOKEN_PER_NODE_MS = 650
/** The time in which a slow link carries a large state to all other nodes. */
const TRANSFERS_MS = [8000, 30_000] as const
const SLOW_BYTES_PER_MS = 250
/** The packets of one rotation: `totem.window_size` times `totem.netmtu`. */
const WINDOW_BYTES = 50 * 1500

const SERVICES: readonly Setup['services'][] = [
  ...[['locks'], ['locks'], ['locks'], ['locks', 'maps'], ['locks', 'maps']],
  ...[['maps'], ['maps'], ['queues'], ['events'], ['locks', 'maps', 'queues', 'events']],
] as Setup['services'][]

/** Faults that appear twice are twice as likely. */
const FAULTS: readonly FaultName[] = [
  ...([
    'block',
    'blockRepeatedly',
    'hang',
    'blockInRingChange',
    'blockInRestart',
    'freeze',
    'pauseRepeatedly',
  ] as const),
  ...(['partition', 'loss', 'kill', 'kill', 'wipe', 'rollingRestart'] as const),
]

const DEFAULT_FAULTS: readonly FaultName[] = [
  ...(['stopAll', 'closeAll', 'strayRun', 'strayRun', 'loseRingIdFile', 'omitDirectory', 'wipe'] as const),
  ...(['partition', 'kill', 'block', 'freeze', 'loss', 'rollingRestart'] as const),
]

export class WholeNodeHistory {
  readonly #history: Pick<SharingHistory, 'counts' | 'run'>

  /** `tell` gets the story, line by line. `focus` replaces settings that the seed has drawn. */
  constructor(seed: number, tell?: Tell, focus: Focus = {}) {
    const isUnfocused = Object.keys(focus).length === 0
    const stops = new Prng(seed, 'clean stops')
    if (focus.stops !== undefined || (isUnfocused && stops.chance(CLEAN_STOPS))) {
      this.#history = new CleanStopHistory(seed, tell, drawCleanStopSetup(stops, focus))
      return
    }
    if (focus.application !== undefined || (isUnfocused && new Prng(seed, 'applications').chance(APPLICATIONS))) {
      this.#history = new ApplicationHistory(seed, tell, focus)
      return
    }
    const defaults = new Prng(seed, 'defaults')
    const isDrawn = defaults.chance(DEFAULTS) && isUnfocused
    if (focus.usesDefaults ?? isDrawn) {
      this.#history = new SharingHistory(seed, tell, { ...drawDefaultSetup(defaults, focus), ...focus })
      return
    }
    if (focus.procedures !== undefined || (isUnfocused && new Prng(seed, 'operations').chance(OPERATIONS))) {
      this.#history = new OperationHistory(seed, tell, focus)
      return
    }
    const prng = new Prng(seed, 'whole nodes')
    const { hasSessions = prng.chance(SESSIONS) } = focus
    const recoveries = new Prng(seed, 'recoveries')
    const { hasRecoveries = hasSessions && focus.faults === undefined && recoveries.chance(RECOVERIES) } = focus
    if (hasRecoveries) {
      this.#history = new RecoveryHistory(seed, tell, drawRecoverySetup(recoveries, focus))
      return
    }
    const aim = new Prng(seed, 'targets')
    const isTargeted = !hasSessions && focus.faults === undefined && aim.chance(TARGETED)
    const standby = new Prng(seed, 'failover')
    const hasFailover = !hasSessions && !isTargeted && focus.faults === undefined && standby.chance(FAILOVER)
    const wanted = hasFailover ? focusOnFailover(standby, focus) : focus
    const drawn = isTargeted ? drawTargetedSetup(aim, focus) : drawSetup(prng, hasSessions, wanted)
    const mayBeAuto =
      isUnfocused && drawn.removesSlowNodes === true && removesUnheardNodes('auto', 2.2 * drawn.tokenMs!)
    const setup = { ...drawn, isRemovalAuto: mayBeAuto && new Prng(seed, 'auto').chance(AUTO_REMOVALS), ...focus }
    this.#history = hasSessions ? new SessionHistory(seed, tell, setup) : new SharingHistory(seed, tell, setup)
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#history.counts
  }

  run(): Promise<void> {
    return this.#history.run()
  }
}

/** No node asks for memory, or changes a timeout. All, some or none have a directory. */
function drawDefaultSetup(prng: Prng, focus: Focus): Focus {
  const { nodes = [1, 2, 3, 4, 5].slice(0, prng.pick([3, 3, 3, 4, 5])), services = prng.pick(SERVICES) } = focus
  const { totem } = testSetup({ nodeId: 1, nodes: nodes.map(nodeId => ({ nodeId })) })
  const lacking = prng.shuffled(nodes).slice(0, prng.pick([0, 0, 1, 1, 2, nodes.length]))
  const { directories = nodes.filter(node => !lacking.includes(node)) } = focus.engineFocus ?? {}
  const isDurable = directories.length === nodes.length
  const { usesFastPath } = totem
  const drawn = drawEngine(prng, nodes.length, services, false)
  const triggers = drawn.triggers.map(event => (event === 'loans' && !usesFastPath ? 'heartbeats' : event))
  const more: FaultName[] = isDurable
    ? ['stopMajority', 'restartMajority']
    : ['addDirectory', 'addDirectory', 'stopAll', 'stopAll', 'closeAll']
  return {
    ...{ kind: 'embedded', nodes, voters: nodes, services, isDurable, hasWrongClocks: false, isAgreedOnly: false },
    ...{ changesVoters: false, tokenMs: totem.tokenTimeoutMs },
    ...{ removesSlowNodes: totem.removesUnheardNodes, isRemovalAuto: totem.removesUnheardNodes },
    engine: {
      ...{ ...drawn, directories, usesFastPath, triggers, faultsMax: 8, heldLevel: undefined, largeState: undefined },
      ...focus.engineFocus,
    },
    faults: [...DEFAULT_FAULTS, ...more],
  }
}

/** Servers state their recoveries from the latest feature level on. */
function drawRecoverySetup(prng: Prng, focus: Focus): Focus {
  const setup = drawSetup(prng, true, { isDurable: true, engineFocus: { heldLevel: undefined } })
  const services = [...new Set(['maps', ...setup.services!] as const)]
  return { ...setup, voters: setup.nodes!, services, isTolerable: false, hasWrongClocks: false, ...focus }
}

function drawCleanStopSetup(prng: Prng, focus: Focus): Focus {
  const { nodes = [1, 2, 3, 4, 5].slice(0, prng.pick([3, 3, 3, 4, 5])) } = focus
  const fixed: Focus = { nodes, services: ['locks'], isDurable: true, isTolerable: false, hasWrongClocks: false }
  return { ...drawSetup(prng, true, { ...focus, ...fixed }), ...fixed, ...focus }
}

/** Its guarantee needs the latest feature level. The heartbeats of the agents make large clusters slow to simulate. */
function focusOnFailover(prng: Prng, focus: Focus): Focus {
  const failover = prng.pick(['server', 'checkpoint', 'map'] as const)
  const engineFocus = { failover, heldLevel: undefined, largeState: undefined, activity: 0.5, faultsMax: 5 }
  const nodes = prng.pick([
    [1, 2, 3],
    [1, 2, 3],
    [1, 2, 3, 4],
    [1, 2, 3, 4, 5],
  ])
  return { services: ['maps'], nodes, ...focus, engineFocus: { ...engineFocus, ...focus.engineFocus } }
}

/** Few faults of a mixed history hit a given pair of a fault and an event, and fewer still at the right node. */
function drawTargetedSetup(prng: Prng, focus: Focus): Focus {
  const setup = drawSetup(prng, false, { ...(prng.chance(0.5) && { services: ['locks'] }), ...focus })
  const engine = setup.engine!
  return {
    ...setup,
    // Every second entry is the main kind.
    faults: setup.faults!.slice(1, 2),
    engine: { ...engine, isTargeted: true, triggers: engine.triggers.slice(0, 1), overlap: 0 },
  }
}

function drawSetup(prng: Prng, hasSessions: boolean, focus: Focus): Focus {
  const { nodes = Array.from({ length: prng.pick([3, 3, 3, 4, 5, 5, 5, 5, 6, 7]) }, (_, i) => i + 1) } = focus
  const voters = prng.chance(0.5) ? nodes : prng.shuffled(nodes).slice(0, 3 + prng.int(nodes.length - 2))
  const drawn = focus.services ?? prng.pick(SERVICES)
  const services = hasSessions ? drawn.map(name => (name === 'events' ? 'maps' : name)).slice(0, 3) : drawn
  const isTolerable = hasSessions && prng.chance(0.25)
  const { isDurable = prng.chance(0.55) } = focus
  const engine = { ...drawEngine(prng, nodes.length, services, hasSessions), ...focus.engineFocus }
  // A downtime is measured by the wall clocks, and fencing tokens in memory depend on them.
  const hasWrongClocks = focus.faults === undefined && prng.chance(0.2)
  const defaultTokenMs = 1000 + (nodes.length - 2) * TOKEN_PER_NODE_MS
  // The token timeout must be longer than a rotation with a full window.
  const rotationMs = (WINDOW_BYTES * (nodes.length - 1)) / (engine.largeState?.bytesPerMs ?? Number.POSITIVE_INFINITY)
  const kinds = [...FAULTS]
  if (engine.heldLevel !== undefined) kinds.push('finalize', 'finalize')
  if (!hasWrongClocks && isDurable) kinds.push('stopAll', 'stopMajority', 'restartMajority', 'restartMajority')
  // Network clients are checked against one state.
  else if (!hasWrongClocks && !hasSessions) kinds.push('stopAll')
  const transfers =
    hasSessions && !isTolerable && `${services}` === 'locks,maps' ? prng.pick(['marked', 'sets'] as const) : undefined
  return {
    ...{ kind: 'embedded', nodes, voters: voters.toSorted(), services, isDurable, hasWrongClocks, isTolerable },
    ...{ isAgreedOnly: false, changesVoters: false, wrongClockNode: prng.pick(nodes) },
    engine: transfers === 'sets' ? { ...engine, heldLevel: undefined } : engine,
    removesSlowNodes: prng.chance(0.6),
    tokenMs: prng.pick([rotationMs < 1000 ? 1000 : defaultTokenMs, defaultTokenMs, 3000]),
    ...(transfers && { transfers }),
    ...(!isTolerable && { faults: drawFaults(prng, kinds) }),
  }
}

/** Half of the faults of a history are of one kind, and the others of a few more. */
function drawFaults(prng: Prng, kinds: readonly FaultName[]): readonly FaultName[] {
  const main = prng.chance(0.3) ? 'partition' : prng.pick(kinds)
  return prng
    .shuffled(kinds)
    .slice(0, prng.pick([1, 2, 3, kinds.length]))
    .flatMap(kind => [kind, main])
}

function drawEngine(prng: Prng, nodes: number, services: Setup['services'], hasSessions: boolean): EngineSetup {
  const hasLargeState = !hasSessions && services.includes('maps') && prng.chance(0.35)
  const usesFastPath = prng.chance(0.7)
  const sources: Partial<Record<ProtocolEvent, boolean>> = {
    grants: services.includes('locks'),
    acknowledgements: services.includes('maps') && !hasSessions,
    loans: usesFastPath,
  }
  const occurs = (event: ProtocolEvent): boolean => sources[event] ?? true
  const bytes = Math.round((prng.pick(TRANSFERS_MS) * SLOW_BYTES_PER_MS) / (nodes - 1))
  return {
    usesFastPath,
    heldLevel: prng.chance(0.2) ? LOWEST_RUNNING_LEVEL + prng.int(FEATURE_LEVEL - LOWEST_RUNNING_LEVEL) : undefined,
    triggers: prng.shuffled(PROTOCOL_EVENTS.filter(occurs)).slice(0, prng.pick([1, 2, PROTOCOL_EVENTS.length])),
    // Histories of locks alone are the cheapest.
    faultsMax: `${services}` === 'locks' ? 24 : 8,
    overlap: prng.pick([0, 0.3, 0.7]),
    skipsSeries: prng.chance(0.5),
    activity: prng.pick([0.5, 1]),
    delayMs: prng.pick([0.1, 0.1, 0.5, 2, 5]),
    loss: prng.pick([0, 0, 0, 0.001, 0.02]),
    syncMs: prng.pick([0.2, 2, 20]),
    largeState: hasLargeState ? { bytes, bytesPerMs: SLOW_BYTES_PER_MS } : undefined,
  }
}
