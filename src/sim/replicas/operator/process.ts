// A process with a replica of a built-in service. It runs the real algorithm and handover, a model of the driver's
// timers, and a state machine whose state is a node in the checker's state tree. Input: group events, turns and client
// calls. Output: messages, and client-visible events for the checker.

import type { Member, MemberChange } from '../../../connection/core/events.js'
import { includesMember } from '../../../connection/core/members.js'
import type { ChangingList, NodeLists } from '../../../connection/core/nodelist/configured-nodes.js'
import type { ServiceOptions } from '../../../replication/consensus/context.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../replication/consensus/feature-rules.js'
import type { ReplicaId } from '../../../replication/consensus/replica-id.js'
import { type HandoverOptions, type HandoverSteps, handOver } from '../../../replication/handover.js'
import { StateLoadError } from '../../../replication/machine/state-loader.js'
import type { LogMachine, ReplicaOutput, ServiceMachine } from '../../../replication/machine/types.js'
import { MajorityReplica, type StateDirectory } from '../../../replication/majority/replica.js'
import type { BusEvent, BusProgram } from '../bus.js'
import { type CheckedProcess, type OperatorChecker, RECOVERED } from './checker.js'
import type { SimHosts } from './hosts.js'
import type { ClusterPlan } from './plan.js'
import { SimPauses } from './quorum.js'
import type { StateNode } from './state-tree.js'
import { SimSteps } from './steps.js'

export const TURNS_PER_SECOND = 100
export const MS_PER_TURN = 1000 / TURNS_PER_SECOND
/** The timeout for first replies, as in replication/timeouts.ts. */
const FIRST_ANSWER_TURNS = TURNS_PER_SECOND / 10
/** The timeout for direct reports, as in replication/report-timer.ts. */
const REPORT_TIMEOUT_TURNS = 3
/** The default limits of a handover, as in connection/core/departure.ts. */
const HAND_OVER_MS = 8000
const ABSENT_VOTER_MS = 1000

/** The release of a process, if it is not the current one without a hold. */
export type ReleaseOptions = Partial<
  Pick<ServiceOptions, 'level' | 'maxLevel' | 'hasRoomForImage' | 'version' | 'hosts'>
>

export interface ProcessOptions {
  readonly self: ReplicaId
  readonly hosts: SimHosts
  readonly plan: ClusterPlan
  readonly checker: OperatorChecker
  /** True for the previous release. */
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

export class ServiceProcess implements BusProgram, CheckedProcess {
  readonly nodeId: number
  readonly pid: number
  readonly name: string
  readonly hasSafeDelivery: boolean
  readonly inbox: BusEvent[] = []
  /** Decisions of the quorum service, which come over another connection. */
  readonly decisions: { readonly ringSeq: number; readonly isQuorate: boolean }[] = []
  /** The pauses of this node's ring, and the replica's view of them. */
  readonly pauses = new SimPauses()
  readonly hosts: SimHosts
  readonly replica: MajorityReplica<StateNode>
  readonly steps: SimSteps | undefined
  state: StateNode
  readonly replaced: StateNode[] = []
  losses = 0
  /** The process is paused until this turn of the cluster. */
  stalledUntil = 0
  /** The error with which the replica stopped, if any. */
  failure: string | undefined
  hasLoadFailed = false
  readonly #checker: OperatorChecker
  readonly #commitsInMemory: boolean
  #flushing: { readonly state: StateNode; readonly isStored: () => boolean | undefined } | undefined
  #members: readonly Member[] = []
  #turns = 0
  #repliesDueAt: number | undefined
  #reportTimer: { readonly dueAt: number; readonly timedOut: () => void } | undefined

  constructor({ self, hosts, plan, checker, isOld, release, directory, configuration, changing }: ProcessOptions) {
    const { nodeId, pid, incarnation } = self
    const { commitsInMemory } = plan
    this.nodeId = nodeId
    this.pid = pid
    this.hosts = hosts
    this.name = `${nodeId}:${incarnation}${isOld ? ' (old)' : ''}`
    this.hasSafeDelivery = plan.hasSafeDelivery
    this.state = checker.tree.root
    this.#checker = checker
    this.#commitsInMemory = commitsInMemory
    const { stepBytes } = plan
    if (stepBytes !== undefined) this.steps = new SimSteps(checker, directory, () => this.replica)
    const replica = new MajorityReplica({
      self: { nodeId, pid },
      incarnation,
      machine: this.#machine,
      configured: plan.nodes,
      configuration,
      changing,
      output: this.#output,
      directory,
      chunkBytes: plan.chunkBytes,
      stepBytes,
      service: {
        level: isOld ? V0_5_LEVEL : FEATURE_LEVEL,
        commitsInMemory,
        followsQuorum: plan.quorum !== undefined,
        pauses: this.pauses,
        hosts,
        refusal: REFUSAL,
        ...release,
      },
    })
    this.replica = replica
    if (!plan.hasSafeDelivery) replica.confirmByMessage()
    else if (plan.usesDirectReports) replica.useDirectReceipts()
  }

