// The notices with which the replicas of an application compare their states. They travel in the group of
// ../presence.ts, where release 0.5.0 ignores them. Little-endian.
//
//   kind u32, and then
//   REPORT  1  history as text, epoch f64, asked f64, flags u32, mismatch f64, differing nodes, a verdict (serial f64,
//              index f64, nodes, suspects, disputed), and a range: from f64, to f64, untallied f64, tally u32, and the
//              thrown commands as LEB128 distances, the first one from `from`
//   DIGEST  2  asker (node u32, process u32), request u32, history as text, index f64, hash as text, error as text

import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import type { Member } from '../../connection/core/events.js'
import type { OutcomeRange } from './outcomes.js'

const REPORT = 1
const DIGEST = 2
const Flag = { WHOLE: 1, EXACT: 2, OUTVOTED: 4, ACKNOWLEDGED: 8 } as const

/** The conclusion of a replica from the reports of the others. */
export interface OutcomeFinding {
  /** The first command at which it differs from another replica, or from the majority if it is outvoted. */
  readonly index: number
  readonly isExact: boolean
  /** The nodes of the replicas from which it differs. */
  readonly nodes: readonly number[]
  readonly isOutvoted: boolean
  /** It is outvoted, and has acknowledged that command or a later one. */
  readonly hasAcknowledged: boolean
}

/** The difference that `verify` has found. It has no nodes if there is none. */
export interface VerifyVerdict {
  /** A verdict replaces those with a lower number. */
  readonly serial: number
  /** The states have differed after this command. */
  readonly index: number
  readonly nodes: readonly number[]
  /** The nodes whose states differed from those of a majority of the voters. */
  readonly suspects: readonly number[]
  /** The nodes whose states differed from another, and were not those of a majority. */
  readonly disputed: readonly number[]
}

export const NO_VERDICT: VerifyVerdict = { serial: 0, index: 0, nodes: [], suspects: [], disputed: [] }

export interface OutcomeReport {
  readonly kind: 'report'
  /** The state id. Another history may have other commands at the same indexes. */
  readonly history: string
  readonly epoch: number
  readonly range: OutcomeRange
  /** The range is all that the sender knows. Otherwise it continues that of the previous report. */
  readonly isWhole: boolean
  /** The sender holds a snapshot back until the others have reported up to this command; or 0. */
  readonly asked: number
  readonly finding: OutcomeFinding | undefined
  readonly verdict: VerifyVerdict
}

/** The reply to a request of `verify`. */
export interface Digest {
  readonly kind: 'digest'
  readonly asker: Member
  readonly request: number
  readonly history: string
  readonly index: number
  /** Empty if the state machine has failed with `error`. */
  readonly hash: string
  readonly error: string
}

export function encodeOutcomeReport({
  history,
  epoch,
  range,
  isWhole,
  asked,
  finding,
  verdict,
}: Omit<OutcomeReport, 'kind'>): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(REPORT)
  fields.text(history)
  fields.u53(epoch)
  fields.u53(asked)
  fields.u32(
    (isWhole ? Flag.WHOLE : 0) |
      (finding?.isExact ? Flag.EXACT : 0) |
      (finding?.isOutvoted ? Flag.OUTVOTED : 0) |
      (finding?.hasAcknowledged ? Flag.ACKNOWLEDGED : 0),
  )
  fields.u53(finding?.index ?? 0)
  fields.list(finding?.nodes ?? [], node => fields.u32(node))
  for (const number of [verdict.serial, verdict.index]) fields.u53(number)
  for (const nodes of [verdict.nodes, verdict.suspects, verdict.disputed]) fields.list(nodes, node => fields.u32(node))
  writeRange(fields, range)
  return fields.finish()
}

/** Ends a notice, or the record that is stored beside an image. */
export function writeRange(fields: FieldWriter, range: OutcomeRange): void {
  for (const number of [range.from, range.to, range.untallied]) fields.u53(number)
  fields.u32(range.tally)
  const bytes: number[] = []
  let previous = range.from
  for (const index of range.thrown) {
    let distance = index - previous
    for (; distance >= 128; distance = Math.floor(distance / 128)) bytes.push(128 + (distance % 128))
    bytes.push(distance)
    previous = index
  }
  fields.raw(Uint8Array.from(bytes))
}

export function encodeDigest({ asker, request, history, index, hash, error }: Omit<Digest, 'kind'>): Uint8Array {
  const fields = new FieldWriter()
  for (const number of [DIGEST, asker.nodeId, asker.pid, request]) fields.u32(number)
  fields.text(history)
  fields.u53(index)
  fields.text(hash)
  fields.text(error)
  return fields.finish()
}

/** Returns undefined if the bytes are not a valid notice. */
export function decodeNotice(bytes: Uint8Array): OutcomeReport | Digest | undefined {
  const fields = new FieldReader(bytes)
  const kind = fields.u32()
  const notice = kind === REPORT ? readReport(fields) : kind === DIGEST ? readDigest(fields) : undefined
  return fields.isWhole ? notice : undefined
}

function readReport(fields: FieldReader): OutcomeReport | undefined {
  const [history, epoch, asked] = [fields.text(), fields.u53(), fields.u53()]
  const flags = fields.u32()
  const readNodes = (): readonly number[] => fields.list(4, () => fields.u32())
  const finding = {
    index: fields.u53(),
    nodes: readNodes(),
    isExact: (flags & Flag.EXACT) !== 0,
    isOutvoted: (flags & Flag.OUTVOTED) !== 0,
    hasAcknowledged: (flags & Flag.ACKNOWLEDGED) !== 0,
  }
  const verdict = {
    serial: fields.u53(),
    index: fields.u53(),
    nodes: readNodes(),
    suspects: readNodes(),
    disputed: readNodes(),
  }
  const range = readRange(fields)
  const isWhole = (flags & Flag.WHOLE) !== 0
  return (
    range && {
      kind: 'report',
      history,
      epoch,
      range,
      isWhole,
      asked,
      finding: finding.nodes.length > 0 ? finding : undefined,
      verdict,
    }
  )
}

export function readRange(fields: FieldReader): OutcomeRange | undefined {
  const range = { from: fields.u53(), to: fields.u53(), untallied: fields.u53(), tally: fields.u32() }
  const thrown: number[] = []
  let [index, weight] = [range.from, 1]
  for (const byte of fields.rest()) {
    index += (byte % 128) * weight
    weight = byte < 128 ? 1 : 128 * weight
    if (byte >= 128) continue
    if (index <= (thrown.at(-1) ?? range.from)) return undefined
    thrown.push(index)
  }
  return weight === 1 && index <= range.to ? { ...range, thrown } : undefined
}

function readDigest(fields: FieldReader): Digest {
  const head = { asker: { nodeId: fields.u32(), pid: fields.u32() }, request: fields.u32(), history: fields.text() }
  return { kind: 'digest', ...head, index: fields.u53(), hash: fields.text(), error: fields.text() }
}
