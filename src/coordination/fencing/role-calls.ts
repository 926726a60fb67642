// The reads and writes of one process in one service, while it is active for some work
// (docs/internals/replication/locks.md, "Writes under a role"). Its first call claims its roles, which revokes the mark
// of its predecessor. In: calls. Out: the same in their order, the writes with the mark of the roles at their start.

import { randomUUID } from 'node:crypto'
import { conditionOf } from '../../connection/core/errors.js'
import { roleCommand } from './holder-marks.js'
import { failureOfMark, MarkedCalls, type MarkSource } from './marked-calls.js'
import { markDigestOf, type RoleSource, type Tenure } from './process-roles.js'
import { roleLostError } from './role-marks.js'

export interface RoleService {
  open(): Promise<unknown>
  /** `wrap` takes a command of the service that changes nothing. */
  commit(wrap: (command: Uint8Array) => Uint8Array): Promise<unknown>
}

type Mark = string | undefined
export type LateWrite = <Result>(send: (mark: Mark) => Promise<Result>) => Promise<Result>

const UNMARKED: MarkSource<Mark> = { place: async () => undefined }

class TenureMark implements MarkSource<Mark> {
  readonly tenure: Tenure
  isClaimed = false
  readonly #service: RoleService

  constructor(tenure: Tenure, service: RoleService) {
    this.tenure = tenure
    this.#service = service
  }

  async place(): Promise<Mark> {
    try {
      await this.#service.open()
      // A mark ends only with a successor or with a loss of data, and the numbers cannot tell which.
      let isClaimed = !this.isClaimed && (await this.#claim(''))
      while (!isClaimed) isClaimed = await this.#claimAfterChallenge()
    } catch (error) {
      throw failureOfMark(error as Error)
    }
    this.isClaimed = true
    return this.tenure.mark
  }

  async #claimAfterChallenge(): Promise<boolean> {
    const id = markDigestOf(randomUUID())
    await this.#commit('challenge', id)
    // rule: manager-confirms-conflicting-role
    if (!(await this.tenure.confirm())) throw roleLostError()
    return this.#claim(id)
  }

  async #claim(challenge: string): Promise<boolean> {
    try {
      await this.#commit('claim', challenge)
      return true
    } catch (error) {
      if (conditionOf(error) === 'role_lost') return false
      throw error
    }
  }

  #commit(kind: 'claim' | 'challenge', challenge: string): Promise<unknown> {
    const { mark, roles } = this.tenure
    return this.#service.commit(command => roleCommand(kind, { mark, roles, challenge }, command))
  }
}

export class RoleCalls {
  readonly #roles: RoleSource
  readonly #service: RoleService
  /** Only a loss of data makes an active process repeat a write, so its reads need not wait for its writes. */
  readonly #calls = new MarkedCalls<Mark>('role_lost', { readsWait: false })
  #latest: TenureMark | undefined

  constructor(roles: RoleSource, service: RoleService) {
    this.#roles = roles
    this.#service = service
  }

  /** True if a call needs no mark, and cannot overtake one that has. */
  #isPlain(source: MarkSource<Mark>): boolean {
    return source === UNMARKED && this.#calls.isIdle
  }

  /** True if a call would be sent at once. */
  get isReady(): boolean {
    const source = this.#source
    return this.#isPlain(source) || this.#calls.isReadyFor(source)
  }

  /** The mark of a write that is sent while `isReady` holds. */
  get mark(): Mark {
    const source = this.#source
    return source instanceof TenureMark && source.isClaimed ? source.tenure.mark : undefined
  }

  get #source(): MarkSource<Mark> {
    const { tenure } = this.#roles
    // rule: active-marks-its-writes
    if (tenure === undefined) return UNMARKED
    if (this.#latest?.tenure !== tenure) this.#latest = new TenureMark(tenure, this.#service)
    return this.#latest
  }

  read<Value>(send: () => Promise<Value>, signal?: AbortSignal): Promise<Value> {
    // rule: first-read-claims-roles
    return this.isReady ? send() : this.#calls.add(this.#source, false, signal, send)
  }

  /** Starts a call that needs no claim, such as a close, after those that wait for one. */
  afterWaiting(send: () => Promise<void>): Promise<void> {
    return this.#calls.hasWaiting
      ? this.#calls.add(this.#source, false, undefined, async () => {}).then(send, send)
      : send()
  }

  write<Result>(send: (mark: Mark) => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    return this.#roles.track(this.#write(this.#source, send, signal))
  }

  /** For a write that first waits in another queue. `enqueue` gets a function that sends it with the present roles. */
  writeLater<Result>(enqueue: (write: LateWrite) => Promise<Result>): Promise<Result> {
    const source = this.#source
    return this.#roles.track(enqueue(send => this.#write(source, send, undefined)))
  }

  #write<Result>(
    source: MarkSource<Mark>,
    send: (mark: Mark) => Promise<Result>,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    return this.#isPlain(source) ? send(undefined) : this.#calls.add(source, true, signal, send)
  }
}
