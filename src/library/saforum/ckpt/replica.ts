// The checkpoints that programs share, and which of them this program has open. In: commands, reads. Out: answers. Its
// node measures when sections and checkpoints expire. If others took the program for gone, for example because its node
// was cut off, it says again what it has open. Must not know: handles and error codes, except that of a missing quorum.

import { clock } from '../../coordination/backend/clock.js'
import { ServiceReplica } from '../../coordination/backend/service-replica.js'
import type { Owner } from '../../coordination/state/tickets.js'
import type { ClusterHandle } from '../../core/handle.js'
import { includesMember } from '../../core/members.js'
import { SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { RetentionWatch } from '../common/retention-watch.js'
import { SaError } from '../common/session.js'
import { type CheckpointAttributes, type CheckpointCommand, encodeCheckpointCommand } from './layout.js'
import { type CheckpointAnswer, type CheckpointDeadline, CheckpointTable } from './state.js'

const SERVICE = 'sa checkpoints'
/** The node that has said when something ends measures its time. This is for one that is away. */
const OWNER_FIRST_MS = 250
/** How long calls wait while nodes come and go, before the program is told to try again. */
const INTERRUPTION_MS = 500
/** After a membership change has taken the answer. */
const KEEP_AGAIN_MS = 100

/** Without the time of day, which is added. */
type Untimed<Command> = Command extends unknown ? Omit<Command, 'clock'> : never
export type CheckpointRequest = Untimed<CheckpointCommand>

export class CheckpointState {
  readonly replica: ServiceReplica<CheckpointTable, CheckpointAnswer>
  readonly #overdue: RetentionWatch<CheckpointDeadline>
  /** Numbers of checkpoints by those of openings; 0 while the answer is on its way. */
  readonly #openings = new Map<number, number>()
  #lastOpening = 0
  /** `interrupted`: it was active, and others may decide without this node. */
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

  /** Resolves when the change is committed. Rejects with TRY_AGAIN if this node is cut off. */
  async change(request: CheckpointRequest): Promise<CheckpointAnswer> {
    // Before anything else: the program may use its buffers again.
    const command = commandOf(request)
    await this.#resumed()
    await this.#overdue.catchUp()
    return this.replica.submit(command)
  }

  /** `isLocal`: as far as this node knows, also when it is cut off. */
  async table(isLocal: boolean): Promise<CheckpointTable> {
    if (isLocal && this.#phase === 'interrupted') return this.known()
    await this.#resumed()
    await this.#overdue.catchUp()
    return this.replica.sync()
  }

  /** As far as this node knows. */
  known(): Promise<CheckpointTable> {
    return this.replica.open()
  }

  /** `opening` is to be closed, also if the answer is a refusal or an error. */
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
    // The program has closed it, or was taken for gone, before it had the answer.
    if (this.replica.machine.isOpen(this.replica.self, number) !== isWanted) this.#keep()
    return answer
  }

  /** Resolves when others know, or when this node cannot tell them: they take the program for gone, then. */
  async close(openings: readonly number[]): Promise<void> {
    const numbers = openings.filter(number => this.#openings.delete(number))
    if (numbers.length === 0 || this.#phase !== 'active') return
    try {
      await this.replica.submit(commandOf({ kind: 'close', numbers }))
    } catch {
      this.#keep()
    }
  }

  /** Tells the others what is open here, if they can hear it. Commands keep their order, so the list is right. */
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
    // Nothing was sent, so nothing has changed.
    if (this.#phase === 'interrupted') throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }
}

function commandOf(request: CheckpointRequest): Uint8Array {
  return encodeCheckpointCommand({ ...request, clock: clock() } as CheckpointCommand)
}

/** A program has one for each cluster. */
export function ckptStateOf(cluster: ClusterHandle): CheckpointState {
  return cluster.context.feature(SERVICE, () => new CheckpointState(cluster))
}
