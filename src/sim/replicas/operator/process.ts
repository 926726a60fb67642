// A process with a replica of a built-in service. It runs the real majority algorithm with its driver's timers, and a
// state machine whose state is a node in the checker's state tree. Input: group events, turns and client calls. Output:
// messages, and client-visible events for the checker.

import type { ChangingList, NodeLists } from '../../../library/core/configured-nodes.js'
import type { Member, MemberChange } from '../../../library/core/events.js'
import { includesMember } from '../../../library/core/members.js'
import type { ServiceOptions } from '../../../library/replication/consensus/context.js'
import { FEATURE_LEVEL } from '../../../library/replication/consensus/features.js'
import type { ReplicaId } from '../../../library/replication/consensus/replica-id.js'
import type { ReplicaOutput, StateMachine } from '../../../library/replication/machine/types.js'
import { MajorityReplica, type StateDirectory } from '../../../library/replication/majority/replica.js'
import type { BusEvent, BusProgram } from '../bus.js'
import type { SimHosts } from './hosts.js'
import { type JudgedProcess, type OperatorJudge, RECOVERED } from './judge.js'
import type { ClusterPlan } from './plan.js'
import { SimPauses } from './quorum.js'
import type { StateNode } from './state-tree.js'

export const TURNS_PER_SECOND = 100
/** The timeout for first replies, as in replication/timeouts.ts. */
const FIRST_ANSWER_TURNS = TURNS_PER_SECOND / 10
/** The handover timeouts: the total, the last state holder's wait for absent voters, and one round trip. */
const HAND_OVER_TURNS = 8 * TURNS_PER_SECOND
const ABSENT_TURNS = TURNS_PER_SECOND
const ROTATION_TURNS = 2 * TURNS_PER_SECOND

/** The release of a process, if it is not the current one without a hold. */
export type ReleaseOptions = Partial<Pick<ServiceOptions, 'level' | 'maxLevel' | 'version' | 'hosts'>>

export interface ProcessOptions {
  readonly self: ReplicaId
  readonly hosts: SimHosts
  readonly plan: ClusterPlan
  readonly judge: OperatorJudge
  /** True for the old release, which supports only feature level 1. */
  readonly isOld: boolean
  readonly release?: ReleaseOptions | undefined
  readonly directory: StateDirectory | undefined
  readonly configuration: () => NodeLists
  readonly changing?: ChangingList | undefined
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()
/** A command that stores no data. */
const BOOKKEEPING = 'a handle is opened'
/** The snapshot sent to old replicas, which their state machine rejects. */
const REFUSAL = encoder.encode('a later release')

export class ServiceProcess implements BusProgram, JudgedProcess {
  readonly nodeId: number
  readonly pid: number
  readonly name: string
  readonly isOld: boolean
  readonly hasSafeDelivery: boolean
  readonly inbox: BusEvent[] = []
  /** Decisions of the quorum service, which come over another connection. */
  readonly decisions: { readonly ringSeq: number; readonly isQuorate: boolean }[] = []
  /** The pauses of this node's ring, and the replica's view of them. */
  readonly pauses = new SimPauses()
  readonly hosts: SimHosts
  readonly replica: MajorityReplica<StateNode>
  state: StateNode
  readonly replaced: StateNode[] = []
  losses = 0
  /** The process is paused until this turn of the cluster. */
  stalledUntil = 0
  /** The error with which the replica stopped, if any. */
  failure: string | undefined
  readonly #judge: OperatorJudge
  readonly #commitsInMemory: boolean
  #flushing: { readonly state: StateNode; readonly isStored: () => boolean | undefined } | undefined
  #members: readonly Member[] = []
  #turns = 0
  #repliesDueAt: number | undefined

  constructor({ self, hosts, plan, judge, isOld, release, directory, configuration, changing }: ProcessOptions) {
    const { nodeId, pid, incarnation } = self
    const { commitsInMemory } = plan
    this.nodeId = nodeId
    this.pid = pid
    this.hosts = hosts
    this.name = `${nodeId}:${incarnation}${isOld ? ' (old)' : ''}`
    this.isOld = isOld
    this.hasSafeDelivery = plan.hasSafeDelivery
    this.state = judge.tree.root
    this.#judge = judge
    this.#commitsInMemory = commitsInMemory
    this.replica = new MajorityReplica({
      self: { nodeId, pid },
      incarnation,
      machine: this.#machine,
      configured: plan.nodes,
      configuration,
      changing,
      output: this.#output,
      directory,
      chunkBytes: plan.chunkBytes,
      service: isOld
        ? undefined
        : {
            level: FEATURE_LEVEL,
            commitsInMemory,
            followsQuorum: plan.quorum !== undefined,
            pauses: this.pauses,
            hosts,
            refusal: REFUSAL,
            ...release,
          },
    })
    if (!plan.hasSafeDelivery) this.replica.confirmByMessage()
  }

  get #machine(): StateMachine<StateNode> {
    const judge = this.#judge
    const names = (members: readonly { readonly nodeId: number }[]) => members.map(({ nodeId }) => nodeId).join(' ')
    return {
      apply: command => {
        const words = decoder.decode(command)
        this.state = words === BOOKKEEPING ? judge.tree.after(this.state, words) : judge.applied(this, words)
        return this.state
      },
      membersChanged: ({ left, joined }) => {
        this.state = judge.tree.after(this.state, `left: ${names(left)}, joined: ${names(joined)}`)
      },
      recovered: () => {
        this.state = judge.tree.after(this.state, RECOVERED)
      },
      isBookkeeping: command => decoder.decode(command) === BOOKKEEPING,
      snapshot: () => snapshotOf(this.state),
      restore: snapshot => {
        const state = judge.tree.byId(Number(decoder.decode(snapshot)))
        if (state === undefined) throw new Error('the snapshot is of another version')
        this.replaced.push(this.state)
        this.state = state
      },
    }
  }