  get #machine(): LogMachine<StateNode> & ServiceMachine {
    const { steps } = this
    const restore = (snapshot: Uint8Array): void => {
      const state = this.#checker.tree.byId(Number(decoder.decode(snapshot)))
      if (state === undefined) throw new Error('the snapshot is of another version')
      this.replaced.push(this.state)
      this.state = state
    }
    const checker = this.#checker
    const names = (members: readonly { readonly nodeId: number }[]) => members.map(({ nodeId }) => nodeId).join(' ')
    return {
      apply: command => {
        const words = decoder.decode(command)
        this.state = words === BOOKKEEPING ? checker.tree.after(this.state, words) : checker.applied(this, words)
        return this.state
      },
      membersChanged: ({ left, joined }) => {
        this.state = checker.tree.after(this.state, `left: ${names(left)}, joined: ${names(joined)}`)
      },
      recovered: ({ era, seq, nodeId, round }) => {
        // Without the term, two recoveries from the same state would share one node of the tree.
        this.state = checker.tree.after(this.state, `${RECOVERED} in term ${era}.${seq}.${nodeId}.${round}`)
      },
      isBookkeeping: command => decoder.decode(command) === BOOKKEEPING,
      snapshot: () => snapshotOf(this.state),
      ...(steps && { openSnapshot: () => steps.openView(snapshotOf(this.state)) }),
      restore,
      *restoreInSteps(input) {
        const snapshot = yield* input.copy(input.remainingBytes)
        return () => restore(snapshot)
      },
    }
  }

  get #output(): ReplicaOutput {
    return {
      wake: () => {},
      reportTimer: {
        start: timedOut => {
          this.#reportTimer = { dueAt: this.#turns + REPORT_TIMEOUT_TURNS, timedOut }
        },
        stop: hasArrived => {
          this.#reportTimer = undefined
          if (hasArrived) this.#checker.sights.add('committed by direct reports')
        },
      },
      ...(this.steps && { runSteps: step => this.steps?.run(step) }),
      diskTroubled: error => this.steps?.diskTroubled(error),
      changed: () => {},
      discarded: () => {},
      failed: error => {
        this.failure = error instanceof Error ? error.message : String(error)
        this.hasLoadFailed = error instanceof StateLoadError
        this.replica.close(new Error(this.failure))
      },
      lost: ({ kind }) => this.#checker.lossReported(this, kind),
      differed: ({ nodeId }) => this.#checker.violated(`the log of ${this.name} differs from that on node ${nodeId}`),
      droppedBatch: () => this.#checker.sights.add('last batch dropped'),
    }
  }

  // ---- client calls ----

  /** Submits a write. `done` receives whether it was acknowledged. */
  write(words: string, done: (isAcknowledged: boolean) => void = () => {}): void {
    const acknowledged = (write: StateNode) => {
      if (write.event !== words) this.#checker.violated(`${this.name} has the result of another write for '${words}'`)
      this.#checker.acknowledged(write, !this.#commitsInMemory && this.isDurable)
      done(true)
    }
    this.replica.submit(encoder.encode(words), acknowledged, () => done(false))
  }

  openHandle(): void {
    const ignore = () => {}
    this.replica.submit(encoder.encode(BOOKKEEPING), ignore, ignore)
  }

  read(): void {
    const { mark } = this.#checker
    this.replica.sync(
      () => this.#checker.read(this, mark),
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
      this.#checker.sights.add('flushed')
      this.#checker.stored(this.#flushing!.state)
    }
    this.#flushing = undefined
  }

  get isReady(): boolean {
    return this.replica.status.isReady
  }

  get isDurable(): boolean {
    return this.replica.status.isDurable
  }

  // Takes the next group event from the inbox and passes it to the replica, as the real driver does.

  handleEvent(): void {
    const event = this.inbox.shift()
    if (event === undefined) return
    const { replica } = this
    if (event.kind === 'members' || event.kind === 'ring') this.hosts.areKnown = false
    if (event.kind === 'uncertain' || event.kind === 'ring') this.steps?.hit('ring change')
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

  /** No pause of a handover is longer than a turn, so the caller takes one step in each. */
  *handOver(startProbe: HandoverOptions['startProbe']): HandoverSteps {
    const now = (): number => this.#turns * MS_PER_TURN
    return yield* handOver(this.replica, { now, timeoutMs: HAND_OVER_MS, absentMs: ABSENT_VOTER_MS, startProbe })
  }

  /** Advances the process's timers by one turn. */
  runTimers(): void {
    const { replica } = this
    const now = ++this.#turns
    this.steps?.turn()
    this.#watchFlush()
    if (this.#reportTimer?.dueAt === now) this.#reportTimer.timedOut()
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
