// A history in which an operator restarts, repairs and rebuilds a small cluster of whole nodes, which may follow its
// quorum. The seed draws the settings, the procedures, their nodes and their timing. In: a seed. Out: counts. Throws an
// AssertionError when a promise of docs/reference/voters.md, docs/how-to/two-nodes.md or upgrade.md is broken.

import { FEATURE_LEVEL, LOWEST_RUNNING_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { Prng } from '../../../../src/sim/prng.js'
import { type EngineSetup, type Focus, PROCEDURES, type ProcedureName } from '../../coordination/history/setup.js'
import { Stage, type Tell } from '../../coordination/history/stage.js'
import { installOldDirectories, OLD_DIRECTORIES, OLD_NODES, startOnOldDirectories } from './old-directories.js'
import { Operator } from './operator.js'
import { outage, sickDisks, splitBrain } from './outages.js'
import { forcedRecovery, rebuild, strayBackup } from './repairs.js'
import { crashes, restartBesideHang, rollingRestart, slowSnapshots } from './restarts.js'

const STEPS_MAX = 4
/** The share of histories whose first procedure finds a state that was never written to. */
const UNUSED = 0.15
/** The share of histories that start on the directories of an earlier release. */
const OLD = 0.15

/** Each starts on a cluster whose nodes are all ready, and does nothing if the settings do not suit it. */
const STEPS: Readonly<Record<ProcedureName, (operator: Operator) => Promise<void>>> = {
  ...{ rollingRestart, crashes, restartBesideHang, slowSnapshots, outage, splitBrain, sickDisks },
  ...{ forcedRecovery, rebuild, strayBackup },
}

export class OperationHistory {
  readonly #stage: Stage
  readonly #operator: Operator
  readonly #procedures: readonly ProcedureName[]
  readonly #isOld: boolean

  constructor(seed: number, tell: Tell | undefined, wanted: Focus) {
    const age = new Prng(seed, 'old directories')
    const isDrawn = Object.keys(wanted).length === 0 && age.chance(OLD)
    const { oldDirectories = isDrawn ? age.pick(OLD_DIRECTORIES) : undefined } = wanted
    const old = oldDirectories && { oldDirectories, nodes: OLD_NODES, voters: OLD_NODES, isDurable: true }
    const focus = { ...wanted, ...old }
    const prng = new Prng(seed, 'procedures')
    this.#stage = new Stage(seed, client => this.#operator.audit.started(client), tell, drawSetup(prng, focus))
    this.#operator = new Operator(this.#stage)
    this.#procedures = focus.procedures ?? PROCEDURES
    this.#isOld = oldDirectories !== undefined
    if (oldDirectories !== undefined) installOldDirectories(this.#operator.hosts, oldDirectories)
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#stage.counts
  }

  run(): Promise<void> {
    return this.#stage.run(() => this.#script())
  }

  async #script(): Promise<void> {
    const [stage, operator] = [this.#stage, this.#operator]
    const { prng, setup } = stage
    stage.tell(JSON.stringify({ ...setup, faults: undefined }), true)
    if (this.#isOld) await startOnOldDirectories(operator)
    await operator.awaitReady()
    if (!prng.chance(UNUSED)) await operator.recover()
    for (let left = 1 + prng.int(STEPS_MAX); left > 0; left--) {
      const name = prng.pick(this.#procedures)
      stage.tell(`procedure ${name}`, true)
      await STEPS[name](operator)
      await operator.recover()
    }
  }
}

function drawSetup(prng: Prng, focus: Focus): Focus {
  const { nodes = Array.from({ length: prng.pick([2, 2, 2, 3, 3, 3, 4, 5]) }, (_, i) => i + 1) } = focus
  const drawnVoters = nodes.length > 2 && prng.chance(0.25) ? prng.shuffled(nodes).slice(1).sort() : nodes
  const quorums = ['auto_tie_breaker', 'no provider', ...(nodes.length === 2 ? (['two_node'] as const) : [])] as const
  const engine: EngineSetup = {
    usesFastPath: prng.chance(0.7),
    heldLevel: prng.chance(0.25) ? LOWEST_RUNNING_LEVEL + prng.int(FEATURE_LEVEL - LOWEST_RUNNING_LEVEL) : undefined,
    follows: nodes.length <= 3 && prng.chance(0.55) ? prng.pick(quorums) : undefined,
    triggers: ['ring changes', 'election reports', 'chunks'],
    delayMs: prng.pick([0.1, 0.5, 2]),
    syncMs: prng.pick([0.2, 2, 20]),
    ...{ skipsSeries: false, faultsMax: 0, overlap: 0, activity: 0, loss: 0, largeState: undefined },
    // A focus is sent as JSON, which has no `undefined` for these.
    ...(focus.engineFocus && { heldLevel: undefined, follows: undefined, ...focus.engineFocus }),
  }
  // Beside a non-voter, the last intact voter that follows the quorum needs a forced recovery after it was busy.
  const voters = engine.follows === undefined ? drawnVoters : nodes
  return {
    ...{ kind: 'embedded', nodes, voters, services: ['maps'], isDurable: prng.chance(0.7), tokenMs: 1000, engine },
    ...{ isAgreedOnly: false, changesVoters: false, hasWrongClocks: false, reusesPids: false, ...focus },
  }
}
