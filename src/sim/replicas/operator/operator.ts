// The steps that all operations share: waiting, starting nodes, and checking that the cluster has recovered. A step is
// a generator that yields once for each turn of the cluster.

import type { Prng } from '../../prng.js'
import { CommitViolation } from '../checker.js'
import type { OperatedCluster, OperatedNode } from './cluster.js'
import { type ServiceProcess, TURNS_PER_SECOND } from './process.js'

export type Turns<Result = void> = Generator<void, Result, void>

/** The time after which a cluster that has not recovered is considered stuck. */
const RECOVERY_TURNS = 15 * TURNS_PER_SECOND
/** The maximum number of forced recovery attempts. An attempt is cancelled if a replica joins or leaves meanwhile. */
const FORCED_RECOVERIES_MAX = 3
const MILESTONES: readonly ((process: ServiceProcess) => unknown)[] = [
  ({ replica }) => replica.state,
  ({ replica }) => replica.voters,
  ({ replica }) => replica.established.length,
]

export class Operator {
  readonly cluster: OperatedCluster
  readonly prng: Prng
  /** True if the operation may leave the replicas blocked until a forced recovery. */
  mayForce = false
  /** True if the operation has replaced or damaged a directory. */
  hasLostDisk = false

  constructor(cluster: OperatedCluster, prng: Prng) {
    this.cluster = cluster
    this.prng = prng
  }

  /** Whether all running replicas report that the state is on disk. */
  get isDurable(): boolean {
    const { processes } = this.cluster
    return processes.length > 0 && processes.every(({ isDurable }) => isDurable)
  }

  *wait(turns: number): Turns {
    for (let i = 0; i < turns; i++) yield
  }

  /** Waits a random, usually short time, so that the next step interrupts the effects of the previous one. */
  *pause(): Turns {
    const { prng } = this
    if (prng.chance(0.7)) return yield* this.wait(prng.int(prng.pick([4, 20, 60, 100])))
    // Wait until one replica has made a step that the others have not made yet.
    const describe = prng.pick(MILESTONES)
    const progress = () => this.cluster.processes.map(describe).join()
    for (let steps = 1 + prng.int(3); steps > 0; steps--) {
      const before = progress()
      if (!(yield* this.waitFor(() => progress() !== before, TURNS_PER_SECOND / 2))) return
    }
  }

  *waitFor(condition: () => boolean, turns = RECOVERY_TURNS): Turns<boolean> {
    for (let i = 0; i < turns && !condition(); i++) yield
    return condition()
  }

  *expect(what: string, condition: () => boolean): Turns {
    if (!(yield* this.waitFor(condition))) throw this.#stuck(what)
  }

  #stuck(what: string): CommitViolation {
    const states = this.cluster.processes.map(({ name, replica: { state, blockingReason } }) => {
      return `${name} ${state}${blockingReason === undefined ? '' : ` (${blockingReason.kind} ${blockingReason.nodes.join(' ')})`}`
    })
    return new CommitViolation(`timed out waiting until ${what}; ${states.join(', ')}`)
  }

  *stop(nodes: readonly OperatedNode[], keepsDaemon?: boolean): Turns {
    for (const node of nodes) this.cluster.stop(node, keepsDaemon)
    yield* this.expect('the replicas stop', () => nodes.every(({ isStopped }) => isStopped))
  }

  /** Starts the nodes and waits until `startNode` would resolve. */
  *start(nodes: readonly OperatedNode[]): Turns {
    const isRunning = ({ process }: OperatedNode) => process !== undefined && process.replica.state !== 'joining'
    yield* this.expect('the replicas start', () => {
      for (const node of nodes) this.cluster.start(node)
      return nodes.every(isRunning)
    })
  }

  *awaitReady(nodes: readonly OperatedNode[]): Turns {
    yield* this.expect(`node ${namesOf(nodes)} is ready`, () => nodes.every(({ process }) => process?.isReady))
  }

  /** Requires each of the nodes to get a write acknowledged. */
  *expectWrites(nodes: readonly OperatedNode[]): Turns {
    if (!(yield* this.tryWrites(nodes))) throw this.#stuck(`node ${namesOf(nodes)} writes`)
  }

  *tryWrites(nodes: readonly OperatedNode[], turns?: number): Turns<boolean> {
    let unsent = nodes
    let acknowledged = 0
    return yield* this.waitFor(() => {
      const sending = unsent.filter(({ process }) => process?.replica.state === 'active')
      unsent = unsent.filter(node => !sending.includes(node))
      for (const node of sending) {
        this.cluster.write(node, isAcknowledged => {
          if (isAcknowledged) acknowledged++
          else unsent = [...unsent, node]
        })
      }
      return acknowledged === nodes.length
    }, turns)
  }

  /** Ends an operation: all nodes run and are connected. Then all must become ready, write, and agree on the state. */
  *recover(): Turns {
    const { cluster } = this
    const { nodes, checker, plan } = cluster
    cluster.tell('all is repaired')
    cluster.partition()
    yield* this.expect('the replicas stop', () => nodes.every(({ stopping }) => stopping === undefined))
    yield* this.start(nodes)
    yield* this.expect('one ring forms', () => nodes.every(({ host }) => host.ring?.hosts.length === nodes.length))
    if (this.mayForce) yield* this.#forceIfBlocked()
    yield* this.expectWrites(nodes)
    yield* this.awaitReady(nodes)
    const hasVoters = ({ process }: OperatedNode) => `${process?.replica.voters}` === `${cluster.lists.voters}`
    yield* this.expect('the voters are those of the configuration', () => nodes.every(hasVoters))
    const canBeDurable = cluster.voters.every(({ disk }) => disk !== undefined) && !nodes.some(({ isOld }) => isOld)
    if (canBeDurable) yield* this.expect('the state is durable', () => this.isDurable)
    yield* this.expectWrites(nodes)
    cluster.hasLoad = false
    const { processes } = cluster
    yield* this.expect('the replicas agree', () =>
      processes.every(({ state, replica }) => state === processes[0]!.state && replica.pending === 0),
    )
    checker.agreed(processes[0]!.state, processes, plan.quorum !== undefined && canBeDurable && !this.hasLostDisk)
    cluster.hasLoad = true
    this.mayForce = false
    this.hasLostDisk = false
  }

  *#forceIfBlocked(): Turns {
    const { nodes, checker, processes, tell } = this.cluster
    for (let i = 0; i < FORCED_RECOVERIES_MAX && !(yield* this.tryWrites(nodes, 4 * TURNS_PER_SECOND)); i++) {
      tell('the operator forces a recovery')
      checker.excuse('forced')
      if (processes.some(({ replica }) => replica.forceRecovery())) checker.sights.add('forced recovery')
    }
  }
}

function namesOf(nodes: readonly OperatedNode[]): string {
  return nodes.map(({ id }) => id).join(' ')
}
