// Decides before submission whether a command fits the quota and the volumes. In: commands and reads, in order. Out:
// the same order, without the refused commands. It bounds the bytes in flight, because an entry takes space in every
// log, and in every image until it is committed.

import { Fifo } from '../../base/fifo.js'
import { NoQuorumError, quorumFailureOf } from '../../connection/core/errors.js'

/** With more than this in flight, the free space must have been measured recently. */
const UNMEASURED_BYTES_MAX = 256 << 10

export interface AdmissionRules {
  /** The limit of bytes in flight. A larger command is sent alone. */
  readonly windowBytes: number
  /** An upper bound of what the command adds to the data. */
  growthOf(command: Uint8Array): number
  /** The error for a command that needs a disk, or does not fit beside the commands in flight. */
  refusalOf(command: Uint8Array, growthBytes: number, acceptsMemory: boolean): Error | undefined
  /** Resolves when a refusal is final: this replica knows all deletes that were acknowledged before the call. */
  catchUp(): Promise<void>
  /** Measures the free space, unless that was just done. */
  measure(): Promise<void> | undefined
  refused(error: Error): void
  /** Returns a promise if the replica has lost its clock, without which no command is sent. */
  settle(): Promise<unknown> | undefined
}

interface Call {
  readonly number: number
  readonly command: Uint8Array | undefined
  readonly send: () => Promise<unknown>
  readonly acceptsMemory: boolean
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

export class WriteAdmission {
  /** The bytes that the commands in flight may add to the data. */
  growthBytes = 0
  readonly #rules: AdmissionRules
  readonly #calls = new Fifo<Call>()
  #flightBytes = 0
  #lastNumber = 0
  /** The calls up to this number were made before the last `catchUp`. */
  #caughtUpNumber = 0
  #isPaused = false

  constructor(rules: AdmissionRules) {
    this.#rules = rules
  }

  get waiting(): number {
    return this.#calls.length
  }

  /** Calls `send`, which must not throw, in order; or rejects. Without a `command`, it only keeps the order. */
  submit(command: Uint8Array | undefined, send: () => Promise<unknown>, acceptsMemory = false): Promise<unknown> {
    const number = ++this.#lastNumber
    const result =
      this.#calls.length === 0 && !this.#isPaused ? this.#decide(number, command, send, acceptsMemory) : undefined
    return (
      result ??
      new Promise((resolve, reject) => this.#calls.push({ number, command, send, acceptsMemory, resolve, reject }))
    )
  }

  /** Returns undefined if the call must wait. */
  #decide(
    number: number,
    command: Uint8Array | undefined,
    send: Call['send'],
    acceptsMemory: boolean,
  ): Promise<unknown> | undefined {
    if (command === undefined) return send()
    const rules = this.#rules
    const growth = rules.growthOf(command)
    const bytes = Math.max(command.length, growth)
    // A burst reaches the logs before any report of their space. If no disk has room, no later delete can commit.
    if (this.#flightBytes > 0 && this.#flightBytes + bytes > /* rule: bytes-in-flight */ rules.windowBytes)
      return undefined
    const measuring = this.#flightBytes + bytes > UNMEASURED_BYTES_MAX ? rules.measure() : undefined
    if (measuring !== undefined) return this.#pauseFor(measuring)
    const refusal = rules.refusalOf(command, growth, acceptsMemory)
    if (refusal !== undefined) return this.#refuse(number, refusal)
    const result = send()
    this.#flightBytes += bytes
    this.growthBytes += growth
    const settled = (outcome: unknown): void => {
      this.#flightBytes -= bytes
      this.growthBytes -= growth
      if (this.#calls.length === 0) return
      const reason = quorumFailureOf(outcome)
      // Otherwise each window of commands would wait for a timeout of its own.
      if (reason !== undefined) this.#rejectAll(new NoQuorumError(0, 0, reason))
      else this.#continue()
    }
    result.then(settled, settled)
    return result
  }

  /** A delete may be in flight here, or be acknowledged on another node. */
  #refuse(number: number, error: Error): Promise<never> | undefined {
    if (this.#flightBytes > 0) return undefined
    if (number > this.#caughtUpNumber) {
      this.#caughtUpNumber = this.#lastNumber
      return this.#pauseFor(this.#rules.catchUp())
    }
    this.#rules.refused(error)
    return Promise.reject(error)
  }

  #pauseFor(work: Promise<unknown>, next = (): void => this.#continue()): undefined {
    this.#isPaused = true
    work
      .catch(error => this.#rejectAll(error))
      .then(() => {
        this.#isPaused = false
        next()
      })
  }

  #continue(): void {
    if (this.#isPaused || this.#calls.length === 0) return
    const settling = this.#rules.settle()
    if (settling === undefined) this.#sendWaiting()
    else this.#pauseFor(settling, () => this.#sendWaiting())
  }

  #sendWaiting(): void {
    for (let call = this.#calls.peek(); call !== undefined && !this.#isPaused; call = this.#calls.peek()) {
      const result = this.#decide(call.number, call.command, call.send, call.acceptsMemory)
      if (result === undefined) return
      this.#calls.shift()
      result.then(call.resolve, call.reject)
    }
  }

  #rejectAll(error: unknown): void {
    while (this.#calls.length > 0) this.#calls.shift()!.reject(error)
  }
}
