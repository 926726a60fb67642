// The receiving side of a state transfer (transfer.ts). In: chunks. Out: the decoded history, and the bytes of the
// state as they arrive. It changes nothing of the replica, so it can be dropped at any point. A transfer that is
// resumed has further parts, each with the entries since the marker of the one before.

import { SnapshotInput } from '../../../connection/codecs/snapshot-input.js'
import type { ConsensusOutput, StateReceiver } from '../context.js'
import type { DecodedMessage } from '../messages.js'
import { type ReplicaId, sameReplica } from '../replica-id.js'
import { MAX_SNAPSHOT_BYTES, type StateChunk } from './transfer.js'
import { decodeMissed, type MissedEntries } from './transfer-history.js'
import { backlogLimitOf } from './transfer-pace.js'

/** A small part of the donor's window for undecoded bytes. */
const REPORT_BYTES = 256 << 10

export interface ReceivedSnapshot {
  readonly history: Uint8Array
  readonly state: StateReceiver
}

/** A snapshot, the entries that follow this replica's own log, or a snapshot and the entries that follow it. */
export type ReceivedContent =
  | { readonly snapshot: ReceivedSnapshot; readonly missed: MissedEntries | undefined }
  | { readonly snapshot: undefined; readonly missed: MissedEntries }

export class IncomingTransfer {
  readonly donor: ReplicaId
  readonly #output: ConsensusOutput
  /** The counter of the current part. */
  #counter: number
  /** The current part has entries instead of a snapshot. */
  #hasEntries: boolean
  #decoder: { readonly input: SnapshotInput; readonly steps: Generator<void, void> } | undefined
  #snapshot: ReceivedSnapshot | undefined
  #missed: MissedEntries | undefined
  #isDecoded = false
  #state: StateReceiver | undefined
  #receivedBytes = 0
  #reportedBytes = 0
  #total = 0
  /** The size of the current part's predecessors, and of the first one. */
  #earlierBytes = 0
  #firstBytes = 0

  constructor(donor: ReplicaId, counter: number, hasEntries: boolean, output: ConsensusOutput) {
    this.donor = donor
    this.#counter = counter
    this.#hasEntries = hasEntries
    this.#output = output
  }

  get counter(): number {
    return this.#counter
  }

  /** The size of the current part; 0 before its first chunk. */
  get total(): number {
    return this.#total
  }

  /** True until the first chunk of a snapshot. */
  get awaitsSnapshot(): boolean {
    return !this.#hasEntries && this.#receivedBytes === 0
  }

  get hasSnapshot(): boolean {
    return this.#snapshot !== undefined
  }

  isPart(sender: ReplicaId, counter: number): boolean {
    return counter === this.#counter && sameReplica(sender, this.donor)
  }

  /** Takes ownership of a chunk if it is the next one. Returns the content after the last chunk of a part. */
  add({ offset, total, data }: StateChunk): ReceivedContent | 'more' | 'malformed' {
    if (offset < this.#receivedBytes) return 'more'
    if (offset > this.#receivedBytes) return 'malformed'
    if (offset === 0) this.#total = total
    this.#receivedBytes += data.length
    if (total !== this.#total || total > MAX_SNAPSHOT_BYTES || this.#receivedBytes > total) return 'malformed'
    try {
      if (this.#state === undefined || this.#hasEntries) this.#decode(data)
      else this.#state.push(data)
    } catch (error) {
      if (error instanceof RangeError) return 'malformed'
      throw error
    }
    if (this.#receivedBytes < total) return 'more'
    if (!this.#isDecoded) return 'malformed'
    const snapshot = this.#snapshot
    return snapshot === undefined ? { snapshot, missed: this.#missed! } : { snapshot, missed: this.#missed }
  }

  /** Expects the next part. Returns false if the current one is incomplete, or the entries take too much memory. */
  continueWith(counter: number): boolean {
    if (!this.#isDecoded || this.#receivedBytes < this.#total) return false
    this.#firstBytes ||= this.#total
    this.#earlierBytes += this.#total
    this.#counter = counter
    this.#hasEntries = true
    this.#decoder = undefined
    this.#isDecoded = false
    this.#receivedBytes = 0
    this.#total = 0
    return this.#earlierBytes - this.#firstBytes <= backlogLimitOf(this.#firstBytes)
  }

  /** A report may have been lost with its term. */
  repeatProgress(): void {
    this.#reportedBytes = 0
  }

  /** Returns how far the transfer is decoded, if a report is due. */
  takeProgress(): Pick<DecodedMessage, 'counter' | 'offset'> | undefined {
    const offset = this.#receivedBytes - (this.#state?.queuedBytes?.() ?? 0)
    if (offset < this.#reportedBytes + REPORT_BYTES) return undefined
    this.#reportedBytes = offset
    return { counter: this.#counter, offset }
  }

  /** Drops the state, unless it was installed. */
  close(): void {
    this.#state?.close()
  }

  #decode(data: Uint8Array): void {
    const input = this.#decoder?.input ?? new SnapshotInput(this.#total)
    this.#decoder ??= { input, steps: this.#decodeHistory(input) }
    input.push(data)
    const step = this.#decoder.steps.next()
    this.#isDecoded = step.done === true
  }

  *#decodeHistory(input: SnapshotInput): Generator<void, void> {
    const historyBytes = yield* input.one(fields => fields.u32())
    if (this.#hasEntries) {
      if (historyBytes !== input.remainingBytes) throw new RangeError('missed entries come without a state')
      const earlier = this.#missed?.entries ?? []
      const missed = yield* decodeMissed(input, earlier.at(-1)?.term)
      this.#missed = { ...missed, entries: earlier.concat(missed.entries) }
      return
    }
    const history = yield* input.copy(historyBytes)
    const stateBytes = input.remainingBytes
    const state = this.#output.receive?.(stateBytes) ?? wholeState(stateBytes, this.#output)
    this.#state = state
    state.push(yield* input.copy(stateBytes - (this.#total - this.#receivedBytes)))
    this.#snapshot = { history, state }
  }
}

/** Collects the snapshot for a state machine that needs it in one piece. */
function wholeState(byteLength: number, output: ConsensusOutput): StateReceiver {
  const bytes = new Uint8Array(byteLength)
  let at = 0
  return {
    push: chunk => {
      bytes.set(chunk, at)
      at += chunk.length
    },
    install: index => output.restore(bytes, index),
    close: () => {},
  }
}
