// The id of one run of a node, from its start to its exit, on the 3.x wire (spec: totem 4.13). In: commit entries and
// leave messages. Out: ids, or bytes. A join has its id in its notes (join-notes.ts).
//
// An entry of the commit token has `aru` plus the id in `high_delivered`. C daemons and earlier releases forward that
// field unchanged and do not use it, whereas they would drop appended bytes. A leave message ends with:
//
//   0       4        8
//   | magic | run id |

import { readU32, writeU32 } from './cursor.js'
import type { CommitEntry } from './generation.js'

/** Without an id, `high_delivered` is within one sort queue of `aru`. Ids stay far from such differences. */
export const RUN_ID_MIN = 2 ** 24
export const RUN_ID_MAX = 2 ** 32 - 2 ** 24
export const RUN_ID_LENGTH = 4
/** Not the magic of notes, because earlier releases expect none in a leave message. */
const MAGIC = 0x52554e31
const MAGIC_LENGTH = 4

export function setRunIdOfEntry(entry: CommitEntry, runId: number): void {
  entry.highDelivered = (entry.aru + runId) >>> 0
}

export function runIdOfEntry({ aru, highDelivered }: CommitEntry): number | undefined {
  const runId = (highDelivered - aru) >>> 0
  return runId >= RUN_ID_MIN && runId <= RUN_ID_MAX ? runId : undefined
}

/** Writes the bytes after the lists of a leave message. Returns their length. */
export function writeRunIdOfLeave(runId: number, buf: Uint8Array, off: number, little: boolean): number {
  writeU32(buf, off, MAGIC, little)
  writeU32(buf, off + MAGIC_LENGTH, runId, little)
  return MAGIC_LENGTH + RUN_ID_LENGTH
}

/** Reads the `len` bytes after the lists of a leave message. */
export function readRunIdOfLeave(buf: Uint8Array, off: number, len: number, little: boolean): number | undefined {
  if (len < MAGIC_LENGTH + RUN_ID_LENGTH || readU32(buf, off, little) !== MAGIC) return undefined
  return readU32(buf, off + MAGIC_LENGTH, little)
}
