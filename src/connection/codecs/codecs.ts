// Declarative codecs for the commands, snapshots and frames of services. A layout is written once, as a list of its
// fields, and provides the encoder, the decoder and the TypeScript type:
//
//   const COMMAND = variantOf({ clear: [2, recordOf({ map: TEXT })] })
//   decodeWith(COMMAND, encodeWith(COMMAND, { kind: 'clear', map: 'jobs' }))
//
// Fields are encoded in the order of their declaration, so that order is part of the wire format. An invalid tag throws
// a RangeError at once; truncated input and trailing bytes are detected after the last field (see fields.ts).

import { checkRead, FieldReader, FieldWriter } from './fields.js'

export interface FieldCodec<Value> {
  /** A lower bound of the encoded size. It limits the allocation that a corrupt list count can cause. */
  readonly minBytes: number
  write(fields: FieldWriter, value: Value): void
  read(fields: FieldReader): Value
}

export type Decoded<Codec> = Codec extends FieldCodec<infer Value> ? Value : never
type Shape = Readonly<Record<string, FieldCodec<unknown>>>
type RecordFields<Fields extends Shape> = { readonly [Name in keyof Fields]: Decoded<Fields[Name]> }
type VariantRows = Readonly<Record<string, readonly [tag: number, record: FieldCodec<object>]>>
type VariantOf<Rows extends VariantRows> = {
  [Kind in keyof Rows]: { readonly kind: Kind } & Decoded<Rows[Kind][1]>
}[keyof Rows]

const INVALID_TAG = 'malformed data: unknown tag'

export const U32: FieldCodec<number> = {
  minBytes: 4,
  write: (fields, value) => fields.u32(value),
  read: fields => fields.u32(),
}
/** A non-negative safe integer, encoded as a double. */
export const U53: FieldCodec<number> = {
  minBytes: 8,
  write: (fields, value) => fields.u53(value),
  read: fields => fields.u53(),
}
export const U64: FieldCodec<bigint> = {
  minBytes: 8,
  write: (fields, value) => {
    fields.u32(Number(BigInt.asUintN(32, value)))
    fields.u32(Number(BigInt.asUintN(32, value >> 32n)))
  },
  read: fields => BigInt(fields.u32()) | (BigInt(fields.u32()) << 32n),
}
/** A boolean encoded as a u32. Any value but 0 decodes as true. */
export const FLAG: FieldCodec<boolean> = {
  minBytes: 4,
  write: (fields, value) => fields.u32(value ? 1 : 0),
  read: fields => fields.u32() !== 0,
}
/** Only 1 decodes as true. Not interchangeable with FLAG: replicas of all versions must decode the same values. */
export const STRICT_FLAG: FieldCodec<boolean> = { ...FLAG, read: fields => fields.u32() === 1 }
/** Length-prefixed UTF-8. */
export const TEXT: FieldCodec<string> = {
  minBytes: 4,
  write: (fields, value) => fields.text(value),
  read: fields => fields.text(),
}
/** Length-prefixed bytes, decoded as a view of the input. A caller that retains them must copy them. */
export const VIEW: FieldCodec<Uint8Array> = {
  minBytes: 4,
  write: (fields, value) => fields.bytes(value),
  read: fields => fields.bytes(),
}
/** Length-prefixed bytes, decoded as a copy. */
export const BYTES: FieldCodec<Uint8Array> = { ...VIEW, read: fields => fields.bytes().slice() }
/** All remaining bytes, decoded as a view of the input. Must be the last field. */
export const REST: FieldCodec<Uint8Array> = {
  minBytes: 0,
  write: (fields, value) => fields.raw(value),
  read: fields => fields.rest(),
}

/** One of the given strings, encoded as its index. */
export function enumOf<Name extends string>(names: readonly Name[]): FieldCodec<Name> {
  return {
    minBytes: 4,
    write: (fields, value) => fields.u32(names.indexOf(value)),
    read: fields => {
      const name = names[fields.u32()]
      if (name === undefined) throw new RangeError(INVALID_TAG)
      return name
    },
  }
}

/** A flag, followed by the value if it is present. */
export function optional<Value>(codec: FieldCodec<Value>): FieldCodec<Value | undefined> {
  return {
    minBytes: 4,
    write: (fields, value) => {
      fields.u32(value === undefined ? 0 : 1)
      if (value !== undefined) codec.write(fields, value)
    },
    read: fields => (fields.u32() === 0 ? undefined : codec.read(fields)),
  }
}

/** A u32 count, followed by the elements. */
export function listOf<Value>(codec: FieldCodec<Value>): FieldCodec<readonly Value[]> {
  return {
    minBytes: 4,
    write: (fields, values) => fields.list(values, value => codec.write(fields, value)),
    read: fields => fields.list(codec.minBytes, () => codec.read(fields)),
  }
}

