// Where each recent term of a log starts, with the running checksum at that point. Two logs with the same term at one
// index are equal up to it, so this is enough to compare histories whose entries are no longer kept.

import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import { compareTerms, type Fingerprint, readTerm, sameFingerprint, type Term, writeTerm } from './term.js'

/** The number of terms that are remembered. A replica that has missed more is not checked for divergence. */
export const TERMS_MAX = 1024
const START_BYTES = 36

export interface TermStart {
  readonly term: Term
  /** The index of the term's first entry. */
  readonly at: number
  /** The checksum of the log before that entry. */
  readonly before: Fingerprint
}

export class TermIndex {
  #starts: TermStart[] = []

  add(start: TermStart): void {
    this.#starts.push(start)
    if (this.#starts.length > TERMS_MAX) this.#starts.shift()
  }

  /** True if the other log has this term too. A rival state may have opened an equal term, but after other entries. */
  shares(term: Term, other: TermIndex): boolean {
    const [own, theirs] = [this, other].map(index => index.#starts.find(start => compareTerms(start.term, term) === 0))
    return theirs !== undefined && (own === undefined || sameFingerprint(own.before, theirs.before))
  }

  /** The term of the entry at `index`; undefined if it is older than the known terms. */
  termAt(index: number): Term | undefined {
    return this.#starts.findLast(({ at }) => at <= index)?.term
  }

  /** The checksum of the log at that length, if a term ends there. */
  checksumAt(length: number): Fingerprint | undefined {
    return this.#starts.find(({ at }) => at === length + 1)?.before
  }

  /**
   * Returns how many of this log's first `length` entries the other log also has. A log that has passed through an
   * older release has no record of its earlier terms; their entries count as equal only if `isSameState`.
   */
  commonLength(length: number, other: TermIndex, otherLength: number, isSameState: boolean): number {
    const [oldest] = other.#starts
    const trustsUnknown = isSameState || other.#starts.length === TERMS_MAX
    if (oldest === undefined) return trustsUnknown ? length : 0
    let end = length
    for (const { term, at, before } of this.#starts.toReversed()) {
      if (at > end) continue
      const match = other.#starts.findIndex(start => start.at === at && compareTerms(start.term, term) === 0)
      // Two states may have opened the same term (see `#open` in core.ts).
      if (match >= 0 && (isSameState || sameFingerprint(other.#starts[match]!.before, before)))
        return Math.min(end, (other.#starts[match + 1]?.at ?? otherLength + 1) - 1)
      if (at < oldest.at) return trustsUnknown ? Math.min(end, oldest.at - 1) : 0
      end = at - 1
    }
    return trustsUnknown ? end : 0
  }

  write(fields: FieldWriter): void {
    fields.list(this.#starts, ({ term, at, before }) => {
      writeTerm(fields, term)
      fields.u53(at)
      fields.fingerprint(before)
    })
  }

  read(fields: FieldReader): void {
    this.#starts = fields.list(START_BYTES, () => ({
      term: readTerm(fields),
      at: fields.u53(),
      before: fields.fingerprint(),
    }))
  }
}
