// Replicated state machines on the fake ring, driven step by step: no promises, no clocks. The state is the list of the
// commands applied, so that every difference in number or order shows.

import { CsError } from '../../../src/base/cs-errors.js'
import { type Member, type MemberChange, toMember, toMemberChange } from '../../../src/connection/core/events.js'
import type { CpgConnection, CpgListener, CpgMembershipChange } from '../../../src/engine/services/cpg/types.js'
import type { RingIdentity } from '../../../src/engine/totem/types.js'
import type { Discarded, LogMachine, ReplicationAlgorithm } from '../../../src/replication/machine/types.js'
import { MajorityReplica } from '../../../src/replication/majority/replica.js'
import { OptimisticReplica, type OptimisticReplicaOptions } from '../../../src/replication/optimistic/replica.js'
import type { FakeCpg, FakeNode } from '../library/fake-cpg.js'

const GROUP = new TextEncoder().encode('replicas')

export interface Outcome {
  readonly id: string
  state: 'pending' | 'applied' | 'rejected'
  error?: Error
}

class ListMachine implements LogMachine<number> {
  list: string[] = []
  apply(command: Uint8Array): number {
    return this.list.push(new TextDecoder().decode(command))
  }
  snapshot(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify(this.list))
  }
  restore(snapshot: Uint8Array): void {
    this.list = JSON.parse(new TextDecoder().decode(snapshot)) as string[]
  }
}

export interface SimReplicaOptions {
  readonly pid: number
  readonly incarnation: number
  readonly quorum: number
  readonly chunkBytes: number
  /** The configured nodes, for a replica that acknowledges commands only when they are committed. */
  readonly configured?: readonly number[]
  /** True if the node has a C daemon, which lacks safe delivery. */
  readonly isAgreed?: boolean
}

export class SimReplica implements CpgListener {
  readonly node: FakeNode
  readonly connection: CpgConnection
  readonly core: ReplicationAlgorithm<number>
  readonly machine = new ListMachine()
  readonly discarded: Discarded[] = []
  readonly outcomes: Outcome[] = []
  /** The nodes of the optimistic replicas that it has reported. */
  readonly optimistic: number[] = []
  readonly pid: number
  failure: unknown
  open = true
  #joined = false
  #isMember = false
  #unsent: Uint8Array | undefined

  constructor(node: FakeNode, options: SimReplicaOptions) {
    this.node = node
    this.pid = options.pid
    const core = {
      ...options,
      self: { nodeId: node.id, pid: options.pid },
      machine: this.machine,
      output: {
        wake: () => {},
        changed: () => {},
        discarded: (lost: Discarded) => this.discarded.push(lost),
        failed: (error: unknown) => {
          this.failure = error
        },
        optimistic: ({ nodeId }: Member) => this.optimistic.push(nodeId),
      },
    }
    this.connection = node.connect(this)
    this.core = this.#createCore(core, options)
  }

  #createCore(
    core: OptimisticReplicaOptions<number>,
    { configured, isAgreed }: SimReplicaOptions,
  ): ReplicationAlgorithm<number> {
    if (configured === undefined) return new OptimisticReplica(core)
    const majority = new MajorityReplica({ ...core, configured, quorum: 0 })
    if (isAgreed) majority.confirmByMessage()
    else this.connection.deliverSafely(true)
    return majority
  }

  get current(): boolean {
    return this.open && this.node.alive && (this.core.state === 'active' || this.core.state === 'readonly')
  }

  get list(): readonly string[] {
    return this.machine.list
  }

  submit(id: string): Outcome {
    const outcome: Outcome = { id, state: 'pending' }
    this.outcomes.push(outcome)
    this.core.submit(
      new TextEncoder().encode(id),
      () => {
        outcome.state = 'applied'
      },
      error => {
        outcome.state = 'rejected'
        outcome.error = error as Error
      },
    )
    return outcome
  }

  /** Sends what the core has to send, as far as the node takes it. */
  pump(): boolean {
    let sent = false
    if (!this.#joined && this.open && this.node.alive) {
      this.#joined = this.connection.join(GROUP, this.pid, 0) === CsError.OK
      sent = this.#joined
    }
    while (this.open && this.node.alive) {
      this.#unsent ??= this.core.take()
      if (this.#unsent === undefined) break
      if (this.connection.mcast(this.#unsent, 0, this.#unsent.length) !== CsError.OK) break
      this.#unsent = undefined
      sent = true
    }
    return sent
  }

  leave(): void {
    this.connection.leave(GROUP, this.pid)
  }

  /** The process dies. */
  kill(): void {
    this.open = false
    this.connection.close()
    this.core.close(new Error('killed'))
  }

  deliver(nodeId: number, pid: number, buf: Uint8Array, off: number, len: number): void {
    if (this.open) this.core.messageDelivered({ nodeId, pid }, buf.slice(off, off + len))
  }

  deliverPartial(): void {
    throw new Error('replicas here send short messages only')
  }

  membershipChanged(change: CpgMembershipChange): void {
    if (!this.open) return
    const left: MemberChange[] = change.left.map(toMemberChange)
    this.core.membershipChanged(change.members.map(toMember), left, change.joined.map(toMemberChange))
    if (!this.#isMember) {
      this.#isMember = true
      this.ringChanged(this.node.ring, this.node.ringMembers)
    }
    if (left.some(member => member.nodeId === this.node.id && member.pid === this.pid)) {
      this.open = false
      this.core.close(new Error('left'))
      this.connection.close()
    }
  }

  ringChanged(ring: RingIdentity, members: readonly number[]): void {
    if (this.open && this.#isMember) this.core.ringChanged?.(ring, members)
  }

  uncertain(nodes: readonly number[]): void {
    if (this.open) this.core.uncertain?.(nodes, false)
  }

  torn(): void {
    if (this.open) this.core.uncertain?.([], true)
  }
}

/** Runs the ring and the replicas until nothing happens any more. False when that does not come about. */
export function settle(cpg: FakeCpg, replicas: readonly SimReplica[], limit = 20_000): boolean {
  for (let i = 0; i < limit; i++) {
    let worked = false
    for (const replica of replicas) if (replica.pump()) worked = true
    for (const node of cpg.alive) if (cpg.number(node)) worked = true
    for (const node of cpg.alive) if (cpg.deliver(node)) worked = true
    if (!worked) return true
  }
  return false
}
