// The packets with which one node fetches the report of another (engine/node/survey.ts), and the keys through which
// clients start a survey and read its result. All numbers are little-endian.
//
//   0      1           5          9         13       17
//   | kind | survey id | position | total   | length | bytes
//   | u8   | u32       | u32      | u32     | u32    |
//
// Only a part has bytes. The length is explicit, because the encryption of 1.4 may append some.

import { readU32, writeU32 } from './cursor.js'

/** A hidden key of the statistics map. Writing to it starts a survey, unless one runs. Its value is a SurveyStatus. */
export const SURVEY_KEY = 'stats.explain.survey'
/** A report is printable ASCII, and fits into one value of the map. */
export const REPORT_LENGTH_MAX = 16_000
/** Small enough for any path, since the survey must also work while large packets are dropped. */
export const REPORT_PART_MAX = 512

export interface SurveyStatus {
  readonly localNodeId: number
  readonly started: number
  readonly completed: number
  /** The members of the last completed survey: those with a report, those that did not reply, and those not asked. */
  readonly answered: readonly number[]
  readonly silent: readonly number[]
  readonly unsupported: readonly number[]
}

/** The hidden key that holds a node's report from the last completed survey. */
export function reportKey(nodeId: number): string {
  return `${SURVEY_KEY}.${nodeId}`
}

export type SurveyPacket = { readonly id: number; readonly position: number } & (
  | { readonly kind: 'request' | 'ping' | 'pong' | 'frame' }
  | { readonly kind: 'part'; readonly total: number; readonly text: string }
)

/** In the order of their numbers, from 1. A pong and a padded frame answer a ping. 0.5.0 ignores all three. */
const KINDS = ['request', 'part', 'ping', 'pong', 'frame'] as const
const ID = 1
const POSITION = 5
const TOTAL = 9
const LENGTH = 13
const BYTES = 17

export function writeSurveyPacket(packet: SurveyPacket): Uint8Array {
  const { text, total } = packet.kind === 'part' ? packet : { text: '', total: 0 }
  const buf = new Uint8Array(BYTES + text.length)
  buf[0] = KINDS.indexOf(packet.kind) + 1
  writeU32(buf, ID, packet.id, true)
  writeU32(buf, POSITION, packet.position, true)
  writeU32(buf, TOTAL, total, true)
  writeU32(buf, LENGTH, text.length, true)
  for (let i = 0; i < text.length; i++) buf[BYTES + i] = text.charCodeAt(i)
  return buf
}

/** Returns undefined for a malformed packet, or one of an unknown kind. */
export function readSurveyPacket(buf: Uint8Array): SurveyPacket | undefined {
  if (buf.length < BYTES) return undefined
  const [id, position] = [readU32(buf, ID, true), readU32(buf, POSITION, true)]
  const kind = KINDS[buf[0]! - 1]
  if (kind !== 'part') return kind && { kind, id, position }
  const [total, length] = [readU32(buf, TOTAL, true), readU32(buf, LENGTH, true)]
  if (length === 0 || length > REPORT_PART_MAX || BYTES + length > buf.length) return undefined
  if (total > REPORT_LENGTH_MAX || position + length > total) return undefined
  const text = String.fromCharCode(...buf.subarray(BYTES, BYTES + length))
  return /^[ -~]+$/.test(text) ? { kind: 'part', id, position, total, text } : undefined
}
