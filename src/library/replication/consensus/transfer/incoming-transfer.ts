// The receiving side of a state transfer (transfer.ts). In: chunks. Out: the decoded history, and the bytes of the
// state as they arrive. It changes nothing of the replica, so it can be dropped at any point.

import { SnapshotInput } from '../../../codecs/snapshot-input.js'
import type { ConsensusOutput, StateReceiver } from '../context.js'
import type { DecodedMessage } from '../messages.js'
import type { ReplicaId } from '../replica-id.js'
import { MAX_SNAPSHOT_BYTES, type StateChunk, type TransferId } from './transfer.js'
import { decodeMissed, type MissedEntries } from './transfer-history.js'

/** A small part of the donor's window for undecoded bytes. */
const REPORT_BYTES = 256 << 10

export interface ReceivedSnapshot {
  readonly history: Uint8Array
  readonly state: StateReceiver
}

type Received = ReceivedSnapshot | MissedEntries

export class IncomingTransfer {
  readonly donor: ReplicaId
  readonly #counter: number
  /** The transfer has entries instead of a snapshot. */
  readonly #hasEntries: boolean
  readonly #output: ConsensusOutput
  #decoder: { readonly input: SnapshotInput; readonly steps: Generator<void, Received> } | undefined
  #received: Received | undefined
  #state: StateReceiver | undefined
  #receivedBytes = 0
  #reportedBytes = 0
  #total = 0

  constructor(donor: ReplicaId, counter: number, hasEntries: boolean, output: ConsensusOutput) {
    this.donor = donor
    this.#counter = counter
    this.#hasEntries = hasEntries
    this.#output = output
  }

  /** The size of the transfer; 0 before its first chunk. */
  get total(): number {
    return this.#total
  }

  isPart({ counter, incarnation }: TransferId): boolean {
    return counter === this.#counter && incarnation === this.donor.incarnation
  }

  /** Takes ownership of a chunk if it is the next one. Returns the content after the last chunk. */
  add({ offset, total, data }: StateChunk): Received | 'more' | 'malformed' {
    if (offset !== this.#receivedBytes) return 'more'
    if (offset === 0) this.#total = total
    this.#receivedBytes += data.length
    if (total !== this.#total || total > MAX_SNAPSHOT_BYTES || this.#receivedBytes > total) return 'malformed'
    try {
      if (this.#state === undefined) this.#decode(data)
      else this.#state.push(data)
    } catch (error) {
      if (error instanceof RangeError) return 'malformed'
      throw error
    }
    return this.#receivedBytes < total ? 'more' : (this.#received ?? 'malformed')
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
    if (step.done) this.#received = step.value
  }

  *#decodeHistory(input: SnapshotInput): Generator<void, Received> {
    const historyBytes = yield* input.one(fields => fields.u32())
    if (this.#hasEntries) {
      if (historyBytes !== input.remainingBytes) throw new RangeError('missed entries come without a state')
      return yield* decodeMissed(input)
    }
    const history = yield* input.copy(historyBytes)
    const stateBytes = input.remainingBytes
    const state = this.#output.receive?.(stateBytes) ?? wholeState(stateBytes, this.#output)
    this.#state = state
    state.push(yield* input.copy(stateBytes - (this.#total - this.#receivedBytes)))
    return { history, state }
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
