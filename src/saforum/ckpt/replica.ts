// This process's replica of the checkpoints, and the checkpoints that it has open. In: commands, reads. Out: results.
// It runs the expiry timers of sections and checkpoints. If the cluster has dropped this process, for example in a
// partition, it registers its open checkpoints again. Must not know: handles and error codes, except that of a missing
// quorum.

import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { markedCommand } from '../../coordination/fencing/holder-marks.js'
import type { RoleSource } from '../../coordination/fencing/process-roles.js'
import { type LateWrite, RoleCalls } from '../../coordination/fencing/role-calls.js'
import { ServiceReplica } from '../../coordination/service/service-replica.js'
import { FIRST_CONNECTION } from '../../coordination/state-machine/envelope.js'
import { clock } from '../../coordination/time/clock.js'
import { SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import type { SaClient } from '../common/client.js'
import { reportExit, submitAs } from '../common/client-replica.js'
import { RetentionWatch } from '../common/retention-watch.js'
import { SaError } from '../common/session.js'
import type { GuardedChange } from '../fencing/guard.js'
import type { CheckpointDeadline } from './content.js'
import { type CheckpointAttributes, type CheckpointCommand, encodeCheckpointCommand } from './layout.js'
import { type CheckpointAnswer, CheckpointTable } from './state.js'

const CHECKPOINT_STATE = new FeatureKey<CheckpointState>()

const SERVICE = 'sa checkpoints'
/**
 * The process that set a deadline submits its expiry. Other processes wait this much longer, then do so in its place.
 */
const OWNER_FIRST_MS = 250
/** How long calls wait during a membership change before they fail with TRY_AGAIN. */
const INTERRUPTION_MS = 500
/** The retry delay for a `keep` command that failed in a membership change. */
const KEEP_AGAIN_MS = 100
const NO_CHANGE = encodeCheckpointCommand({ kind: 'expire', deadlines: [] })

/** A command without its `clock` field, which is added on submission. */
type Untimed<Command> = Command extends unknown ? Omit<Command, 'clock'> : never
export type CheckpointRequest = Untimed<CheckpointCommand>
export type OpenRequest = Extract<CheckpointRequest, { readonly kind: 'open' }>

/** The caller must close `opening`, even if the open is refused or fails. */
export interface StartedOpening {
  readonly opening: number
  readonly answer: Promise<CheckpointAnswer>
}

export class CheckpointState {
  readonly replica: ServiceReplica<CheckpointTable, CheckpointAnswer>
  readonly #overdue: RetentionWatch<CheckpointDeadline>
  /**
   * The openings of this process (undefined) and of each client that it serves. Maps each opening's number to its
   * checkpoint's number, which is 0 while the open is in flight.
   */
  readonly #openings = new Map<SaClient | undefined, Map<number, number>>()
  #lastOpening = 0
  /** `interrupted`: the replica was active, but other nodes may now commit without this one. */
  #phase: 'idle' | 'active' | 'interrupted' = 'idle'
  readonly #waiting = new Set<() => void>()
  readonly #roleCalls = new WeakMap<RoleSource, RoleCalls>()

  constructor(cluster: ClusterHandle) {
    const output = {
      began: (deadline: CheckpointDeadline) =>
        this.#overdue.add(deadline, deadline.number, this.#isOwnOrServed(deadline) ? 0 : OWNER_FIRST_MS),
      ended: (deadline: CheckpointDeadline) => this.#overdue.delete(deadline),
    }
    this.replica = new ServiceReplica(cluster, SERVICE, () => new CheckpointTable(output, this.#overdue.background), {
      replaced: () => {},
      activeChanged: isActive => {
        this.#turn(isActive ? 'active' : 'interrupted')
        if (isActive) for (const client of this.#openings.keys()) this.#keep(client)
      },
      closed: () => {
        this.#overdue.clear()
        this.#turn('idle')
      },
    })
    this.#overdue = new RetentionWatch(this.replica, deadlines =>
      this.#commandOf({ kind: 'expire', deadlines: deadlines.map(({ number }) => number) }),
    )
  }

  /** Resolves when the change is committed. Rejects with TRY_AGAIN if this node is partitioned. */
  async change(request: CheckpointRequest, client?: SaClient): Promise<CheckpointAnswer> {
    return this.#commit(this.#commandOf(request), client, nameIn(request))
  }

  /**
   * Prepares a change for the guard of a process. `write` adds the mark of its roles. The caller may reuse its buffers
   * afterwards.
   */
  guarded(
    request: CheckpointRequest,
    losses: number,
    write: LateWrite,
    client?: SaClient,
  ): GuardedChange<CheckpointAnswer> {
    const command = this.#commandOf(request)
    const owner = request.kind === 'activate' || request.kind === 'open' ? client : undefined
    return {
      losses,
      readEpoch: () => this.readEpoch(),
      send: async epoch => {
        const bytes = epoch === undefined ? command : encodeCheckpointCommand({ kind: 'guarded', epoch, command })
        const answer = await write(mark =>
          this.#commit(mark === undefined ? bytes : markedCommand([mark], bytes), owner, nameIn(request)),
        )
        return answer.isRevoked ? undefined : answer
      },
    }
  }

  /** The calls of the process with these roles. They follow its guard, so that a release of a lock waits for them. */
  roleCallsOf(roles: RoleSource): RoleCalls {
    const calls =
      this.#roleCalls.get(roles) ??
      new RoleCalls(roles, {
        open: () => this.known(),
        commit: wrap => this.#commit(wrap(NO_CHANGE), undefined),
      })
    this.#roleCalls.set(roles, calls)
    return calls
  }

  async readEpoch(): Promise<number> {
    await this.#resumed()
    const table = await this.known()
    if (table.epoch === 0) await this.change({ kind: 'revoke' })
    if (table.epoch === 0) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
    return table.epoch
  }

  /** Resolves when the state machine refuses all guarded changes whose epoch was read before this call. */
  async endEpoch(): Promise<void> {
    if ((await this.replica.sync(true)).epoch > 0) await this.replica.submit(this.#commandOf({ kind: 'revoke' }))
  }

  get isInterrupted(): boolean {
    return this.#phase === 'interrupted'
  }

  /** `name`: the checkpoint that the command looks up, if any. */
  async #commit(command: Uint8Array, client: SaClient | undefined, name?: string): Promise<CheckpointAnswer> {
    await this.#resumed()
    await this.#overdue.catchUp()
    if (name !== undefined) this.#expireIfOverdue(name, client)
    return this.#submit(command, client)
  }

  /** The expiry timer may fire late. Commands keep their order, so the next one no longer finds the checkpoint. */
  #expireIfOverdue(name: string, client: SaClient | undefined): void {
    const retention = this.replica.isActive ? this.replica.machine.retentionOf(name) : undefined
    if (retention === undefined || !this.#overdue.hasExpired(retention.deadline, retention.durationMs)) return
    // The expiry timer retries the command.
    this.#submit(this.#commandOf({ kind: 'expire', deadlines: [retention.deadline.number] }), client).catch(() => {})
  }

  /** An active replica passes between the processes that have the checkpoint open, so each client is an owner. */
  #submit(command: Uint8Array, client: SaClient | undefined): Promise<CheckpointAnswer> {
    return client === undefined ? this.replica.submit(command) : submitAs(client, this.replica, command)
  }

  #isOwnOrServed(deadline: CheckpointDeadline): boolean {
    const { nodeId, pid } = deadline.owner
    const isServed = this.replica.clients.replica !== undefined && pid >= FIRST_CONNECTION
    return isServed ? nodeId === this.replica.self.nodeId : this.replica.isOwn(deadline)
  }

  #openingsOf(client: SaClient | undefined): Map<number, number> {
    const openings = this.#openings.get(client) ?? new Map<number, number>()
    if (this.#openings.has(client) || client?.exited.aborted) return openings
    this.#openings.set(client, openings)
    client?.exited.addEventListener('abort', () => {
      this.#openings.delete(client)
      reportExit(client, this.replica)
    })
    return openings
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

  /** Starts opening a checkpoint by its name, or again by its number. */
  open(
    target: string | number,
    attributes: CheckpointAttributes | undefined,
    client?: SaClient,
    submit = (request: OpenRequest): Promise<CheckpointAnswer> => this.change(request, client),
  ): StartedOpening {
    const number = ++this.#lastOpening
    const finding =
      typeof target === 'string' ? submit({ kind: 'open', number, name: target, attributes }) : this.#find(target)
    return { opening: number, answer: this.#open(number, finding, client) }
  }

  async #find(checkpoint: number): Promise<CheckpointAnswer> {
    return (await this.table(false)).find(checkpoint) === undefined ? { refusal: 'gone' } : { checkpoint }
  }

  async #open(number: number, finding: Promise<CheckpointAnswer>, client?: SaClient): Promise<CheckpointAnswer> {
    const openings = this.#openingsOf(client).set(number, 0)
    const answer = await finding
    if (answer.checkpoint === undefined) {
      openings.delete(number)
      return answer
    }
    const isWanted = openings.has(number)
    if (isWanted) openings.set(number, answer.checkpoint)
    const { nodeId, pid } = this.replica.self
    // They differ after an open by number, or if the client closed the checkpoint or was dropped in the meantime.
    if (this.replica.machine.isOpen({ nodeId, pid: client?.connection ?? pid }, number) !== isWanted) this.#keep(client)
    return answer
  }

  /**
   * Resolves when the close is committed, or at once on a partitioned node, whose openings the cluster closes anyway.
   */
  async close(openings: readonly number[], client?: SaClient): Promise<void> {
    const numbers = openings.filter(number => this.#openings.get(client)?.delete(number))
    if (numbers.length === 0 || this.#phase !== 'active') return
    try {
      await this.#submit(this.#commandOf({ kind: 'close', numbers }), client)
    } catch {
      this.#keep(client)
    }
  }

  /**
   * Submits the list of open checkpoints if the replica is active. Commands keep their order, so the list is accurate.
   */
  async #keep(client: SaClient | undefined): Promise<void> {
    const own = this.#openings.get(client)
    if (this.#phase !== 'active' || own === undefined) return
    const openings = Array.from(own, ([number, checkpoint]) => ({ number, checkpoint }))
    try {
      await this.#submit(this.#commandOf({ kind: 'keep', openings }), client)
    } catch {
      this.replica.timers.after(KEEP_AGAIN_MS, () => this.#keep(client)).unref()
    }
  }

  #commandOf(request: CheckpointRequest): Uint8Array {
    return encodeCheckpointCommand({ ...request, clock: clock(this.replica.timers) } as CheckpointCommand)
  }

  #turn(phase: 'idle' | 'active' | 'interrupted'): void {
    this.#phase = phase
    if (phase !== 'interrupted') for (const resume of this.#waiting) resume()
  }

  async #resumed(): Promise<void> {
    if (this.#phase !== 'interrupted') return
    await new Promise<void>(resolve => {
      const resume = () => {
        this.#waiting.delete(resume)
        resolve()
      }
      this.#waiting.add(resume)
      // A test cluster skips a pause, so the call fails there even if the test does not advance the clock.
      this.replica.timers.pause(INTERRUPTION_MS).then(resume)
    })
    // Nothing was sent, so the call is safe to retry.
    if (this.#phase === 'interrupted') throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }
}

function nameIn(request: CheckpointRequest): string | undefined {
  return 'name' in request ? request.name : undefined
}

/** Returns the process's single CheckpointState for this cluster. */
export function ckptStateOf(cluster: ClusterHandle): CheckpointState {
  return cluster.context.feature(CHECKPOINT_STATE, () => new CheckpointState(cluster))
}
