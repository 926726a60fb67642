// Collects the log of a directory at a start, in bounded memory. In: the image, and the verified entries after it. Out:
// what the replica resumes from. Beyond a limit, entries are folded into the image's history as a compaction would do,
// and the state stays on disk until the state machine reads the files a second time.

import { FEATURE_LEVEL, featureLevelOf, supportsLevel } from '../consensus/feature-rules.js'
import type { Replayed, ReplicaImage, SavedReplica, StoredEntry } from '../consensus/journal.js'
import { EntryKind, type ReplicaLog } from '../consensus/log.js'
import { decodeHistory, encodeHistory } from '../consensus/stored-history.js'
import { RecentEntries } from '../consensus/transfer/recent-entries.js'
import { ENTRY_COST_BYTES } from '../consensus/transfer/transfer.js'
import type { StateStart } from './state-file.js'

/** Reads the verified files again. */
export interface SavedFiles {
  /** Each chunk is valid until the next one is requested. */
  state(): AsyncIterable<Uint8Array>
  batches(): AsyncIterable<readonly StoredEntry[]>
}

/** Small batches reach the state machine together, up to this many bytes. */
const REPLAY_BYTES = 128 << 10

export class SavedLog {
  readonly #image: StateStart & ReplicaImage
  readonly #inlineBytes: number
  readonly #recent = new RecentEntries()
  readonly #entries: StoredEntry[] = []
  #bytes: number
  #hasCommands = false
  #folded: ReplicaLog | undefined

  constructor(image: StateStart & ReplicaImage, inlineBytes: number) {
    this.#image = image
    this.#inlineBytes = inlineBytes
    this.#bytes = image.stateBytes
    this.add([])
  }

  /** Throws a RangeError if the entries do not continue the log. */
  add(batch: readonly StoredEntry[]): void {
    for (const stored of batch) {
      this.#entries.push(stored)
      this.#hasCommands ||= stored.entry.kind === EntryKind.COMMAND
      this.#bytes += ENTRY_COST_BYTES + stored.entry.data.length
    }
    if (this.#bytes <= this.#inlineBytes) return
    this.#folded ??= decodeHistory(this.#image.history)
    const log = this.#folded
    const entries = this.#entries.splice(0)
    // The replica refuses the log of a later release because of its level.
    if (!supportsLevel(FEATURE_LEVEL, featureLevelOf(log.features.level))) return
    let committed = 0
    for (const stored of entries) {
      const { fingerprint } = log.point
      log.append(stored.entry)
      committed = Math.max(committed, stored.committed)
      if (log.point.length !== stored.index || committed > stored.index) {
        throw new RangeError('the stored log does not match its length or its commit index')
      }
      if (log.isDurable) this.#recent.add(stored.entry, stored.index, fingerprint)
    }
    log.commit(committed)
  }

  finish(files: SavedFiles): Pick<SavedReplica, 'image' | 'entries' | 'deferred'> {
    const { history, state, stateBytes } = this.#image
    if (this.#folded === undefined) return { image: { history, state }, entries: this.#entries }
    const first = decodeHistory(history)
    const read = replay.bind(undefined, files, history, this.#folded.committed)
    return {
      image: { history: encodeHistory(this.#folded), state: new Uint8Array() },
      entries: [],
      deferred: {
        state: {
          level: first.features.levelOf(first.committed),
          byteLength: stateBytes,
          hasCommands: this.#hasCommands,
          read,
        },
        recent: this.#recent,
        checksums: this.#folded.checksums,
      },
    }
  }
}

async function* replay(
  files: SavedFiles,
  history: Uint8Array,
  committed: number,
): AsyncGenerator<Uint8Array | readonly Replayed[], void> {
  yield* files.state()
  const log = decodeHistory(history)
  const take = (): Replayed[] => {
    const replayed: Replayed[] = []
    // rule: replay-only-committed
    const length = Math.min(committed, log.point.length)
    for (const each of log.commit(length)) {
      if (log.features.risesAt(each.index)) replayed.push(log.features.levelOf(each.index))
      replayed.push(each)
    }
    return replayed
  }
  let bytes = 0
  for await (const batch of files.batches()) {
    for (const { entry } of batch) {
      log.append(entry)
      bytes += ENTRY_COST_BYTES + entry.data.length
      if (bytes < REPLAY_BYTES) continue
      bytes = 0
      yield take()
    }
  }
  yield take()
  if (log.committed < committed)
    throw new Error(`the stored log now ends at entry ${log.committed} instead of ${committed}`)
}