  get #output(): ReplicaOutput {
    return {
      wake: () => {},
      changed: () => {},
      discarded: () => {},
      failed: error => {
        this.failure = error instanceof Error ? error.message : String(error)
        this.replica.close(new Error(this.failure))
      },
      lost: ({ kind }) => this.#judge.lossReported(this, kind),
      droppedBatch: () => this.#judge.sights.add('last batch dropped'),
    }
  }

  // ---- client calls ----

  /** Submits a write. `done` receives whether it was acknowledged. */
  write(words: string, done: (isAcknowledged: boolean) => void = () => {}): void {
    const acknowledged = (write: StateNode) => {
      if (write.event !== words) this.#judge.violated(`${this.name} has the result of another write for '${words}'`)
      this.#judge.acknowledged(write, !this.#commitsInMemory && this.isDurable)
      done(true)
    }
    this.replica.submit(encoder.encode(words), acknowledged, () => done(false))
  }

  openHandle(): void {
    const ignore = () => {}
    this.replica.submit(encoder.encode(BOOKKEEPING), ignore, ignore)
  }

  read(): void {
    const { mark } = this.#judge
    this.replica.sync(
      () => this.#judge.read(this, mark),
      () => {},
    )
  }

  flush(): void {
    this.#flushing ??= { state: this.state, isStored: this.replica.watchStored() }
  }

  #watchFlush(): void {
    const isStored = this.#flushing?.isStored()
    if (isStored === undefined) return
    if (isStored) {
      this.#judge.sights.add('flushed')
      this.#judge.stored(this.#flushing!.state)
    }
    this.#flushing = undefined
  }

  get isReady(): boolean {
    return this.isOld ? this.replica.state === 'active' : this.replica.status.isReady
  }

  get isDurable(): boolean {
    return !this.isOld && this.replica.status.isDurable
  }

  // Takes the next group event from the inbox and passes it to the replica, as the real driver does.

  handleEvent(): void {
    const event = this.inbox.shift()
    if (event === undefined) return
    const { replica } = this
    if (event.kind === 'members' || event.kind === 'ring') this.hosts.areKnown = false
    switch (event.kind) {
      case 'members':
        this.#changeMembers(event.members, event.isOfRing)
        break
      case 'ring':
        replica.ringChanged(event.ring, event.nodes)
        break
      case 'uncertain':
        replica.uncertain(event.nodes, false)
        break
      case 'torn':
        replica.uncertain([], true)
        break
      case 'message':
        replica.messageDelivered(event.from, event.bytes)
    }
  }

  #changeMembers(members: readonly Member[], isOfRing: boolean): void {
    const changes = (list: readonly Member[], other: readonly Member[], reason: MemberChange['reason']) =>
      list.filter(member => !includesMember(other, member)).map(member => ({ ...member, reason }))
    const left = changes(this.#members, members, isOfRing ? 'nodedown' : 'procdown')
    const joined = changes(members, this.#members, isOfRing ? 'nodeup' : 'join')
    this.#members = members
    this.replica.membershipChanged(members, left, joined)
  }

  handleDecision(): void {
    const decision = this.decisions.shift()
    if (decision !== undefined) this.replica.quorumChanged(decision.ringSeq, decision.isQuorate)
  }

  /** Performs a handover like replication/handover.ts, one step per turn. Returns false on timeout. */
  *handOver(isRoundTripOver: () => boolean): Generator<void, boolean, void> {
    const { replica } = this
    if (this.isOld) return true
    const deadline = this.#turns + HAND_OVER_TURNS
    if (!replica.hasDeparted || replica.handover === 'last')
      yield* this.#waitFor(() => isRoundTripOver() && this.inbox.length === 0, deadline)
    const waitTurns = replica.status.missingVoters.length > 0 ? ABSENT_TURNS : 0
    let absentUntil = this.#turns + waitTurns
    while (this.#turns < deadline) {
      const { handover } = replica
      if (handover === 'busy') absentUntil = this.#turns + waitTurns
      else if (handover === 'done' || this.#turns >= absentUntil) break
      yield
    }
    const isInTime = replica.handover !== 'busy'
    replica.depart()
    yield* this.#waitFor(() => replica.hasDeparted, deadline)
    return isInTime
  }

  *#waitFor(isDone: () => boolean, deadline: number): Generator<void, void, void> {
    const until = Math.min(deadline, this.#turns + ROTATION_TURNS)
    while (!isDone() && this.#turns < until) yield
  }

  /** Advances the process's timers by one turn. */
  runTimers(): void {
    const { replica } = this
    const now = ++this.#turns
    this.#watchFlush()
    if (now % TURNS_PER_SECOND === 0) {
      this.pauses.refresh(() => {})
      replica.confirmationsTimedOut()
    }
    if (!replica.awaitsReplies) this.#repliesDueAt = undefined
    else if (this.#repliesDueAt === undefined) this.#repliesDueAt = now + FIRST_ANSWER_TURNS
    else if (now >= this.#repliesDueAt) {
      this.#repliesDueAt = now + TURNS_PER_SECOND
      replica.repliesTimedOut()
    }
  }
}

export function snapshotOf({ id }: StateNode): Uint8Array {
  return encoder.encode(String(id))
}
