// One connection's hold on a session of one service (spec: sessions). In: the calls of handlers.ts, and writes. Out:
// session commands, and the session's tickets. When the connection closes, the session and all that it holds remain.

import { randomInt } from 'node:crypto'
import { CsError } from '../../base/cs-errors.js'
import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import type { CallSession, RunningCall } from '../../connection/call-protocol/session.js'
import {
  ClosedError,
  ClusterError,
  ConnectionLostError,
  quorumFailureOf,
  WaitTimeoutError,
  WriteSkippedError,
  withCondition,
  withFate,
} from '../../connection/core/errors.js'
import { TicketFeed } from '../claims/ticket-feed.js'
import type { Owner } from '../claims/tickets.js'
import { GrantsPausedError, isOutOfTokens } from '../fencing/grant-gate.js'
import { grantPauseMs, grantsResumed } from '../fencing/grant-keeper.js'
import { isNonBlockingRequest } from '../locks/state.js'
import type { AnyServiceReplica } from '../service/service-replica.js'
import type { CommandSink } from '../service/store-access.js'
import type { SessionCommand, SessionConnection } from './commands.js'
import { sendPositions } from './positions.js'
import { isInterruption, type SessionEvent } from './protocol.js'
import { type SessionMember, SessionService } from './session-service.js'
import { checkCredential } from './state.js'

const ID_LIMIT = 2 ** 48
const DISCONNECT_RETRY_MS = 500

const served = new WeakMap<CallSession, Map<AnyServiceReplica, ServedSession>>()

/** Undefined unless the connection has opened or resumed a session of that service. */
export function sessionSinkOf<Result>(call: RunningCall, replica: AnyServiceReplica): CommandSink<Result> | undefined {
  return served.get(call.session)?.get(replica)?.sink(call)
}

export class ServedSession implements SessionMember {
  readonly replica: AnyServiceReplica
  readonly client: CallSession
  readonly #name: string
  #service: SessionService | undefined
  #connection: SessionConnection | undefined
  #tickets: TicketFeed | undefined
  /** Set after a write whose fate only a `resume` can tell. Later writes must not overtake it. */
  #interruption: Error | undefined
  #pendingWrites = 0
  #isOpening = false
  #isClosed = false

  static of(client: CallSession, name: string, replica: AnyServiceReplica): ServedSession {
    return client.state(`session of ${name}`, () => new ServedSession(client, name, replica))
  }

  private constructor(client: CallSession, name: string, replica: AnyServiceReplica) {
    this.client = client
    this.#name = name
    this.replica = replica
    served.set(client, (served.get(client) ?? new Map()).set(replica, this))
  }

  /** Resolves with the id of a new session. */
  async open(leaseMs: number, label: string): Promise<number> {
    if (this.#isOpening || this.#hasSession) {
      const message = `this connection already has a session of the service '${this.#name}'`
      throw withFate(new ClusterError(CsError.EXIST, message), 'no')
    }
    this.#isOpening = true
    try {
      return await this.#open(leaseMs, label)
    } finally {
      this.#isOpening = false
    }
  }

  get #hasSession(): boolean {
    if (this.#connection === undefined) return false
    const { driver, sessions } = this.#service!.backend
    const { id } = this.#connection
    return !driver.isClosed && sessions.of(this.#tickets!.owner)?.id === id && !sessions.isRevoked(id)
  }

  async #open(leaseMs: number, label: string): Promise<number> {
    const { credential, sessions: terms } = this.client
    const joined = await this.#join()
    const { backend } = joined
    await joined.passShortPause()
    if (backend.gate !== undefined) await terms!.recordUse(backend.driver.algorithm.voters)
    const id = randomInt(1, ID_LIMIT)
    const identity = { credentialId: credential?.id ?? '', credentialName: credential?.name ?? '', label }
    const service = await this.#connect({ kind: 'open', id, ...identity, leaseMs, maxLeaseMs: terms!.maxLeaseMs }, 0)
    if (service.backend.gate !== undefined) await service.storeMaxLease()
    return id
  }

  async resume(id: number, epoch: number): Promise<void> {
    await this.#connect({ kind: 'resume', id, epoch, credentialId: this.client.credential?.id ?? '' }, epoch)
  }

  renew(acknowledged: number, mayWait: boolean): Promise<void> {
    const { id, epoch } = this.#connection!
    return this.#service!.heartbeat({ id, epoch, acknowledged }, mayWait)
  }

  /** Renews a session that stays on another connection. */
  async keepAlive(id: number, epoch: number): Promise<void> {
    const service = await this.#join()
    const { sessions } = service.backend
    if (sessions.ownerOf(id) === undefined) await service.backend.sync(true)
    const owner = sessions.ownerOf(id)
    if (owner === undefined) throw sessions.refusalOf({ id, epoch })
    checkCredential(sessions.of(owner)!, this.client.credential?.id ?? '')
    await service.heartbeat({ id, epoch, acknowledged: 0 }, false)
  }

