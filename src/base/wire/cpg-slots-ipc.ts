// An extension of cpg-ipc.ts: many memberships on one IPC connection. Each has a slot, a number that the client picks.
// Requests and events carry it in the padding after their id. Responses come in order, and need none.

import { readU32, writeU32 } from './cursor.js'

/** A key in the statistics map. Its presence shows that the daemon supports slots. */
export const CPG_SLOTS_KEY = 'stats.cpg.slots'
/** A JOIN flag: this request and all later ones have a slot. C clients leave the padding uninitialised. */
export const JOIN_IN_SLOT = 0x400
/** The slots of one connection. A JOIN opens a slot, and a FINALIZE frees it. */
export const CPG_SLOTS_MAX = 32_768

const SLOT = 4

export function readCpgSlot(buf: Uint8Array, off: number): number {
  return readU32(buf, off + SLOT, true)
}

/** Changes the message, and returns it. */
export function setCpgSlot(message: Uint8Array, slot: number): Uint8Array {
  writeU32(message, SLOT, slot, true)
  return message
}
