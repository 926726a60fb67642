// The steps that all membership histories share: starting nodes, calling for changes, and checking that the cluster has
// recovered. A step is a generator that yields once for each turn of the cluster.

import { ClosedError, ClusterError, NoQuorumError, WaitTimeoutError } from '../../../connection/core/errors.js'
import type { ListChange } from '../../../node/membership/changes.js'
import type { ListEditor } from '../../../node/membership/list-editor.js'
import { compareLists, findNode, givenList, listedVoters } from '../../../node/membership/node-list.js'
import { isUnedited } from '../../../node/membership/unedited.js'
import type { Prng } from '../../prng.js'
import type { OperatedNode } from '../operator/cluster.js'
import { Operator, type Turns } from '../operator/operator.js'
import type { MemberHost, MembershipCluster } from './cluster.js'

/** A call of the application. `result` stays undefined if its process exits. */
interface ChangeCall {
  result: 'done' | 'refused' | 'failed' | undefined
}

export class Administrator {
  readonly cluster: MembershipCluster
  readonly prng: Prng
  /** The operator of the first service. Its waits serve for all. */
  readonly operator: Operator
  readonly #operators: readonly Operator[]

  constructor(cluster: MembershipCluster, prng: Prng) {
    this.cluster = cluster
    this.prng = prng
    this.#operators = cluster.services.map(service => new Operator(service, prng))
    this.operator = this.#operators[0]!
  }

  /** The listed nodes that run. */
  get running(): readonly MemberHost[] {
    return this.cluster.listed.filter(({ process }) => process !== undefined && !process.isExcluded)
  }

  /** Starts a node with the first list or the current one, or lets it join through a member. */
  start(host: MemberHost): void {
    if (host.process !== undefined) return
    const { cluster, prng, running } = this
    const { latest } = cluster.checker
    const { firstList } = cluster
    if (running.length > 0 && prng.chance(0.3) && cluster.join(host, prng.pick(running))) return
    // Without a stored list, a node that is given no other current voter belongs to another cluster.
    const hasPeer = listedVoters(firstList).some(id => id !== host.id && listedVoters(latest).includes(id))
    const mayUseFirst = findNode(firstList, host.id) && (hasPeer || (host.stored?.list.id.version ?? 0) > 0)
    if (latest.id.version === 0 ? findNode(firstList, host.id) : mayUseFirst && prng.chance(0.5)) {
      cluster.start(host, firstList)
      return
    }
    const nodes = [...cluster.listed.filter(other => other !== host), host].map(({ id, address }) => {
      return { nodeId: id, address, sharedState: findNode(latest, id)?.sharedState ?? true }
    })
    cluster.start(host, givenList(nodes, 0))
  }

  /** Starts a call of a node's editor. Any error but a ClusterError is a violation. */
  call({ id, process }: MemberHost, what: string, act: (editor: ListEditor) => Promise<void>): ChangeCall {
    const { cluster } = this
    cluster.tell(`node ${id} is asked to ${what}`)
    if (process === undefined) return { result: 'failed' }
    const call: ChangeCall = { result: undefined }
    process.edit(act).then(
      () => {
        call.result = 'done'
      },
      (error: unknown) => {
        cluster.tell(`  node ${id}: ${error}`)
        if (!(error instanceof ClusterError)) this.operator.cluster.checker.violated(`node ${id} throws ${error}`)
        const hasFailed = [ClosedError, NoQuorumError, WaitTimeoutError].some(kind => error instanceof kind)
        call.result = hasFailed ? 'failed' : 'refused'
        if (!hasFailed) cluster.checker.sights.add('change refused')
      },
    )
    return call
  }

  /** Commits one change, and waits until the call ends or its process exits. */
  *change(caller: MemberHost, change: ListChange): Turns<ChangeCall['result']> {
    const { process } = caller
    const call = this.call(caller, `commit ${JSON.stringify(change)}`, editor => editor.change(() => change))
    yield* this.operator.waitFor(() => call.result !== undefined || caller.process !== process || !!process?.isExcluded)
    return call.result
  }

  *expectWrites(hosts: readonly MemberHost[]): Turns {
    for (const [i, operator] of this.#operators.entries()) yield* operator.expectWrites(replicasOf(hosts, i))
  }

  /** All listed nodes run and are connected. Then lists and voters must converge, and all must agree on the state. */
  *recover(): Turns {
    const { cluster } = this
    cluster.tell('all is repaired')
    cluster.partition()
    cluster.network.hasFaults = false
    // A call from before may still change the list.
    for (let list: unknown; list !== cluster.checker.latest; ) {
      list = cluster.checker.latest
      yield* this.#converge(() => list !== cluster.checker.latest)
    }
    cluster.network.hasFaults = true
  }

  *#converge(isOutdated: () => boolean): Turns {
    const { cluster } = this
    const { listed } = cluster
    const { latest } = cluster.checker
    const expect = (operator: Operator, what: string, condition: () => boolean): Turns =>
      operator.expect(what, () => {
        if (isOutdated()) return true
        for (const host of listed) this.start(host)
        return condition()
      })
    const isCurrent = ({ process, replicas }: MemberHost): boolean =>
      process?.isExcluded === false &&
      replicas.every(({ host, stopping }) => host.isUp && stopping === undefined) &&
      compareLists(process.gossip.list.id, latest.id) === 0
    yield* expect(this.operator, 'all nodes have the list', () => listed.every(isCurrent))
    yield* expect(this.operator, 'removals are complete', () => !latest.nodes.some(({ isLeaving }) => isLeaving))
    const reachesVoter = ({ process }: MemberHost): boolean =>
      listedVoters(latest).some(id => process?.addressOf(id) === cluster.host(id).address)
    const others = cluster.hosts.filter(host => !listed.includes(host))
    // Before the first change, no node can tell that another is not a member.
    if (!isUnedited(latest)) yield* expect(this.operator, 'removed nodes stop', () => !others.some(reachesVoter))
    if (!isOutdated()) for (const host of others) cluster.crash(host, false)
    const voters = `${listedVoters(latest)}`
    for (const [i, operator] of this.#operators.entries()) {
      const nodes = replicasOf(listed, i)
      const isSettled = ({ process }: OperatedNode): boolean =>
        process?.isReady === true &&
        `${process.replica.status.settledVoters?.toSorted()}` === voters &&
        process.isDurable === cluster.plan.hasDisks
      yield* expect(operator, `all nodes are ready, with the voters ${voters}`, () => nodes.every(isSettled))
      let isWritten = false
      let isWriting = false
      yield* expect(operator, 'a write is acknowledged', () => {
        if (!isWriting && !isWritten) {
          isWriting = true
          operator.cluster.write(this.prng.pick(nodes), isAcknowledged => {
            isWriting = false
            isWritten = isAcknowledged
          })
        }
        return isWritten
      })
      operator.cluster.hasLoad = false
      const haveAgreed = (): boolean =>
        nodes.every(({ process }) => process?.replica.pending === 0 && process.state === nodes[0]!.process?.state)
      yield* expect(operator, 'the replicas agree', haveAgreed)
      operator.cluster.hasLoad = true
      if (isOutdated()) return
      const { checker, processes } = operator.cluster
      checker.agreed(nodes[0]!.process!.state, processes, false)
    }
  }
}

function replicasOf(hosts: readonly MemberHost[], service: number): readonly OperatedNode[] {
  return hosts.map(({ replicas }) => replicas[service]!)
}