/** The fields in order, without padding. The encoder ignores other properties of the value. */
export function recordOf<Fields extends Shape>(shape: Fields): FieldCodec<RecordFields<Fields>> {
  const names = Object.keys(shape)
  const codecs = Object.values(shape)
  const minBytes = codecs.reduce((sum, codec) => sum + codec.minBytes, 0)
  return {
    minBytes,
    write: (fields, value) => {
      for (let i = 0; i < names.length; i++) codecs[i]!.write(fields, value[names[i]!])
    },
    read: fields => {
      const value: Record<string, unknown> = {}
      for (let i = 0; i < names.length; i++) value[names[i]!] = codecs[i]!.read(fields)
      return value as RecordFields<Fields>
    },
  }
}

export interface VariantCodec<Rows extends VariantRows> extends FieldCodec<VariantOf<Rows>> {
  /** Returns a predicate that checks whether an encoded value is of one of these kinds. It reads only the tag. */
  hasKind(...kinds: readonly (keyof Rows)[]): (bytes: Uint8Array) => boolean
}

/**
 * A tagged union, such as the commands of a service. Each row is `kind: [tag, record]`: the u32 tag precedes the record
 * on the wire, and `kind` identifies it in the value. `describeUnknown` gives the error message for any other tag.
 */
export function variantOf<Rows extends VariantRows>(
  rows: Rows,
  describeUnknown: (tag: number) => string = () => INVALID_TAG,
): VariantCodec<Rows> {
  const variants = Object.entries(rows).map(([kind, [tag, record]]) => ({ kind, tag, record }))
  const byKind = new Map(variants.map(variant => [variant.kind, variant]))
  const byTag = new Map(variants.map(variant => [variant.tag, variant]))
  if (byTag.size < byKind.size) throw new Error('two variants have the same tag')
  return {
    minBytes: 4,
    hasKind: (...kinds) => {
      const tags = new Set(kinds.map(kind => rows[kind]![0]))
      return bytes => tags.has(new FieldReader(bytes).u32())
    },
    write: (fields, value) => {
      const { tag, record } = byKind.get(value.kind as string)!
      fields.u32(tag)
      record.write(fields, value)
    },
    read: fields => {
      const tag = fields.u32()
      const variant = byTag.get(tag)
      if (variant === undefined) throw new RangeError(describeUnknown(tag))
      // The record is a new object, so it can be extended in place. A spread would be slower than the decoding.
      const value: { kind?: string } = variant.record.read(fields)
      value.kind = variant.kind
      return value as VariantOf<Rows>
    },
  }
}

/** The error message for an unknown command tag. Pass this function to `variantOf` as `describeUnknown`. */
export function unknownCommand(tag: number): string {
  return `unknown command: ${tag}`
}

/** A value that is encoded as another type. `decode` may throw a RangeError to reject the input. */
export function mapped<Wire, Value>(
  codec: FieldCodec<Wire>,
  convert: { encode(value: Value): NoInfer<Wire>; decode(wire: Wire): Value },
): FieldCodec<Value> {
  return {
    minBytes: codec.minBytes,
    write: (fields, value) => codec.write(fields, convert.encode(value)),
    read: fields => convert.decode(codec.read(fields)),
  }
}

/** A u32 length, followed by the value. It is decoded from a copy, so views in it do not retain the whole input. */
export function sized<Value>(codec: FieldCodec<Value>): FieldCodec<Value> {
  return {
    minBytes: 4 + codec.minBytes,
    write: (fields, value) => fields.sized(() => codec.write(fields, value)),
    read: fields => decodeWith(codec, BYTES.read(fields)),
  }
}

/** A constant u32, such as a magic number, followed by the value. Any other number throws a RangeError. */
export function prefixed<Value>(
  prefix: number,
  codec: FieldCodec<Value>,
  describeMismatch: (found: number) => string = () => INVALID_TAG,
): FieldCodec<Value> {
  return {
    minBytes: 4 + codec.minBytes,
    write: (fields, value) => {
      fields.u32(prefix)
      codec.write(fields, value)
    },
    read: fields => {
      const found = fields.u32()
      if (found !== prefix) throw new RangeError(describeMismatch(found))
      return codec.read(fields)
    },
  }
}

/** A snapshot that starts with its format version. `subject` names it in the error message, e.g. 'the locks'. */
export function versioned<Value>(version: number, subject: string, codec: FieldCodec<Value>): FieldCodec<Value> {
  return prefixed(version, codec, found => `${subject} have format version ${found}, not ${version}`)
}

/** Encodes a value. The result may be a view of a pooled block: copy it to retain it. */
export function encodeWith<Value>(codec: FieldCodec<Value>, value: NoInfer<Value>): Uint8Array {
  const fields = FieldWriter.singleUse()
  codec.write(fields, value)
  return fields.finish()
}

/** Decodes a value. Throws a RangeError for malformed input. */
export function decodeWith<Value>(codec: FieldCodec<Value>, bytes: Uint8Array): Value {
  const fields = new FieldReader(bytes)
  const value = codec.read(fields)
  checkRead(fields)
  return value
}

/** Like `decodeWith`, but returns undefined for malformed input. */
export function tryDecodeWith<Value>(codec: FieldCodec<Value>, bytes: Uint8Array): Value | undefined {
  try {
    return decodeWith(codec, bytes)
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}
