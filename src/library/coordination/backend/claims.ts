// What this program holds or waits for in a shared state: locks, jobs. In: requests; word that the state has changed,
// or that others may decide without this node. Out: promises that are kept, signals that abort when something is lost.
// The state decides, not the messages: after each interruption, every claim is looked up in it again.

import {
  ClusterError,
  CommandOutdatedError,
  OwnershipLostError,
  ResultUnknownError,
  WaitTimeoutError,
} from '../../core/errors.js'
import { startTimer, type WaitOptions } from '../../core/wait-options.js'
import { clock } from './service-replica.js'

/** After a membership change has taken the answer, or while too much waits. */
const RETRY_MS = 100

export interface ClaimRequest {
  /** How long it may be held; 0 for ever. */
  readonly ttlMs: number
}

/** The shared state, by the numbers of claims. */
export interface ClaimState<Request, Given> {
  /** Resolves when the state has the request. False: there is nothing to be had, and the request does not wait. */
  ask(number: number, request: Request, mayWait: boolean): Promise<boolean>
  /** What is there, as far as this node knows. Undefined: nothing, not even the request. */
  find(number: number): Given | 'waiting' | undefined
  /** Resolves when this node knows everything that was answered before. */
  sync(): Promise<unknown>
  /** `placed`: everything that others ask for from now on comes later in the order. */
  free(numbers: readonly number[], placed: () => void): Promise<unknown>
  /** For errors: 'the lock 'a''. */
  nameOf(request: Request): string
  /** For errors: 'the lock 'a' was not free', and who has it. */
  missing(request: Request): readonly [words: string, reason?: string]
}

export class Claim<Request extends ClaimRequest, Given> {
  readonly number: number
  readonly request: Request
  readonly mayWait: boolean
  /** `asking`: the state does not have the request yet. */
  state: 'asking' | 'waiting' | 'held' | 'over' = 'asking'
  given: Given | undefined
  timer: NodeJS.Timeout | undefined
  /** Once somebody wants its signal, which costs more than all the rest. */
  #loss: AbortController | undefined
  #lostBy: Error | undefined
  readonly #settle: { readonly resolve: () => void; readonly reject: (error: unknown) => void }
  /** Resolves when it is held. */
  readonly held: Promise<void>

  constructor(number: number, request: Request, mayWait: boolean) {
    this.number = number
    this.request = request
    this.mayWait = mayWait
    let settle: { resolve: () => void; reject: (error: unknown) => void } | undefined
    this.held = new Promise<void>((resolve, reject) => {
      settle = { resolve, reject }
    })
    this.#settle = settle!
  }

  /** Aborts when it is lost, with an OwnershipLostError. Giving it back is no loss. */
  get signal(): AbortSignal {
    if (this.#loss === undefined) {
      this.#loss = new AbortController()
      if (this.#lostBy !== undefined) this.#loss.abort(this.#lostBy)
    }
    return this.#loss.signal
  }

  hold(given: Given): void {
    this.state = 'held'
    this.given = given
    this.#settle.resolve()
  }

  /** The program no longer holds or wants it. Rejects with the error if it still waits. */
  close(error?: unknown): void {
    this.state = 'over'
    clearTimeout(this.timer)
    this.#settle.reject(error)
  }

  lose(error: Error): void {
    this.close()
    this.#lostBy = error
    this.#loss?.abort(error)
  }
}

export class Claims<Request extends ClaimRequest, Given> {
  readonly #shared: ClaimState<Request, Given>
  readonly #claims = new Map<number, Claim<Request, Given>>()
  /** No longer wanted, and perhaps still in the shared state. */
  readonly #abandoned = new Set<number>()
  #flushing: Promise<void> | undefined
  #isActive = false
  #last = 0
  /** The last claim before others could decide without this node. */
  #lastBefore = 0

  constructor(shared: ClaimState<Request, Given>) {
    this.#shared = shared
  }

