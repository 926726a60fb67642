// What the programs of this process ask of the message service (spec: ais 6.5). In: requests, word that the state has
// changed, or that others may decide without this node. Out: one answer each. The state decides, not the messages: it
// keeps each answer until this process has it, and after each interruption requests are looked up in it again.

import { clock } from '../../coordination/backend/clock.js'
import { ClusterError, CommandOutdatedError, ResultUnknownError } from '../../core/errors.js'
import { startTimer } from '../../core/wait-options.js'
import { SA_AIS_ERR_TIMEOUT, SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { SaError } from '../common/session.js'
import { encodeMsgCommand, type MsgAnswer, type MsgBody, msgAnswer } from './commands.js'
import type { MsgRequest } from './requests.js'

/** How long a call waits for the majority: an election takes less. */
const PATIENCE_MS = 1000
/** Until the state hears that a program has its message, unless another command tells it before. */
const TAKEN_MS = 100
const RETRY_MS = 100

export interface MsgShared {
  submit(command: Uint8Array): Promise<MsgAnswer>
  /** Resolves when the queues are deleted whose retention time passed before this process got the state. */
  catchUp(): Promise<void>
  /** Resolves when this node knows everything that was answered before. */
  sync(): Promise<unknown>
  /** This process, as far as this node knows; 0 if it does not. */
  epoch(): number
  find(number: number): MsgRequest | undefined
}

interface Call {
  readonly number: number
  readonly connection: number
  readonly body: MsgBody
  readonly resolve: (answer: MsgAnswer) => void
  readonly reject: (error: unknown) => void
  /** `asking`: the state may not have it yet. */
  state: 'asking' | 'waiting' | 'over'
  /** Its time has passed, and the state is asked whether it had an answer before. */
  isExpiring: boolean
  timer: NodeJS.Timeout | undefined
}

export class MsgCalls {
  readonly #shared: MsgShared
  readonly #calls = new Map<number, Call>()
  /** Answers that the programs have, and the state may still keep. */
  readonly #taken = new Set<number>()
  /** What is no longer wanted, and may still be in the state. */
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

  /** Requests are decided here. */
  get isActive(): boolean {
    return this.#isActive
  }

  /** `waitMs`: after that time the answer is 'expired'. Throws the code of a request that cannot be decided. */
  ask(connection: number, body: MsgBody, waitMs?: number): Promise<{ readonly number: number } & MsgAnswer> {
    const number = ++this.#last
    return new Promise((resolve, reject) => {
      const call: Call = {
        number,
        connection,
        body,
        resolve: answer => resolve({ ...answer, number }),
        reject,
        state: 'asking',
        isExpiring: false,
        timer: startTimer(waitMs, () => this.#expire(call)),
      }
      this.#calls.set(number, call)
      this.#begin(call)
    })
  }

  /** Closes the queue that this request has opened. Resolves when others can have it, if they can be told. */
  closeQueue(open: number): Promise<void> {
    for (const call of this.#calls.values()) {
      if ('open' in call.body && call.body.open === open) this.#giveUp(call, msgAnswer('interrupted'))
    }
    this.#requests.add(open)
    return this.#flush()
  }

  /** Ends all that was asked there. */
  closeConnection(connection: number): Promise<void> {
    for (const call of this.#calls.values()) {
      // Whoever waits for a message hears the same as when only the queue is closed.
      const answer = msgAnswer(call.body.kind === 'get' ? 'interrupted' : 'lost')
      if (call.connection === connection) this.#giveUp(call, answer)
    }
    this.#connections.add(connection)
    return this.#flush()
  }

  /** The state has an answer. */
  answered(number: number): void {
    const call = this.#calls.get(number)
    if (call !== undefined) this.#lookUp(call)
  }

  /** The state is another one, or has lost what belonged to nodes that were cut off. */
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

  /** The state is no longer followed here: others know that this process has gone. */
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

  /** Throws TRY_AGAIN if the majority does not come back soon. The first start takes what it takes. */
  async #awaitActive(): Promise<void> {
    if (this.#isActive || !this.#wasActive) return
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>(resolve => {
      this.#awaitingActive.push(resolve)
      timer = setTimeout(resolve, PATIENCE_MS)
    })
    clearTimeout(timer)
    if (!this.#isActive) throw new SaError(SA_AIS_ERR_TRY_AGAIN)
  }

  /** Sends the command until it is clear what has become of it. The state counts it once. */
  async #decide(call: Call): Promise<MsgAnswer> {
    const { number, connection, body } = call
    let isDoubtful = false
    for (;;) {
      // The program has given up, so it must not be done later.
      if (call.state === 'over') throw new SaError(SA_AIS_ERR_TIMEOUT)
      const epoch = this.#shared.epoch()
      try {
        const answer = await this.#submit(number, connection, epoch, body)
        if (answer.state !== 'outdated') return answer
        // The state has forgotten what this process had asked, so nobody knows.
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

  /** Throws TIMEOUT if the state cannot tell. */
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
    const taken = [...this.#taken]
    this.#taken.clear()
    try {
      return await this.#shared.submit(encodeMsgCommand({ number, epoch, connection, clock: clock(), taken }, body))
    } catch (error) {
      for (const each of taken) this.#taken.add(each)
      throw error
    }
  }

  #lookUp(call: Call): void {
    // A node that is cut off may know of an answer, and not of what came after it. `activeChanged` looks again.
    if (!this.#isActive || call.state === 'asking' || call.state === 'over') return
    const request = this.#shared.find(call.number)
    if (request === undefined) this.#finish(call, msgAnswer('lost'))
    else if (request.answer !== undefined) this.#finish(call, request.answer)
  }

  #finish(call: Call, answer: MsgAnswer): void {
    this.#end(call)
    this.#taken.add(call.number)
    if (answer.message !== undefined) this.#flushing ??= setTimeout(() => this.#flush(), TAKEN_MS).unref()
    call.resolve(answer)
  }

  #end(call: Call): void {
    call.state = 'over'
    clearTimeout(call.timer)
    this.#calls.delete(call.number)
  }

  /** The time of the program has passed. An answer that the state has given before counts. */
  async #expire(call: Call): Promise<void> {
    // A message may be on its way, which would go back: a program with little time would never get it.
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
    // One that is on its way is abandoned when it has arrived.
    if (call.state !== 'asking') this.#abandon(call.number)
    this.#end(call)
    call.resolve(answer)
  }

  #abandon(number: number): void {
    this.#requests.add(number)
    this.#flushing ??= setTimeout(() => this.#flush(), 0)
  }

  /** Resolves when everything that was abandoned so far is free, or cannot be freed now. */
  async #flush(): Promise<void> {
    clearTimeout(this.#flushing)
    this.#flushing = undefined
    // `activeChanged` tries again.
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
