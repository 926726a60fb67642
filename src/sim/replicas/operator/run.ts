// Runs one operator history: a cluster starts and goes through a few administrative operations under load. Input: a
// seed. Output: the first violation, if any, and the events covered.

import { Prng } from '../../prng.js'
import { CommitViolation } from '../checker.js'
import { drawsDirectReports } from '../direct-reports.js'
import type { OperatorSight } from './checker.js'
import { OperatedCluster, type OperatedNode } from './cluster.js'
import { type DiskFactory, modelDisk } from './node-disk.js'
import {
  backupAndRestore,
  changeOfVoters,
  cleanRollingRestart,
  clientsFirst,
  damageAfterWrites,
  failover,
  flappingNetwork,
  killedRollingRestart,
  lossOfHalfTheDisks,
  type Procedure,
  restartOfAll,
  restartOfVoters,
  rollBack,
  rollOntoNewDisks,
  storm,
  upgrade,
} from './operations.js'
import { Operator, type Turns } from './operator.js'
import { type ClusterPlan, planCluster, SETUPS, type Setup, TINY_STEP_BYTES } from './plan.js'
import { TURNS_PER_SECOND } from './process.js'
import { powerCutAndAnyOrder, restoreAndAnyOrder } from './start-orders.js'

const OPERATIONS_PER_HISTORY = 2

const RESTARTS = [cleanRollingRestart, killedRollingRestart, restartOfAll, storm, flappingNetwork]
const START_ORDERS = [powerCutAndAnyOrder, powerCutAndAnyOrder, restoreAndAnyOrder]
const ON_DISK = [
  ...RESTARTS,
  storm,
  damageAfterWrites,
  lossOfHalfTheDisks,
  changeOfVoters,
  backupAndRestore,
  restartOfVoters,
  clientsFirst,
  ...START_ORDERS,
  rollOntoNewDisks,
]
const FOLLOWING = [
  ...RESTARTS,
  storm,
  flappingNetwork,
  failover,
  failover,
  backupAndRestore,
  rollOntoNewDisks,
  pausedVoters,
  pausedVoters,
  busySurvivor,
  ...START_ORDERS,
]
const OPERATIONS: Readonly<Record<Setup, readonly Procedure[]>> = {
  memory: [...RESTARTS, cleanRollingRestart, changeOfVoters, restartOfVoters],
  durable: ON_DISK,
  locks: ON_DISK,
  upgrade: [...RESTARTS, rollBack, rollBack],
  device: FOLLOWING,
  'both sides': FOLLOWING,
}

export interface OperatorOptions {
  /** Receives a log line for every event on a node and for each committed write. */
  readonly tell?: ((line: string) => void) | undefined
  /** Overrides for the cluster plan. The seed determines the rest. */
  readonly plan?: Partial<ClusterPlan>
  /** A fixed procedure that replaces the random operations. It gets a cluster whose nodes have not started yet. */
  readonly script?: Procedure
  readonly createDisk?: DiskFactory
}

export interface OperatorResult {
  /** The number of events applied on all branches, and of acknowledged writes. */
  readonly committed: number
  readonly answers: number
  readonly sights: ReadonlySet<OperatorSight>
  readonly fault: string | undefined
}

export function runOperatorHistory(seed: number, options: OperatorOptions = {}): OperatorResult {
  const history = operatorHistory(seed, options)
  for (;;) {
    const { done, value } = history.next()
    if (done) return value
  }
}

/** Yields after each turn, so that a caller with an asynchronous disk can let it work. */
export function* operatorHistory(seed: number, options: OperatorOptions = {}): Turns<OperatorResult> {
  const { tell = () => {}, script = operate, createDisk = modelDisk } = options
  const prng = new Prng(seed, 'operator')
  const setup = options.plan?.setup ?? SETUPS[seed % SETUPS.length]!
  const hasTinySteps = script === operate && new Prng(seed, 'steps').chance(0.5)
  const usesDirectReports = script === operate && drawsDirectReports(seed)
  const steps = hasTinySteps && { stepBytes: TINY_STEP_BYTES }
  const plan = { ...planCluster(prng, setup), ...steps, usesDirectReports, ...options.plan }
  tell(
    `${setup}: ${plan.nodes.length} nodes, voters ${plan.voters.join(' ')}, on disk ${plan.onDisk.join(' ') || 'none'}`,
  )
  tell(`${plan.isEmbedded ? 'embedded' : 'daemons'}, ${plan.hasSafeDelivery ? 'safe' : 'agreed'} delivery`)
  const cluster = new OperatedCluster(plan, new Prng(seed, 'cluster'), createDisk, tell)
  const { checker } = cluster
  try {
    for (const _ of script(new Operator(cluster, prng))) {
      cluster.turn()
      if (checker.violation !== undefined) break
      yield
    }
  } catch (error) {
    if (!(error instanceof CommitViolation)) throw error
    checker.violated(error.message)
  }
  const fault = checker.violation && `seed ${seed}: ${checker.violation}`
  return { committed: checker.tree.size, answers: checker.answers, sights: checker.sights, fault }
}

function* operate(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { setup } = cluster.plan
  // Sometimes start only the voters, which must not wait for non-voters. Skipped for upgrades, because the old release
  // does wait.
  if (setup !== 'upgrade' && prng.chance(0.5)) {
    yield* operator.start(cluster.voters)
    yield* operator.expectWrites(cluster.voters)
  }
  yield* operator.recover()
  for (let i = 0; i < OPERATIONS_PER_HISTORY; i++) {
    yield* (setup === 'upgrade' && i === 0 ? upgrade : prng.pick(OPERATIONS[setup]))(operator)
    yield* operator.recover()
  }
}

// Pauses of a host, a daemon or a process, in a cluster that follows its quorum. Like the operations in operations.ts,
// they start with all replicas in agreement.

/** The ring of some voters is paused while the other nodes write. Those may lose power before it resumes. */
export function* pausedVoters(operator: Operator): Turns {
  const { cluster, prng } = operator
  const { nodes, voters, plan, checker } = cluster
  const paused = prng.shuffled(voters).slice(0, 1 + prng.int(voters.length - 1))
  const others = nodes.filter(node => !paused.includes(node))
  const { isDurable } = operator
  yield* operator.wait(TURNS_PER_SECOND / 2)
  for (const node of paused) cluster.pauseRing(node, plan.isEmbedded || prng.chance(0.5))
  yield* operator.expectWrites(others)
  if (isDurable && prng.chance(0.7)) {
    if (plan.commitsInMemory) checker.excuse('locks')
    for (const node of others) cluster.cutPower(node)
  } else if (prng.chance(0.5)) cluster.partition(paused)
  for (const node of paused) cluster.resumeRing(node)
  yield* operator.tryWrites(paused, 2 * TURNS_PER_SECOND)
}

/** A voter fails while the process of another one is busy. That ring was not paused, so its replica takes over. */
export function* busySurvivor(operator: Operator): Turns {
  const { cluster, prng } = operator
  const [victim, busy] = prng.shuffled(cluster.voters) as [OperatedNode, OperatedNode]
  // Other replicas would exclude the busy one.
  if (cluster.nodes.length > 2) return
  yield* operator.wait(TURNS_PER_SECOND / 2)
  cluster.stall(busy, 5 * TURNS_PER_SECOND)
  cluster.cutPower(victim)
  yield* operator.expectWrites([busy])
}
