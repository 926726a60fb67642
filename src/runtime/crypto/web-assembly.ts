// Writes WebAssembly, so that a loop over words runs at the speed of compiled C without a compiler in the build. Code
// is nested like the expressions that it computes: add(variable(0), i32(1)). Every value is an integer of 32 bits.

export type Code = readonly number[]

/** The index of a WebAssembly local: the parameters come first, then the local variables. */
export type Local = number

export const i32 = (value: number): Code => [0x41, ...signed(value | 0)]
export const variable = (local: Local): Code => [0x20, local]
export const assign = (local: Local, value: Code): Code => [...value, 0x21, local]
/** Assigns a variable and evaluates to the assigned value. */
export const tee = (local: Local, value: Code): Code => [...value, 0x22, local]

export const add = operator(0x6a)
export const xor = operator(0x73)
export const shiftLeft = operator(0x74)
export const shiftRight = operator(0x76)
export const rotateRight = operator(0x78)
export const atLeast = operator(0x4f)

/** The word at `address`, which need not be aligned, plus `offset` bytes. */
export const load = (address: Code, offset = 0): Code => [...address, 0x28, 0, ...unsigned(offset)]
export const store = (address: Code, value: Code, offset = 0): Code => [
  ...address,
  ...value,
  0x36,
  0,
  ...unsigned(offset),
]

/** A loop that runs until a `breakIf` fires. The `breakIf` must be directly in the body, not in a nested block. */
export const repeat = (body: readonly Code[]): Code => [
  ...[0x02, 0x40, 0x03, 0x40],
  ...body.flat(),
  ...[0x0c, 0, 0x0b, 0x0b],
]
export const breakIf = (condition: Code): Code => [...condition, 0x0d, 1]

export interface WasmFunction {
  readonly name: string
  readonly parameters: number
  readonly locals: number
  readonly body: readonly Code[]
}

interface Instance {
  readonly exports: Readonly<Record<string, unknown>>
}

interface Runtime {
  readonly Module: new (bytes: Uint8Array) => object
  readonly Instance: new (module: object) => Instance
}

const PAGE_BYTES = 65536

/**
 * Builds and instantiates a module. Returns its functions by name and their shared memory of at least `memoryBytes`
 * bytes.
 */
export function instantiate(functions: readonly WasmFunction[], memoryBytes: number): Instance['exports'] {
  const pages = Math.ceil(memoryBytes / PAGE_BYTES)
  const integers = (count: number) => vector(new Array<Code>(count).fill([0x7f]))
  const module = Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...section(1, vector(functions.map(({ parameters }) => [0x60, ...integers(parameters), 0]))),
    ...section(3, vector(functions.map((_, index) => [index]))),
    ...section(5, vector([[1, ...unsigned(pages), ...unsigned(pages)]])),
    ...section(
      7,
      vector([[...text('memory'), 2, 0], ...functions.map(({ name }, index) => [...text(name), 0, index])]),
    ),
    ...section(10, vector(functions.map(({ locals, body }) => sized([1, locals, 0x7f, ...body.flat(), 0x0b])))),
  ])
  const { WebAssembly } = globalThis as unknown as { readonly WebAssembly: Runtime }
  return new WebAssembly.Instance(new WebAssembly.Module(module)).exports
}

function operator(code: number): (first: Code, ...others: readonly Code[]) => Code {
  return (first, ...others) => [...first, ...others.flatMap(other => [...other, code])]
}

function section(id: number, content: Code): Code {
  return [id, ...sized(content)]
}

function sized(content: Code): Code {
  return [...unsigned(content.length), ...content]
}

function vector(items: readonly Code[]): Code {
  return [...unsigned(items.length), ...items.flat()]
}

function text(value: string): Code {
  return sized([...value].map(character => character.charCodeAt(0)))
}

/** LEB128: seven bits a byte, the lowest first. */
function unsigned(value: number): Code {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)]
}

function signed(value: number): Code {
  return value >= -0x40 && value < 0x40 ? [value & 0x7f] : [(value & 0x7f) | 0x80, ...signed(value >> 7)]
}
