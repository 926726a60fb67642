// Changes the node list in virtual time, with the steps of membership/list-editor.ts and list-store.ts, and the real
// rules of changes.ts. Input: changes and turns. Output: writes to the first service.

import { ClusterError } from '../../../library/core/errors.js'
import { changedList, droppableNodes, type ListChange } from '../../../library/membership/changes.js'
import { compareLists, findNode, listedVoters, type NodeList } from '../../../library/membership/node-list.js'
import { countVoters, majorityOf } from '../../../library/replication/consensus/voters.js'
import type { Turns } from '../operator/operator.js'
import { type ServiceProcess, TURNS_PER_SECOND } from '../operator/process.js'
import type { MembershipCluster } from './cluster.js'
import type { ListEntry } from './judge.js'
import type { MemberProcess } from './member.js'

const REVIEW_TURNS = 5
const PEER_RETRY_TURNS = 10
/** The time after which a step fails. */
const TIMEOUT_TURNS = 2 * TURNS_PER_SECOND

/** A call of the application. `result` stays undefined if its process exits. */
export interface ChangeCall {
  result: 'done' | 'refused' | 'failed' | undefined
}

export class EditorModel {
  readonly #cluster: MembershipCluster
  readonly #member: MemberProcess
  #tasks: Turns<unknown>[] = []
  #isBusy = false
  #mustAnnounce = false

  constructor(cluster: MembershipCluster, member: MemberProcess) {
    this.#cluster = cluster
    this.#member = member
  }

  call(change: ListChange): ChangeCall {
    const call: ChangeCall = { result: undefined }
    this.#run(this.#change(change), result => {
      call.result = result
    })
    return call
  }

  catchUp(done: (isCurrent: boolean) => void): void {
    this.#run(this.#sync([this.#service]), isCurrent => {
      if (isCurrent) this.#passOn(this.#entry?.list)
      done(isCurrent)
    })
  }

  announceOwnAddress(): void {
    const { gossip, host } = this.#member
    this.#mustAnnounce = gossip.list.id.version > 0 && findNode(gossip.list, host.id)?.address !== host.address
  }

  turn(): void {
    if (this.#tasks.length > 0) for (const task of this.#tasks.splice(0)) if (!task.next().done) this.#tasks.push(task)
    if ((this.#cluster.turns + this.#member.host.id) % REVIEW_TURNS !== 0) return
    if (this.#service?.replica.state === 'active') this.#passOn(this.#entry?.list)
    if (this.#isBusy || !(this.#mustAnnounce || this.#mustDrop) || !this.#hasMajority) return
    this.#isBusy = true
    this.#run(this.#mustDrop ? this.#drop() : this.#announce(), () => {
      this.#isBusy = false
    })
  }

  #run<Result>(steps: Turns<Result>, done: (result: Result) => void): void {
    function* task(): Turns {
      done(yield* steps)
    }
    this.#tasks.push(task())
  }

  get #service(): ServiceProcess | undefined {
    return this.#member.host.replicas[0]!.process
  }

  get #entry(): ListEntry | undefined {
    const service = this.#service
    return service && this.#cluster.judge.entryIn(service.state, this.#cluster.turns)
  }

  #passOn(list: NodeList | undefined): void {
    if (list !== undefined) this.#member.gossip.committed(this.#member.now, list)
  }

  get #hasMajority(): boolean {
    const voters = listedVoters(this.#member.gossip.list)
    return countVoters(voters, new Set(this.#member.present)) >= majorityOf(voters)
  }

  get #mustDrop(): boolean {
    const { gossip, present, host } = this.#member
    if (!gossip.list.nodes.some(({ isLeaving }) => isLeaving)) return false
    return listedVoters(gossip.list).find(voter => present.includes(voter)) === host.id
  }

  *#announce(): Turns {
    const { id, address } = this.#member.host
    if ((yield* this.#change({ kind: 'move', nodeId: id, address, isRunning: true })) === 'done')
      this.#mustAnnounce = false
  }

  *#drop(): Turns {
    const { gossip, host } = this.#member
    const { list } = gossip
    const droppable = (): readonly number[] =>
      droppableNodes(
        list,
        host.replicas.map(({ process }) => process?.replica.status.settledVoters),
      )
    if (!gossip.isListEverywhere || droppable().length === 0) return
    if (!(yield* this.#sync(host.replicas.map(({ process }) => process)))) return
    const nodeIds = droppable()
    if (nodeIds.length > 0) yield* this.#change({ kind: 'drop', nodeIds, version: list.id.version })
  }

  *#change(change: ListChange): Turns<NonNullable<ChangeCall['result']>> {
    const cluster = this.#cluster
    const member = this.#member
    if (!(yield* this.#checkPeers())) return 'failed'
    const service = this.#service
    while (service !== undefined && (yield* this.#sync([service]))) {
      const previous = this.#entry
      const known = member.gossip.list
      const base = previous !== undefined && compareLists(previous.list.id, known.id) >= 0 ? previous.list : known
      const { voters, status } = service.replica
      const clusterId = previous?.list.id.clusterId ?? `cluster ${cluster.prng.u32()}`
      let list: NodeList
      try {
        list = changedList(base, change, { present: member.present, voters, era: status.era, clusterId })
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error
        cluster.tell(`  node ${member.host.id}: ${error.message}`)
        cluster.judge.sights.add('change refused')
        return 'refused'
      }
      const entry = list === base ? previous : { list, previous }
      if (entry !== previous) {
        let isOver = false
        service.write(cluster.judge.propose(entry!), () => {
          isOver = true
        })
        if (!(yield* waitFor(() => isOver)) || this.#service === undefined) break
      }
      if (!isInChain(entry, this.#entry)) continue
      this.#passOn(entry?.list)
      return 'done'
    }
    return 'failed'
  }

  *#checkPeers(): Turns<boolean> {
    const member = this.#member
    const { gossip } = member
    const isSilent = (id: number): boolean => findNode(gossip.list, id) !== undefined && gossip.listOf(id) === undefined
    for (let turns = 0; member.present.some(isSilent); turns++) {
      if (turns === TIMEOUT_TURNS) return false
      if (turns % PEER_RETRY_TURNS === 0) gossip.greetAll(member.now)
      yield
    }
    return true
  }

  *#sync(services: readonly (ServiceProcess | undefined)[]): Turns<boolean> {
    const results: boolean[] = []
    for (const service of services) {
      if (service === undefined) return false
      service.replica.sync(
        () => results.push(true),
        () => results.push(false),
      )
    }
    const isOver = yield* waitFor(() => results.length === services.length)
    // A replica may have exited since it replied.
    return isOver && !results.includes(false) && this.#service !== undefined
  }
}

function* waitFor(condition: () => boolean): Turns<boolean> {
  for (let i = 0; i < TIMEOUT_TURNS && !condition(); i++) yield
  return condition()
}

/** True if `entry` is `last`, or one of the entries that it has replaced. */
function isInChain(entry: ListEntry | undefined, last: ListEntry | undefined): boolean {
  return entry === last || (last !== undefined && isInChain(entry, last.previous))
}
