// How a value is written and read, as a value itself: layouts of commands and snapshots that read like a list of their
// fields. In: fields of ../replica/fields.ts. Out: typed records. A reader throws for a word that is none; whether the
// bytes were all there is checked once, at the end. Must not know: what they are for.

import { checkRead, FieldReader, FieldWriter } from './fields.js'

export interface FieldCodec<Value> {
  /** Bounds what a wrong count can make us allocate. */
  readonly leastBytes: number
  write(fields: FieldWriter, value: Value): void
  read(fields: FieldReader): Value
}

export type Decoded<Kind> = Kind extends FieldCodec<infer Value> ? Value : never
type Shape = Readonly<Record<string, FieldCodec<unknown>>>
type RecordFields<Fields extends Shape> = { readonly [Name in keyof Fields]: Decoded<Fields[Name]> }
type VariantOf<Kinds extends Shape> = {
  [Kind in keyof Kinds]: { readonly kind: Kind } & Decoded<Kinds[Kind]>
}[keyof Kinds]

const HALF = 32n

export const U32: FieldCodec<number> = {
  leastBytes: 4,
  write: (fields, value) => fields.u32(value),
  read: fields => fields.u32(),
}
export const U53: FieldCodec<number> = {
  leastBytes: 8,
  write: (fields, value) => fields.u53(value),
  read: fields => fields.u53(),
}
export const U64: FieldCodec<bigint> = {
  leastBytes: 8,
  write: (fields, value) => {
    fields.u32(Number(BigInt.asUintN(32, value)))
    fields.u32(Number(BigInt.asUintN(32, value >> HALF)))
  },
  read: fields => BigInt(fields.u32()) | (BigInt(fields.u32()) << HALF),
}
export const FLAG: FieldCodec<boolean> = {
  leastBytes: 4,
  write: (fields, value) => fields.u32(value ? 1 : 0),
  read: fields => fields.u32() !== 0,
}
export const TEXT: FieldCodec<string> = {
  leastBytes: 4,
  write: (fields, value) => fields.text(value),
  read: fields => fields.text(),
}
/** What is read is a part of the bytes, for those who copy what they keep. */
export const VIEW: FieldCodec<Uint8Array> = {
  leastBytes: 4,
  write: (fields, value) => fields.bytes(value),
  read: fields => fields.bytes(),
}
/** What is read is a copy: the bytes may be a part of something larger. */
export const BYTES: FieldCodec<Uint8Array> = { ...VIEW, read: fields => fields.bytes().slice() }

export function wordOf<Word extends string>(words: readonly Word[]): FieldCodec<Word> {
  return {
    leastBytes: 4,
    write: (fields, value) => fields.u32(words.indexOf(value)),
    read: fields => {
      const word = words[fields.u32()]
      if (word === undefined) throw new RangeError('the bytes have a number that stands for nothing')
      return word
    },
  }
}

export function optional<Value>(codec: FieldCodec<Value>): FieldCodec<Value | undefined> {
  return {
    leastBytes: 4,
    write: (fields, value) => {
      fields.u32(value === undefined ? 0 : 1)
      if (value !== undefined) codec.write(fields, value)
    },
    read: fields => (fields.u32() === 0 ? undefined : codec.read(fields)),
  }
}

export function listOf<Value>(codec: FieldCodec<Value>): FieldCodec<readonly Value[]> {
  return {
    leastBytes: 4,
    write: (fields, values) => fields.list(values, value => codec.write(fields, value)),
    read: fields => fields.list(codec.leastBytes, () => codec.read(fields)),
  }
}

export function recordOf<Fields extends Shape>(shape: Fields): FieldCodec<RecordFields<Fields>> {
  const codecs = Object.entries(shape)
  return {
    leastBytes: codecs.reduce((sum, [, { leastBytes }]) => sum + leastBytes, 0),
    write: (fields, value) => {
      for (const [name, codec] of codecs) codec.write(fields, value[name])
    },
    read: fields => {
      const value: Record<string, unknown> = {}
      for (const [name, codec] of codecs) value[name] = codec.read(fields)
      return value as RecordFields<Fields>
    },
  }
}

/** Records of several kinds, such as commands. The number of each is its place here. */
export function variantOf<Kinds extends Shape>(kinds: Kinds): FieldCodec<VariantOf<Kinds>> {
  const codecs: Shape = kinds
  const names = wordOf(Object.keys(kinds))
  const codec: FieldCodec<{ readonly kind: string }> = {
    leastBytes: 4,
    write: (fields, value) => {
      names.write(fields, value.kind)
      codecs[value.kind]!.write(fields, value)
    },
    read: fields => {
      const kind = names.read(fields)
      return { kind, ...(codecs[kind]!.read(fields) as object) }
    },
  }
  return codec as FieldCodec<unknown> as FieldCodec<VariantOf<Kinds>>
}

export function encodeWith<Value>(codec: FieldCodec<Value>, value: Value): Uint8Array {
  const fields = new FieldWriter()
  codec.write(fields, value)
  return fields.finish()
}

/** Of a snapshot, which begins with its version. Throws a RangeError for another one. `what`: 'the locks'. */
export function checkVersion(snapshot: Uint8Array, expected: number, what: string): void {
  const version = new FieldReader(snapshot).u32()
  if (version !== expected) throw new RangeError(`${what} are of version ${version}, not ${expected}`)
}

/** Throws a RangeError for anything else. */
export function decodeWith<Value>(codec: FieldCodec<Value>, bytes: Uint8Array): Value {
  const fields = new FieldReader(bytes)
  const value = codec.read(fields)
  checkRead(fields)
  return value
}
