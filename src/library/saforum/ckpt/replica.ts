// This process's replica of the checkpoints, and the checkpoints that it has open. In: commands, reads. Out: results.
// It runs the expiry timers of sections and checkpoints. If the cluster has dropped this process, for example in a
// partition, it registers its open checkpoints again. Must not know: handles and error codes, except that of a missing
// quorum.

import { clock } from '../../coordination/backend/clock.js'
import { ServiceReplica } from '../../coordination/backend/service-replica.js'
import type { Owner } from '../../coordination/state/tickets.js'
import type { ClusterHandle } from '../../core/handle.js'
import { includesMember } from '../../core/members.js'
import { SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import type { SaClient } from '../common/client.js'
import { reportExit, submitAs } from '../common/client-replica.js'
import { RetentionWatch } from '../common/retention-watch.js'
import { SaError } from '../common/session.js'
import { type CheckpointAttributes, type CheckpointCommand, encodeCheckpointCommand } from './layout.js'
import { type CheckpointAnswer, type CheckpointDeadline, CheckpointTable } from './state.js'

const SERVICE = 'sa checkpoints'
/**
 * The process that set a deadline submits its expiry. Other processes wait this much longer, then do so in its place.
 */
const OWNER_FIRST_MS = 250
/** How long calls wait during a membership change before they fail with TRY_AGAIN. */
const INTERRUPTION_MS = 500
/** The retry delay for a `keep` command that failed in a membership change. */
const KEEP_AGAIN_MS = 100

/** A command without its `clock` field, which is added on submission. */
type Untimed<Command> = Command extends unknown ? Omit<Command, 'clock'> : never
export type CheckpointRequest = Untimed<CheckpointCommand>

export class CheckpointState {
  readonly replica: ServiceReplica<CheckpointTable, CheckpointAnswer>
  readonly #overdue: RetentionWatch<CheckpointDeadline>
  /** Maps each opening's number to its checkpoint's number, which is 0 while the open is in flight. */
  readonly #openings = new Map<number, number>()
  readonly #activators = new WeakSet<SaClient>()
  #lastOpening = 0
  /** `interrupted`: the replica was active, but other nodes may now commit without this one. */
  #phase: 'idle' | 'active' | 'interrupted' = 'idle'
  readonly #waiting = new Set<() => void>()

  constructor(cluster: ClusterHandle) {
    const output = {
      began: (deadline: CheckpointDeadline) =>
        this.#overdue.add(deadline, deadline.number, this.replica.isOwn(deadline) ? 0 : OWNER_FIRST_MS),
      ended: (deadline: CheckpointDeadline) => this.#overdue.delete(deadline),
      restarted: (replicas: readonly Owner[]): void => {
        if (!includesMember(replicas, this.replica.self)) return
        // rule: checkpoints-count-downtime
        this.#overdue.countDowntime(deadline => this.replica.machine.sinceOf(deadline))
      },
    }
    this.replica = new ServiceReplica(cluster, SERVICE, () => new CheckpointTable(output), {
      replaced: () => {},
      activeChanged: isActive => {
        this.#turn(isActive ? 'active' : 'interrupted')
        if (isActive) this.#keep()
      },
      closed: () => {
        this.#overdue.clear()
        this.#turn('idle')
      },
    })
    this.#overdue = new RetentionWatch(this.replica, deadlines =>
      commandOf({ kind: 'expire', deadlines: deadlines.map(({ number }) => number) }),
    )
  }

  /** Resolves when the change is committed. Rejects with TRY_AGAIN if this node is partitioned. */
  async change(request: CheckpointRequest, client?: SaClient): Promise<CheckpointAnswer> {
    // Encode before the first await, because the caller may reuse its buffers.
    const command = commandOf(request)
    await this.#resumed()
    await this.#overdue.catchUp()
    if (request.kind === 'activate' && client !== undefined) return this.#activateAs(client, command)
    return this.replica.submit(command)
  }

  /** An active replica ends with the process that has set it, so the client owns this command instead of the server. */
  #activateAs(client: SaClient, command: Uint8Array): Promise<CheckpointAnswer> {
    // The client's checkpoints close first. Otherwise the server, which has opened them, would inherit the replica.
    const exited = (): unknown => setImmediate(() => reportExit(client, this.replica))
    if (!this.#activators.has(client)) client.exited.addEventListener('abort', exited)
    this.#activators.add(client)
    return submitAs(client, this.replica, command)
  }

  /** Returns the up-to-date table. With `isLocal`, a partitioned node returns its local one instead of failing. */
  async table(isLocal: boolean): Promise<CheckpointTable> {
    if (isLocal && this.#phase === 'interrupted') return this.known()
    await this.#resumed()
    await this.#overdue.catchUp()
    return this.replica.sync()
  }

  /** Returns the local table, which may be stale. */
  known(): Promise<CheckpointTable> {
    return this.replica.open()
  }

  /** Starts opening a checkpoint. The caller must close `opening`, even if the open is refused or fails. */
  open(
    name: string,
    attributes: CheckpointAttributes | undefined,
  ): { readonly opening: number; readonly answer: Promise<CheckpointAnswer> } {
    const opening = ++this.#lastOpening
    this.#openings.set(opening, 0)
    return { opening, answer: this.#open(opening, name, attributes) }
  }

  async #open(number: number, name: string, attributes: CheckpointAttributes | undefined): Promise<CheckpointAnswer> {
    const answer = await this.change({ kind: 'open', number, name, attributes })
    if (answer.checkpoint === undefined) {
      this.#openings.delete(number)
      return answer
    }
    const isWanted = this.#openings.has(number)
    if (isWanted) this.#openings.set(number, answer.checkpoint)
    // The client closed the checkpoint, or the cluster dropped this process, while the open was in flight.
    if (this.replica.machine.isOpen(this.replica.self, number) !== isWanted) this.#keep()
    return answer
  }

  /**
   * Resolves when the close is committed, or at once on a partitioned node, whose openings the cluster closes anyway.
   */
  async close(openings: readonly number[]): Promise<void> {
    const numbers = openings.filter(number => this.#openings.delete(number))
    if (numbers.length === 0 || this.#phase !== 'active') return
    try {
      await this.replica.submit(commandOf({ kind: 'close', numbers }))
    } catch {
      this.#keep()
    }
  }

  /**
   * Submits the list of open checkpoints if the replica is active. Commands keep their order, so the list is accurate.
   */
  async #keep(): Promise<void> {
    if (this.#phase !== 'active' || this.#lastOpening === 0) return
    const openings = Array.from(this.#openings, ([number, checkpoint]) => ({ number, checkpoint }))
    try {
      await this.replica.submit(commandOf({ kind: 'keep', openings }))
    } catch {
      setTimeout(() => this.#keep(), KEEP_AGAIN_MS).unref()
    }
  }

  #turn(phase: 'idle' | 'active' | 'interrupted'): void {
    this.#phase = phase
    if (phase !== 'interrupted') for (const resume of this.#waiting) resume()
  }

  async #resumed(): Promise<void> {
    if (this.#phase !== 'interrupted') return
    await new Promise<void>(resolve => {
      const resume = () => {
        clearTimeout(timer)
        this.#waiting.delete(resume)
        resolve()
      }
      const timer = setTimeout(resume, INTERRUPTION_MS)
      this.#waiting.add(resume)
    })
    // Nothing was sent, so the call is safe to retry.
    if (this.#phase === 'interrupted') throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }
}

function commandOf(request: CheckpointRequest): Uint8Array {
  return encodeCheckpointCommand({ ...request, clock: clock() } as CheckpointCommand)
}

/** Returns the process's single CheckpointState for this cluster. */
export function ckptStateOf(cluster: ClusterHandle): CheckpointState {
  return cluster.context.feature(SERVICE, () => new CheckpointState(cluster))
}