  /** Resolves when this replica is up to date. It renews nothing. */
  async sync(mayWait: boolean): Promise<void> {
    await (this.#service ?? (await this.#join())).heartbeat(undefined, mayWait)
  }

  /** Ends the session, which releases all that it owns. */
  async end(): Promise<void> {
    await this.#service!.backend.submitForSessions({ kind: 'close', ...this.#connection! })
  }

  /** Throws CS_ERR_BAD_HANDLE unless this connection has opened or resumed a session. */
  opened(): this {
    if (this.#connection !== undefined) return this
    throw new ClusterError(CsError.BAD_HANDLE, `this connection has no session of the service '${this.#name}'`)
  }

  sink<Result>(call: RunningCall): CommandSink<Result> | undefined {
    if (this.#connection === undefined) return undefined
    return { service: this.replica, submit: command => this.#write(call, command) as Promise<Result> }
  }

  async #write({ sequence = 0, acknowledged = 0 }: RunningCall, command: Uint8Array): Promise<unknown> {
    if (this.#interruption !== undefined) throw this.#interruption
    const connection = this.#connection!
    const { backend } = this.#service!
    const write = { id: connection.id, epoch: connection.epoch, sequence, acknowledged }
    const window = backend.sessions.advisedWindow
    if (window !== undefined) this.#notify({ event: 'overloaded', service: this.#name, window })
    this.#pendingWrites++
    try {
      // Before the checks of the quota, which would report an applied write as refused.
      return backend.storedResult(write, command) ?? (await backend.writeInSession(write, command))
    } catch (cause) {
      if (cause instanceof GrantsPausedError) {
        const seconds = Math.ceil(grantPauseMs(cause.gate) / 1000)
        if (seconds > 0 && isNonBlockingRequest(command)) {
          const timeout = new WaitTimeoutError(`${ERROR_SENTENCES.grants_paused}, in at most ${seconds} s`)
          throw withFate(withCondition(timeout, 'grants_paused'), 'no')
        }
        await grantsResumed(cause, this.replica.timers)
        throw withCondition(new WriteSkippedError(ERROR_SENTENCES.grants_paused), 'grants_paused')
      }
      // All servers would refuse it alike.
      if (isOutOfTokens(cause))
        throw withFate(withCondition(new ClusterError(CsError.NO_RESOURCES, cause.message), 'out_of_tokens'), 'no')
      if (!isInterruption(cause) && !backend.driver.isClosed) throw cause
      const error = withFate(new ConnectionLostError(quorumFailureOf(cause) ?? (cause as Error).message), 'unknown')
      if (connection === this.#connection) this.#interruption = error
      throw error
    } finally {
      // A request that was in flight at the close may have been queued or granted since.
      if (--this.#pendingWrites === 0 && this.#isClosed) this.#reportDisconnect()
    }
  }

  async #join(): Promise<SessionService> {
    const reason = this.replica.blockingReason
    if (reason !== undefined) this.blocked(reason)
    const service = await SessionService.of(this.replica)
    if (this.#isClosed) throw new ClosedError('the connection')
    this.#service ??= service
    this.#service.members.add(this)
    sendPositions(this.client, this.#name, this.replica)
    return this.#service
  }

  async #connect(command: SessionCommand<'open' | 'resume'>, epoch: number): Promise<SessionService> {
    const { replica } = this
    const service = await this.#join()
    const turn = command.kind === 'resume' && service.resumeTurn()
    if (turn) await turn
    const owner = (await service.backend.submitForSessions(command)) as Owner
    const connection = { id: command.id, epoch }
    const isCurrent = (): boolean => {
      const session = service.backend.sessions.of(owner)
      return session?.id === connection.id && session.epoch === epoch && !service.backend.sessions.isRevoked(session.id)
    }
    if (!isCurrent()) throw service.backend.sessions.refusalOf(connection)
    this.#unfollow()
    this.#connection = connection
    this.#interruption = undefined
    this.#tickets = new TicketFeed(replica, owner, this.client.isWritable, changes => {
      // After a loss of the state, another session may have the same owner.
      if (isCurrent() && !service.backend.driver.isClosed)
        this.#notify({ event: 'tickets', service: this.#name, ...changes })
      else this.blocked('the session is closed or has moved')
    })
    replica.clients.sessions.set(owner.pid, this.#tickets.changed)
    // rule: resumed-job-keeps-attempt
    this.#tickets.inheritJobs()
    this.#tickets.reportAll()
    if (!this.#isClosed) return service
    this.close()
    throw new ClosedError('the connection')
  }

  replaced(): void {
    this.#tickets?.reportAll()
  }

  blocked(reason: string): void {
    this.#notify({ event: 'blocked', service: this.#name, reason })
  }

  lost(message: string): void {
    this.#notify({ event: 'stateLost', service: this.#name, message })
  }

  #notify(event: SessionEvent): void {
    this.client.notify(event)
  }

  #unfollow(): void {
    const tickets = this.#tickets
    const { sessions } = this.replica.clients
    // The session may have moved to another connection of this server.
    if (tickets !== undefined && sessions.get(tickets.owner.pid) === tickets.changed) sessions.delete(tickets.owner.pid)
  }

  close(): void {
    this.#isClosed = true
    this.#service?.members.delete(this)
    this.#unfollow()
    // rule: closed-connection-gets-no-job
    this.#reportDisconnect()
  }

  #reportDisconnect(): void {
    const unsent = this.#hasSession ? this.#tickets!.unsent() : []
    if (unsent.length === 0) return
    const command = { kind: 'disconnect', ...this.#connection!, unsent } as const
    const submit = (): void => {
      if (!this.#hasSession) return
      const retry = (): unknown => this.replica.timers.after(DISCONNECT_RETRY_MS, submit).unref()
      this.#service!.backend.submitForSessions(command).catch(retry)
    }
    submit()
  }
}
