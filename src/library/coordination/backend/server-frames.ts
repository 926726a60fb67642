// What programs and the host of shared services say to each other over a stream (host-server.ts, host-link.ts). Each
// connection is for one service. In: values. Out: frames, and back. Little-endian.
//
//   +0 length of the rest u32 | +4 kind u32 | ...
//
//   program   OPEN version u32, service      SUBMIT number f64, command      SYNC number f64
//             BEGIN service, in place of OPEN
//   host      WELCOME node u32, connection u32, snapshot      STATE snapshot      ACTIVE 0 or 1 u32
//             APPLIED node u32, pid u32, number f64, command      LEFT list of node and pid
//             SYNCED number f64      FAILED number f64, error: kind u32, number u32, applied, message
//             BEGUN 0 or 1 u32

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import { MAX_GROUP_MESSAGE_BYTES } from '../../core/assembly.js'
import {
  ClusterError,
  type CommandFate,
  CommandOutdatedError,
  NoQuorumError,
  QueueFullError,
  ResultUnknownError,
} from '../../core/errors.js'
import { type Owner, readOwner, writeOwner } from '../state/tickets.js'

export const SERVER_VERSION = 1
/** A state may have 1 GiB. */
export const SERVER_FRAME_BYTES_MAX = 2 ** 30 + 2 ** 20
export const CLIENT_FRAME_BYTES_MAX = MAX_GROUP_MESSAGE_BYTES + 1024

const Kind = {
  OPEN: 1,
  SUBMIT: 2,
  SYNC: 3,
  BEGIN: 4,
  WELCOME: 16,
  STATE: 17,
  ACTIVE: 18,
  APPLIED: 19,
  LEFT: 20,
  SYNCED: 21,
  FAILED: 22,
  BEGUN: 23,
} as const

export type ClientFrame =
  | { readonly kind: 'open'; readonly version: number; readonly service: string }
  | { readonly kind: 'submit'; readonly number: number; readonly command: Uint8Array }
  | { readonly kind: 'sync'; readonly number: number }
  | { readonly kind: 'begin'; readonly service: string }

export type ServerFrame =
  | { readonly kind: 'welcome'; readonly self: Owner; readonly snapshot: Uint8Array }
  | { readonly kind: 'state'; readonly snapshot: Uint8Array }
  | { readonly kind: 'active'; readonly isActive: boolean }
  | { readonly kind: 'applied'; readonly owner: Owner; readonly number: number; readonly command: Uint8Array }
  | { readonly kind: 'left'; readonly owners: readonly Owner[] }
  | { readonly kind: 'synced'; readonly number: number }
  | { readonly kind: 'begun'; readonly isNeeded: boolean }
  | { readonly kind: 'failed'; readonly number: number; readonly error: Error }

export function encodeFrame(frame: ClientFrame | ServerFrame): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(0)
  writeFrame(fields, frame)
  const bytes = fields.finish()
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, bytes.length - 4, true)
  return bytes
}

function writeFrame(fields: FieldWriter, frame: ClientFrame | ServerFrame): void {
  switch (frame.kind) {
    case 'open':
      fields.u32(Kind.OPEN)
      fields.u32(frame.version)
      fields.text(frame.service)
      break
    case 'submit':
      fields.u32(Kind.SUBMIT)
      fields.u53(frame.number)
      fields.raw(frame.command)
      break
    case 'sync':
    case 'synced':
      fields.u32(frame.kind === 'sync' ? Kind.SYNC : Kind.SYNCED)
      fields.u53(frame.number)
      break
    case 'begin':
      fields.u32(Kind.BEGIN)
      fields.text(frame.service)
      break
    case 'begun':
      fields.u32(Kind.BEGUN)
      fields.u32(frame.isNeeded ? 1 : 0)
      break
    case 'welcome':
      fields.u32(Kind.WELCOME)
      writeOwner(fields, frame.self)
      fields.raw(frame.snapshot)
      break
    case 'state':
      fields.u32(Kind.STATE)
      fields.raw(frame.snapshot)
      break
    case 'active':
      fields.u32(Kind.ACTIVE)
      fields.u32(frame.isActive ? 1 : 0)
      break
    case 'applied':
      fields.u32(Kind.APPLIED)
      writeOwner(fields, frame.owner)
      fields.u53(frame.number)
      fields.raw(frame.command)
      break
    case 'left':
      fields.u32(Kind.LEFT)
      fields.list(frame.owners, owner => writeOwner(fields, owner))
      break
    case 'failed':
      fields.u32(Kind.FAILED)
      fields.u53(frame.number)
      writeError(fields, frame.error)
  }
}