  /** Resolves when it is held. */
  async claim(request: Request, options: WaitOptions): Promise<Claim<Request, Given>> {
    const waitMs = options.waitMs ?? undefined
    const signal = options.signal ?? undefined
    signal?.throwIfAborted()
    // Numbers follow the time of day, so that a list can say when something was asked for.
    this.#last = Math.max(this.#last + 1, clock())
    const claim = new Claim<Request, Given>(this.#last, request, waitMs !== 0)
    this.#claims.set(claim.number, claim)
    const timer = startTimer(waitMs, () => this.#giveUp(claim, this.#timeoutOf(request, waitMs)))
    const abort = () => this.#giveUp(claim, signal?.reason)
    signal?.addEventListener('abort', abort)
    this.#ask(claim)
    try {
      await claim.held
      return claim
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Resolves when others can have it. If this node is cut off, they can without being told. */
  async release(claim: Claim<Request, Given>): Promise<void> {
    if (claim.state !== 'held') return
    claim.close()
    await this.#abandon(claim.number)
  }

  /** `end` ends it in the shared state. If that fails, it is given back. */
  async finish<Result>(claim: Claim<Request, Given>, end: () => Promise<Result>): Promise<Result> {
    claim.close()
    try {
      const result = await end()
      this.#claims.delete(claim.number)
      return result
    } catch (error) {
      this.#abandon(claim.number)
      throw error
    }
  }

  /** The time that it may be held begins again. */
  renew(claim: Claim<Request, Given>): void {
    if (claim.state !== 'held') return
    clearTimeout(claim.timer)
    claim.timer = startTimer(claim.request.ttlMs || undefined, () =>
      this.#lose(claim, `it was held for longer than ${claim.request.ttlMs} ms`),
    )
  }

  /** The state has something for that claim, or no longer. */
  changed(number: number): void {
    const claim = this.#claims.get(number)
    if (claim !== undefined) this.#lookUp(claim)
    // A request was on its way when its program gave up.
    else if (this.#shared.find(number) !== undefined) this.#abandon(number)
  }

  /** The state is another one, or has lost what belonged to nodes that were cut off. */
  replaced(): void {
    for (const claim of this.#claims.values()) this.#lookUp(claim)
  }

  /** This node takes part in decisions. */
  resume(): void {
    this.#isActive = true
    this.replaced()
    this.#flush()
  }

  /** Others may decide without this node. */
  interrupt(reason: string): void {
    this.#isActive = false
    this.#lastBefore = this.#last
    for (const claim of this.#claims.values()) if (claim.state === 'held') this.#lose(claim, reason)
  }

  /**
   * The state is no longer followed here, and was interrupted before: others know that this program has gone. What it
   * has claimed since, for example when it was told of a loss, belongs to the next state, or fails by itself.
   */
  close(error: Error): void {
    for (const claim of this.#claims.values()) {
      if (claim.number > this.#lastBefore) continue
      this.#claims.delete(claim.number)
      claim.close(error)
    }
    this.#abandoned.clear()
  }

  async #ask(claim: Claim<Request, Given>): Promise<void> {
    claim.state = 'asking'
    try {
      const isThere = await this.#shared.ask(claim.number, claim.request, claim.mayWait)
      if (!isThere) this.#refuse(claim, this.#timeoutOf(claim.request, 0))
    } catch (error) {
      // The request may have been granted in a moment of which this node has not heard.
      const canLookUp = error instanceof ResultUnknownError && (await this.#knows())
      const mustAskAgain = error instanceof CommandOutdatedError
      if (error instanceof ClusterError && error.applied === 'no' && !mustAskAgain) this.#refuse(claim, error)
      else if (!canLookUp && !mustAskAgain) this.#giveUp(claim, error)
    }
    if (claim.state !== 'asking') return
    claim.state = 'waiting'
    this.#lookUp(claim)
  }

  async #knows(): Promise<boolean> {
    try {
      await this.#shared.sync()
      return true
    } catch {
      return false
    }
  }

  #lookUp(claim: Claim<Request, Given>): void {
    const { state, number } = claim
    if (state !== 'waiting' && state !== 'held') return
    const found = this.#shared.find(number)
    if (state === 'held') {
      if (found === undefined) this.#lose(claim, 'the other nodes have freed it')
    } else if (found === undefined) this.#ask(claim)
    // A node that is cut off may know of a grant, and not of what came after it. `resume` looks again.
    else if (found !== 'waiting' && this.#isActive) {
      claim.hold(found)
      this.renew(claim)
    }
  }

  #lose(claim: Claim<Request, Given>, reason: string): void {
    claim.lose(new OwnershipLostError(`${this.#shared.nameOf(claim.request)} was lost: ${reason}`))
    this.#abandon(claim.number)
  }

  #giveUp(claim: Claim<Request, Given>, error: unknown): void {
    if (claim.state === 'held' || claim.state === 'over') return
    claim.close(error)
    this.#abandon(claim.number)
  }

  /** Nothing of it is in the state. */
  #refuse(claim: Claim<Request, Given>, error: unknown): void {
    if (claim.state !== 'asking') return
    claim.close(error)
    this.#claims.delete(claim.number)
  }

  #abandon(number: number): Promise<void> {
    this.#claims.delete(number)
    this.#abandoned.add(number)
    return this.#flush()
  }

  /** Resolves when everything that was abandoned so far is free, or cannot be freed now. */
  #flush(): Promise<void> {
    this.#flushing ??= this.#freeAbandoned()
    return this.#flushing
  }

  async #freeAbandoned(): Promise<void> {
    // What is given back in the same moment goes together.
    await Promise.resolve()
    this.#flushing = undefined
    const numbers = [...this.#abandoned]
    this.#abandoned.clear()
    if (numbers.length === 0) return
    // A place in the order is enough: whoever loses that has lost the node, and with it all that this program has.
    await new Promise<void>(resolve => {
      this.#shared.free(numbers, resolve).then(
        () => resolve(),
        () => {
          // Without a quorum, `resume` tries again.
          for (const number of numbers) this.#abandoned.add(number)
          if (this.#isActive) setTimeout(() => this.#flush(), RETRY_MS).unref()
          resolve()
        },
      )
    })
  }

  #timeoutOf(request: Request, waitMs: number | undefined): Error {
    const time = waitMs === 0 ? '' : ` within ${waitMs} ms`
    const [words, reason] = this.#shared.missing(request)
    return new WaitTimeoutError(`${words}${time}${reason === undefined ? '' : `: ${reason}`}`)
  }
}
