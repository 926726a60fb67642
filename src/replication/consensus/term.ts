// Terms and positions of a replicated log, and their comparison. A term identifies the ring in which the log was
// opened; later rings have higher terms. A point identifies the end of a log.

import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'

export interface Term {
  /** Starts at 0, and increases when ring sequence numbers are reset or a recovery is forced. */
  readonly era: number
  /** From `termSequence`. It may exceed the safe integers, so compare it, but do not count with it. */
  readonly seq: number
  readonly nodeId: number
  /** Increases when the same ring needs another election, for example after all holders of the log have left. */
  readonly round: number
}

export const NO_TERM: Term = { era: 0, seq: 0, nodeId: 0, round: 0 }

/** The term sequence numbers that are reserved between one ring sequence number and the next. */
const VIEWS_PER_RING = 2 ** 20
/** The first ring whose terms exceed the safe integers. A node without a state directory starts there in 2038. */
const FIRST_WIDE_RING = 2 ** 53 / VIEWS_PER_RING
/** The terms of all rings stay below this, because ring sequence numbers are safe integers. */
const SEQUENCE_MAX = 2 ** 53 * VIEWS_PER_RING

/**
 * The `seq` of the terms in a view of a ring. It increases with both arguments. Above 2^53, the distance between
 * doubles grows with each power of two, so views are spaced by that distance: by 2 from 2038 on, and by 4 from 2106 on.
 * Wrapping around instead would start an era, which elections take for a forced recovery (election/precedence.ts).
 */
export function termSequence(ringSeq: number, view: number): number {
  let step = 1
  while (ringSeq >= FIRST_WIDE_RING * step) step *= 2
  return ringSeq * VIEWS_PER_RING + view * step
}

/** Below 0 when `a` is the earlier term. */
export function compareTerms(a: Term, b: Term): number {
  return a.era - b.era || a.seq - b.seq || a.nodeId - b.nodeId || a.round - b.round
}

/** True if no term is earlier than the one before it. */
export function areInOrder(terms: readonly Term[]): boolean {
  return terms.every((term, i) => i === 0 || compareTerms(terms[i - 1]!, term) <= 0)
}

/** The term of a round on this ring. It is above all terms that these replicas have seen. */
export function nextTerm(ring: Term, replicas: readonly { readonly seen: Term }[]): Term {
  let era = 0
  for (const { seen } of replicas) era = Math.max(era, seen.era)
  // After all ring id files are lost, old logs would otherwise win over new ones.
  // rule: new-era-when-rings-restart
  for (const { seen } of replicas) if (compareTerms({ ...ring, era }, seen) <= 0) return { ...ring, era: era + 1 }
  return { ...ring, era }
}

export function writeTerm(fields: FieldWriter, term: Term): void {
  fields.u32(term.era)
  fields.u32(term.nodeId)
  fields.u53(term.seq)
  fields.u32(term.round)
}

export function readTerm(fields: FieldReader): Term {
  const era = fields.u32()
  const nodeId = fields.u32()
  const seq = fields.wideInteger(SEQUENCE_MAX)
  return { era, nodeId, seq, round: fields.u32() }
}

/** A running checksum of a log. Equal fingerprints mean equal logs. */
export type Fingerprint = readonly [number, number]

export const NO_FINGERPRINT: Fingerprint = [0, 0]

export function sameFingerprint(a: Fingerprint, b: Fingerprint): boolean {
  return a[0] === b[0] && a[1] === b[1]
}

function mix(hash: number, word: number, factor: number): number {
  const h = Math.imul(hash ^ word, factor)
  return h ^ (h >>> 15)
}

export function addToFingerprint(fingerprint: Fingerprint, words: readonly number[]): Fingerprint {
  let [first, second] = fingerprint
  for (const word of words) {
    first = mix(first, word, 0x9e3779b1)
    second = mix(second, word ^ (first >>> 7), 0x85ebca77)
  }
  return [first >>> 0, second >>> 0]
}

/** A checksum that detects accidental differences. It does not protect against forgery. */
export function checksumOfBytes(bytes: Uint8Array): number {
  const { length } = bytes
  // With an unsigned hash, V8 converts to a double and back for each word, which takes twice as long.
  let hash = length | 0
  let at = 0
  for (; at + 4 <= length; at += 4) {
    hash = mix(hash, bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24), 0x9e3779b1)
  }
  for (; at < length; at++) hash = mix(hash, bytes[at]!, 0x9e3779b1)
  return hash >>> 0
}

export interface LogPoint {
  /** The term of the last entry. */
  readonly term: Term
  readonly length: number
  readonly fingerprint: Fingerprint
}

/** Positive if `a` is the better log: the later term wins, then the longer log. The number of holders is irrelevant. */
export function compareLogs(a: Omit<LogPoint, 'fingerprint'>, b: Omit<LogPoint, 'fingerprint'>): number {
  return /* rule: later-term-wins */ compareTerms(a.term, b.term) || a.length - b.length
}

export function sameLog(a: LogPoint, b: LogPoint): boolean {
  return a.length === b.length && sameFingerprint(a.fingerprint, b.fingerprint)
}

export function writePoint(fields: FieldWriter, point: LogPoint): void {
  writeTerm(fields, point.term)
  fields.u53(point.length)
  fields.fingerprint(point.fingerprint)
}

export function readPoint(fields: FieldReader): LogPoint {
  return { term: readTerm(fields), length: fields.u53(), fingerprint: fields.fingerprint() }
}