/** Without its length. Undefined for anything else. */
export function decodeFrame(bytes: Uint8Array): ClientFrame | ServerFrame | undefined {
  const fields = new FieldReader(bytes)
  const frame = readFrame(fields, fields.u32())
  return fields.isWhole ? frame : undefined
}

function readFrame(fields: FieldReader, kind: number): ClientFrame | ServerFrame | undefined {
  switch (kind) {
    case Kind.OPEN:
      return { kind: 'open', version: fields.u32(), service: fields.text() }
    case Kind.SUBMIT:
      return { kind: 'submit', number: fields.u53(), command: fields.rest() }
    case Kind.SYNC:
      return { kind: 'sync', number: fields.u53() }
    case Kind.BEGIN:
      return { kind: 'begin', service: fields.text() }
    case Kind.BEGUN:
      return { kind: 'begun', isNeeded: fields.u32() !== 0 }
    case Kind.WELCOME:
      return { kind: 'welcome', self: readOwner(fields), snapshot: fields.rest() }
    case Kind.STATE:
      return { kind: 'state', snapshot: fields.rest() }
    case Kind.ACTIVE:
      return { kind: 'active', isActive: fields.u32() !== 0 }
    case Kind.APPLIED:
      return { kind: 'applied', owner: readOwner(fields), number: fields.u53(), command: fields.rest() }
    case Kind.LEFT:
      return { kind: 'left', owners: fields.list(8, () => readOwner(fields)) }
    case Kind.SYNCED:
      return { kind: 'synced', number: fields.u53() }
    case Kind.FAILED:
      return { kind: 'failed', number: fields.u53(), error: readError(fields) }
    default:
      return undefined
  }
}

/** Those on which the library decides; all others are ClusterErrors. */
const ERRORS = [ClusterError, CommandOutdatedError, ResultUnknownError, NoQuorumError, QueueFullError] as const
const FATES: readonly (CommandFate | undefined)[] = [undefined, 'yes', 'no', 'unknown']

function writeError(fields: FieldWriter, error: Error): void {
  const { number = CsError.LIBRARY, applied } = error as Partial<ClusterError>
  fields.u32(
    Math.max(
      0,
      ERRORS.findLastIndex(kind => error instanceof kind),
    ),
  )
  fields.u32(number)
  fields.u32(FATES.indexOf(applied))
  fields.text(error.message)
}

function readError(fields: FieldReader): Error {
  const kind = ERRORS[fields.u32()] ?? ClusterError
  const number = fields.u32() as CsErrorCode
  const applied = FATES[fields.u32()]
  const error = new ClusterError(number, fields.text())
  if (applied !== undefined) error.applied = applied
  // The message is that of the host; the class is what programs look at.
  return Object.assign(Object.setPrototypeOf(error, kind.prototype), { name: kind.name })
}

/** Cuts a stream into frames. Throws for one that is too long. */
export class FrameReader {
  readonly #maxBytes: number
  readonly #chunks: Uint8Array[] = []
  #bytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** The first chunk, with four bytes at least. */
  #peek(): Uint8Array {
    const first = this.#chunks[0]!
    if (first.length >= 4) return first
    const joined = Buffer.concat(this.#chunks)
    this.#chunks.splice(0, this.#chunks.length, joined)
    return joined
  }

  /** The chunk belongs to the reader from now on. */
  *take(chunk: Uint8Array): Generator<Uint8Array> {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    while (this.#bytes >= 4) {
      const head = this.#peek()
      const length = new DataView(head.buffer, head.byteOffset).getUint32(0, true)
      if (length > this.#maxBytes) throw new RangeError(`a frame of ${length} bytes is too long`)
      if (this.#bytes < 4 + length) return
      const { buffer, byteOffset } = this.#cut(4 + length)
      // A Buffer has a `slice` that copies nothing, and what comes of it would change with the program's values.
      yield new Uint8Array(buffer, byteOffset + 4, length)
    }
  }

  #cut(length: number): Uint8Array {
    const first = this.#chunks[0]!
    const whole = first.length >= length ? first : Buffer.concat(this.#chunks)
    if (whole !== first) this.#chunks.length = 0
    else this.#chunks.shift()
    if (whole.length > length) this.#chunks.unshift(whole.subarray(length))
    this.#bytes -= length
    return whole.subarray(0, length)
  }
}
