// Simulated replicas that acknowledge a command once it is applied. They run the library's optimistic core over agreed
// delivery, and report their state and their clients' results to the replica checker.

import { NoQuorumError } from '../../connection/core/errors.js'
import { type MemberChange, toMember, toMemberChange } from '../../connection/core/events.js'
import type { CpgConnection, CpgListener, CpgMembershipChange } from '../../engine/services/cpg/types.js'
import { OptimisticReplica } from '../../replication/optimistic/replica.js'
import { Copy } from '../checker/replicas.js'
import type { SimHost } from '../host.js'
import type { ReplicaPlan } from '../scenario.js'
import { type Applied, AuditedMachine } from './machines.js'
import { ReplicaSender } from './replica-sender.js'
import { MAX_PENDING, type ReplicaKind, type SimReplica } from './replicas.js'
import type { WorkloadContext } from './types.js'

class AgreedReplica implements CpgListener, SimReplica {
  readonly host: SimHost
  readonly pid: number
  readonly copy: Copy
  readonly machine: AuditedMachine
  readonly core: OptimisticReplica<Applied>
  readonly connection: CpgConnection
  readonly sender: ReplicaSender
  readonly #context: WorkloadContext
  readonly #quorum: number
  /** True while the replica's node runs and it is a group member. */
  open = true
  submitted = 0
  /** True if the current message completed a state transfer, so that queued commands are being applied late. */
  #restored = false
  /** The process ids of the members after the last change. */
  #group: readonly number[] = []

  constructor(context: WorkloadContext, plan: ReplicaPlan, quorum: number, host: SimHost, pid: number) {
    this.#context = context
    this.#quorum = quorum
    this.host = host
    this.pid = pid
    this.copy = new Copy(`${host.nodeId}:${pid}`, context.processOf(host))
    this.machine = new AuditedMachine(plan.machine)
    this.core = new OptimisticReplica<Applied>({
      self: { nodeId: host.nodeId, pid },
      incarnation: pid,
      machine: {
        apply: bytes => this.#apply(bytes),
        snapshot: () => this.machine.snapshot(),
        restore: state => {
          this.#restored = true
          context.replicas.restored++
          this.machine.restore(state)
        },
      },
      quorum,
      chunkBytes: plan.chunkBytes,
      output: {
        wake: () => this.sender.wake(),
        changed: () => {
          if (this.current) context.replicas.answers.holds(pid, () => this.stateKey)
          else if (this.core.state === 'waiting') context.replicas.answers.lacks(pid)
          context.tell(host.now, host, () => `replica ${pid} is ${this.core.state}`)
        },
        discarded: ({ count }) => {
          context.replicas.discarded += count
          context.tell(host.now, host, () => `replica ${pid} gives up ${count} commands`)
        },
        failed: error => context.fail('R1', host, `replica ${pid} cannot continue: ${error}`),
      },
    })
    this.connection = host.node!.cpg!.connect(this)
    this.sender = new ReplicaSender(context, this)
  }

  /** Whether the replica holds the group's current state. */
  get current(): boolean {
    return this.core.state === 'active' || this.core.state === 'readonly'
  }

  /** A key that identifies the replica's state uniquely within the run. */
  get stateKey(): string {
    return `${this.core.point.count}:${this.machine.digest()}`
  }

  submit(): boolean {
    if (this.core.pending >= MAX_PENDING) return false
    const { prng, replicas } = this.#context
    const { name, command, bytes } = this.machine.propose(prng, this.pid, this.submitted++)
    const call = replicas.answers.called(name, command, this.pid, this.copy.process)
    this.core.submit(
      bytes,
      ({ result }) => replicas.answers.answered(call, result, this.stateKey),
      error => {
        if (error instanceof NoQuorumError) replicas.commandRefused(this.copy, name)
      },
    )
    return true
  }

  leave(): boolean {
    return this.sender.leave()
  }

  end(): void {
    this.open = false
    this.core.close(new Error('ended'))
    this.#context.replicas.answers.ended(this.pid, this.#group)
  }

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (!this.#live()) return
    this.#context.hash.add(pid ^ Math.imul(this.pid, 31))
    this.#context.hash.add(len)
    this.#restored = false
    this.core.messageDelivered({ nodeId, pid }, buf.slice(off, off + len))
    this.#context.replicas.messageDelivered(this.copy, this.current ? this.machine.digest() : undefined)
  }

  deliverPartial(): void {
    this.#context.fail('API', this.host, 'a partial message was delivered to a replica, none was sent')
  }

  membershipChanged(change: CpgMembershipChange): void {
    if (!this.#live()) return
    const left: MemberChange[] = change.left.map(toMemberChange)
    const joined: MemberChange[] = change.joined.map(toMemberChange)
    if ([...left, ...joined].some(({ reason }) => reason === 'nodedown' || reason === 'nodeup')) {
      this.#context.replicas.answers.mayLose()
    }
    this.#group = change.members.map(({ pid }) => pid)
    this.core.membershipChanged(change.members.map(toMember), left, joined)
    // The connection is closed later, not from within the service's callback.
    if (left.some(({ nodeId, pid }) => nodeId === this.host.nodeId && pid === this.pid)) this.end()
  }

  ringChanged(): void {}

  #live(): boolean {
    if (this.open && this.host.state !== 'down') return true
    this.#context.fail('B4', this.host, `replica ${this.pid} received an event after it exited`)
    return false
  }

  #apply(bytes: Uint8Array): Applied {
    const { count, hash } = this.core.point
    const before = `${count - 1}:${this.machine.digest()}`
    const applied = this.machine.apply(bytes)
    this.#context.replicas.answers.applied(applied.command, before, this.stateKey)
    const nodes = new Set(this.core.members.map(({ nodeId }) => nodeId)).size
    this.#context.replicas.commandApplied(this.copy, {
      command: applied.command,
      repeated: applied.repeated,
      missingNodes: this.#restored ? 0 : Math.max(0, this.#quorum - nodes),
      history: `${count}:${hash.join(':')}`,
      digest: this.machine.digestWith(applied),
    })
    return applied
  }
}

export class AgreedReplicas implements ReplicaKind<AgreedReplica> {
  readonly #context: WorkloadContext
  readonly #plan: ReplicaPlan
  readonly #quorum: number

  constructor(context: WorkloadContext, plan: ReplicaPlan) {
    this.#context = context
    this.#plan = plan
    this.#quorum = plan.majority ? Math.floor(context.hosts.length / 2) + 1 : 0
  }

  begin(host: SimHost, pid: number): AgreedReplica {
    return new AgreedReplica(this.#context, this.#plan, this.#quorum, host, pid)
  }

  nodeEnded(): void {
    this.#context.replicas.answers.mayLose()
  }

  isDrained(living: readonly AgreedReplica[]): boolean {
    const enough = living.length >= this.#quorum
    return living.every(
      ({ core }) => core.pending === 0 && (enough ? core.state === 'active' : /^(waiting|readonly)$/.test(core.state)),
    )
  }

  finish(living: readonly AgreedReplica[]): void {
    const copies = living.map(({ copy, core, machine, current }) => {
      return { copy, current, digest: machine.digest(), members: core.members.length }
    })
    this.#context.replicas.finish(copies)
    this.#context.replicas.answers.finish(living.find(({ current }) => current)?.stateKey)
  }
}
