// This process's pending requests to the message service (spec: ais 6.5). In: requests, and notifications of state and
// quorum changes. Out: one result each. The replicated state is the authority: it keeps each result until this process
// acknowledges it, and requests are looked up again after every interruption.

import { ClusterError, CommandOutdatedError, ResultUnknownError } from '../../connection/core/errors.js'
import { startTimer } from '../../connection/core/validation/wait-options.js'
import { processOf } from '../../coordination/claims/tickets.js'
import { clock } from '../../coordination/time/clock.js'
import { SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { SaError } from '../common/session.js'
import { encodeMsgCommand, type MsgAnswer, type MsgBody, type MsgOutcome, msgAnswer } from './commands.js'
import type { MsgRequest } from './requests.js'

/** How long a call waits for a majority. This is longer than a leader election takes. */
const TIMEOUT_MS = 1000
/** The delay before a received message is acknowledged, unless another command carries the acknowledgement first. */
const TAKEN_MS = 100
const RETRY_MS = 100
/**
 * The results of calls whose session is finalized. A `get` has the same as when only its queue is closed. A message may
 * have been delivered, which any error but a timeout would deny.
 */
const FINALIZED: Partial<Record<MsgBody['kind'], MsgOutcome>> = {
  get: 'interrupted',
  send: 'expired',
  reply: 'expired',
}

export interface MsgShared {
  submit(command: Uint8Array): Promise<MsgAnswer>
  /** Resolves after deleting the queues whose retention time elapsed before this process received the state. */
  catchUp(): Promise<void>
  /** Resolves when this node has applied every command that was acknowledged before. */
  sync(): Promise<unknown>
  /** This process's epoch in the local replica, or 0 if it has none. */
  epoch(): number
  find(number: number): MsgRequest | undefined
}

export interface MsgAskOptions {
  /** After this time, the result is 'expired'. */
  readonly waitMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  /** A message in the result stays unacknowledged until `confirm`, because it has yet to reach another process. */
  readonly needsReceipt?: boolean
}

interface Call {
  readonly needsReceipt: boolean
  readonly number: number
  readonly connection: number
  readonly body: MsgBody
  readonly resolve: (answer: MsgAnswer) => void
  readonly reject: (error: unknown) => void
  /** `asking`: the request may not have reached the replicated state yet. */
  state: 'asking' | 'waiting' | 'over'
  /** True after the timeout, while an `expire` command checks whether the request already had a result. */
  isExpiring: boolean
  timer: NodeJS.Timeout | undefined
}

export class MsgCalls {
  readonly #shared: MsgShared
  readonly #calls = new Map<number, Call>()
  /**
   * The requests whose results were handed to the client, but not yet acknowledged to the state. The value is the
   * connection if the result has a message, and otherwise 0.
   */
  readonly #taken = new Map<number, number>()
  /** The abandoned requests and connections that may still be in the replicated state. */
  readonly #requests = new Set<number>()
  readonly #connections = new Set<number>()
  #flushing: NodeJS.Timeout | undefined
  #isActive = false
  #wasActive = false
  #awaitingActive: (() => void)[] = []
  #last = 0

  constructor(shared: MsgShared) {
    this.#shared = shared
  }

  /** True while this node can commit requests. */
  get isActive(): boolean {
    return this.#isActive
  }

  /** Submits a request. Rejects with an error code if it cannot be committed. */
  ask(
    connection: number,
    body: MsgBody,
    { waitMs, signal, needsReceipt = false }: MsgAskOptions = {},
  ): Promise<{ readonly number: number } & MsgAnswer> {
    const number = ++this.#last
    return new Promise((resolve, reject) => {
      const call: Call = {
        number,
        connection,
        body,
        needsReceipt,
        resolve: answer => resolve({ ...answer, number }),
        reject,
        state: 'asking',
        isExpiring: false,
        timer: startTimer(waitMs, () => this.#expire(call)),
      }
      this.#calls.set(number, call)
      signal?.addEventListener('abort', () => this.#giveUp(call, msgAnswer('interrupted')))
      this.#begin(call)
    })
  }

  /** Schedules the acknowledgement of the message that a request has obtained. */
  confirm(connection: number, number: number): void {
    this.#taken.set(number, connection)
    this.#flushing ??= setTimeout(() => this.#flush(), TAKEN_MS).unref()
  }

  /** Returns an unconfirmed message to the front of its queue. */
  requeue(number: number): Promise<void> {
    this.#requests.add(number)
    return this.#flush()
  }

  /**
   * Closes the queue that request `open` opened. Resolves when other clients can open it, or at once without a quorum.
   */
  closeQueue(open: number): Promise<void> {
    for (const call of this.#calls.values()) {
      if ('open' in call.body && call.body.open === open) this.#giveUp(call, msgAnswer('interrupted'))
    }
    this.#requests.add(open)
    return this.#flush()
  }

  /**
   * Cancels all requests of a connection, and releases what they obtained. If its process has exited, its
   * unacknowledged messages are redelivered.
   */
  closeConnection(connection: number, hasExited = false): Promise<void> {
    if (hasExited) for (const [number, receiver] of this.#taken) if (receiver === connection) this.#taken.delete(number)
    for (const call of this.#calls.values()) {
      if (call.connection === connection) this.#giveUp(call, msgAnswer(FINALIZED[call.body.kind] ?? 'lost'))
    }
    this.#connections.add(connection)
    return this.#flush()
  }

  /** Called when the replicated state has a result for this request. */
  answered(number: number): void {
    const call = this.#calls.get(number)
    if (call !== undefined) this.#lookUp(call)
  }

  /** Called when the state was replaced, or has dropped the requests of partitioned nodes. */
  replaced(): void {
    for (const call of this.#calls.values()) this.#lookUp(call)
  }

  activeChanged(isActive: boolean): void {
    this.#isActive = isActive
    if (isActive) {
      this.#wasActive = true
      for (const resolve of this.#awaitingActive.splice(0)) resolve()
      this.replaced()
      this.#flush()
    } else {
      for (const call of this.#calls.values()) if (call.isExpiring) this.#giveUp(call, msgAnswer('expired'))
    }
  }

  /** Called when the replica has stopped, so the cluster treats this process as gone. */
  ended(error: Error): void {
    for (const call of this.#calls.values()) {
      if (call.state === 'asking') continue
      this.#end(call)
      call.reject(error)
    }
    // The next call starts the replica again.
    this.#wasActive = false
    for (const things of [this.#taken, this.#requests, this.#connections]) things.clear()
  }

  async #begin(call: Call): Promise<void> {
    try {
      await this.#awaitActive()
      await this.#shared.catchUp()
      const answer = await this.#decide(call)
      if (call.state === 'over') this.#abandon(call.number)
      else if (answer.state !== 'waiting') this.#finish(call, answer)
      else {
        call.state = 'waiting'
        this.#lookUp(call)
      }
    } catch (error) {
      if (!(error instanceof ClusterError && error.applied === 'no')) this.#abandon(call.number)
      if (call.state === 'over') return
      this.#end(call)
      call.reject(error)
    }
  }

  /** Throws TRY_AGAIN if the majority does not return soon. The first start of the replica has no such limit. */
  async #awaitActive(): Promise<void> {
    if (this.#isActive || !this.#wasActive) return
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>(resolve => {
      this.#awaitingActive.push(resolve)
      timer = setTimeout(resolve, TIMEOUT_MS)
    })
    clearTimeout(timer)
    if (!this.#isActive) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }

  /** Resubmits the command until its outcome is known. The state applies it only once. */
  async #decide(call: Call): Promise<MsgAnswer> {
    const { number, connection, body } = call
    let isDoubtful = false
    for (;;) {
      // The client has given up, so the command must not be applied later.
      if (call.state === 'over') throw new SaError(SA_AIS_ERR_TIMEOUT)
      const epoch = this.#shared.epoch()
      try {
        const answer = await this.#submit(number, connection, epoch, body)
        if (answer.state !== 'outdated') return answer
        // The state has dropped this process's requests, so the outcome of the earlier attempt is unknown.
        if (isDoubtful) throw new SaError(SA_AIS_ERR_TIMEOUT)
      } catch (error) {
        if (error instanceof ResultUnknownError) {
          isDoubtful = true
          const known = await this.#findAfterSync(number, epoch)
          if (known !== undefined) return known.answer ?? msgAnswer('waiting')
        } else if (!(error instanceof CommandOutdatedError)) throw isDoubtful ? new SaError(SA_AIS_ERR_TIMEOUT) : error
      }
    }
  }

  /** Looks up a request whose outcome is unknown. Throws TIMEOUT if the state cannot determine it. */
  async #findAfterSync(number: number, epoch: number): Promise<MsgRequest | undefined> {
    try {
      await this.#shared.sync()
    } catch {
      throw new SaError(SA_AIS_ERR_TIMEOUT)
    }
    const known = this.#shared.find(number)
    if (known === undefined && (epoch === 0 || this.#shared.epoch() !== epoch)) throw new SaError(SA_AIS_ERR_TIMEOUT)
    return known
  }

  async #submit(number: number, connection: number, epoch: number, body: MsgBody): Promise<MsgAnswer> {
    // In a coordination server, a call of one client must not acknowledge the message of another.
    const due = [...this.#taken].filter(
      ([, receiver]) => connection === 0 || receiver === 0 || processOf(receiver) === processOf(connection),
    )
    const taken = due.map(([each]) => each)
    for (const each of taken) this.#taken.delete(each)
    try {
      return await this.#shared.submit(encodeMsgCommand({ number, epoch, connection, clock: clock(), taken }, body))
    } catch (error) {
      for (const [each, receiver] of due) this.#taken.set(each, receiver)
      throw error
    }
  }

  #lookUp(call: Call): void {
    // A partitioned node's result may be stale, so skip the lookup. `activeChanged` repeats it.
    if (!this.#isActive || call.state === 'asking' || call.state === 'over') return
    const request = this.#shared.find(call.number)
    if (request === undefined) this.#finish(call, msgAnswer('lost'))
    else if (request.answer !== undefined) this.#finish(call, request.answer)
  }

  #finish(call: Call, answer: MsgAnswer): void {
    this.#end(call)
    if (answer.message === undefined) this.#taken.set(call.number, 0)
    else if (!call.needsReceipt) this.confirm(call.connection, call.number)
    call.resolve(answer)
  }

  #end(call: Call): void {
    call.state = 'over'
    clearTimeout(call.timer)
    this.#calls.delete(call.number)
  }

  /** Handles the client's timeout. A result that the state produced earlier still counts. */
  async #expire(call: Call): Promise<void> {
    // Wait for a message that may be in flight. Otherwise a client with a short timeout would never receive one.
    const isAwaited = call.state === 'waiting' || call.body.kind === 'get'
    if (isAwaited && this.#isActive) {
      call.isExpiring = true
      await this.#submit(0, call.connection, this.#shared.epoch(), { kind: 'expire', request: call.number }).catch(
        () => {},
      )
    }
    this.#giveUp(call, msgAnswer('expired'))
  }

  #giveUp(call: Call, answer: MsgAnswer): void {
    if (call.state === 'over') return
    // A request that is still in flight is abandoned when its result arrives.
    if (call.state !== 'asking') this.#abandon(call.number)
    this.#end(call)
    call.resolve(answer)
  }

  #abandon(number: number): void {
    this.#requests.add(number)
    this.#flushing ??= setTimeout(() => this.#flush(), 0)
  }

  /** Submits the pending acknowledgements and abandonments. Resolves when they are committed, or cannot be now. */
  async #flush(): Promise<void> {
    clearTimeout(this.#flushing)
    this.#flushing = undefined
    // While the replica is inactive, skip the flush. `activeChanged` repeats it later.
    if (!this.#isActive) return
    const [requests, connections] = [[...this.#requests], [...this.#connections]]
    if (requests.length + connections.length + this.#taken.size === 0) return
    this.#requests.clear()
    this.#connections.clear()
    try {
      await this.#submit(0, 0, this.#shared.epoch(), { kind: 'abandon', requests, connections })
    } catch {
      for (const number of requests) this.#requests.add(number)
      for (const connection of connections) this.#connections.add(connection)
      this.#flushing ??= setTimeout(() => this.#flush(), RETRY_MS).unref()
    }
  }
}
