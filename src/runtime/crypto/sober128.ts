// The SOBER-128 stream cipher, with which corosync 1.x encrypts packets and derives their keys (spec: legacy 24). In:
// keys and salts. Out: bytes XORed with the keystream. All of them are in the memory of a WebAssembly module, whose
// code this file generates.
//
// The shift register is held in seventeen variables. Steps are unrolled and do not move the values: each step uses the
// variables rotated by one position, so the assignment repeats after seventeen steps.

import { UnavailableAlgorithmError } from './primitives.js'
import { SALT_BYTES } from './salts.js'
import {
  add,
  assign,
  atLeast,
  breakIf,
  type Code,
  i32,
  instantiate,
  type Local,
  load,
  repeat,
  rotateRight,
  shiftLeft,
  shiftRight,
  store,
  tee,
  variable,
  type WasmFunction,
  xor,
} from './web-assembly.js'

const REGISTER = 17
const FIRST_CONSTANT = 0x6996c53a

// Offsets of the lookup tables in the module's memory.
const SUBSTITUTIONS = 0
const MULTIPLES = 1024
/** The offset of the initial cipher state, before any key is loaded. */
const BLANK = 2048
/** Where the caller's part of the memory begins. */
export const SOBER_FREE = 4096

/**
 * The cipher's functions. Keys, salts and texts are passed as offsets in `memory`; offsets of words are multiples of
 * four.
 */
export interface Sober128 {
  readonly memory: { readonly buffer: ArrayBuffer }
  /** Expands a key of 128 bytes into a cipher state of 72 bytes. */
  key128(key: number, state: number): void
  /** Expands a key of 16 bytes into a cipher state. */
  key16(key: number, state: number): void
  /** XORs the words from `at` to `end` with the keystream of a state and a salt of 16 bytes. */
  stream(state: number, salt: number, at: number, end: number): void
}

// The WebAssembly local variables of every generated function. Indexes 0 to 3 are reserved for parameters.
const CONSTANT: Local = 4
const SPARE: Local = 5
const FOUND: Local = 6
const FIRST: Local = 7
const LOCALS = FIRST + REGISTER

/** The local variable that holds position `index` of the shift register after `steps` steps. */
function place(steps: number, index: number): Local {
  return FIRST + ((steps + index) % REGISTER)
}

function word(steps: number, index: number): Code {
  return variable(place(steps, index))
}

function lookUp(table: number, value: Code): Code {
  return load(shiftLeft(shiftRight(value, i32(24)), i32(2)), table)
}

/** The code for one shift register step, after `steps` earlier ones. */
function step(steps: number): Code {
  const product = lookUp(MULTIPLES, word(steps, 0))
  const next = xor(word(steps, 15), word(steps, 4), shiftLeft(word(steps, 0), i32(8)), product)
  return assign(place(steps, REGISTER), next)
}

/** The code that computes one word of keystream. */
function filter(steps: number): Code {
  const substituted = (value: Code) => xor(tee(SPARE, value), lookUp(SUBSTITUTIONS, variable(SPARE)))
  const first = rotateRight(substituted(add(word(steps, 0), word(steps, 16))), i32(8))
  const second = add(xor(add(first, word(steps, 1)), variable(CONSTANT)), word(steps, 6))
  return add(substituted(second), word(steps, 13))
}

function addTo(local: Local, value: Code): Code {
  return assign(local, add(variable(local), value))
}

function readState(state: Code): Code {
  const registers = Array.from({ length: REGISTER }, (_, index) => assign(place(0, index), load(state, index * 4)))
  return [...registers.flat(), ...assign(CONSTANT, load(state, REGISTER * 4))]
}

/** The code that mixes a key or a salt into the register. */
function absorb(bytes: Code, length: number): Code {
  const words = length / 4
  const code: Code[] = []
  for (let steps = 0; steps < words + REGISTER; steps++) {
    if (steps < words) code.push(addTo(place(steps, 15), load(bytes, steps * 4)))
    if (steps === words) code.push(addTo(place(steps, 15), i32(length)))
    code.push(step(steps), assign(place(steps + 1, 4), xor(word(steps + 1, 4), filter(steps + 1))))
  }
  return code.flat()
}

function key(length: number): WasmFunction {
  const [from, state] = [variable(0), variable(1)]
  const steps = length / 4 + REGISTER
  // More than one step is rarely needed here, so this loop simply moves the register's values.
  const shift = Array.from({ length: REGISTER - 1 }, (_, index) => assign(place(steps, index), word(steps, index + 1)))
  return {
    name: `key${length}`,
    parameters: 2,
    locals: LOCALS - 2,
    body: [
      readState(i32(BLANK)),
      absorb(from, length),
      repeat([
        step(steps),
        assign(SPARE, word(steps, REGISTER)),
        ...shift,
        assign(place(steps, REGISTER - 1), variable(SPARE)),
        assign(FOUND, filter(steps)),
        breakIf(atLeast(variable(FOUND), i32(0x0100_0000))),
      ]),
      ...Array.from({ length: REGISTER }, (_, index) => store(state, word(steps, index), index * 4)),
      store(state, variable(FOUND), REGISTER * 4),
    ],
  }
}

function stream(): WasmFunction {
  const [state, salt, at, end] = [variable(0), variable(1), 2, variable(3)]
  const begin = SALT_BYTES / 4 + REGISTER
  const wordAfter = (steps: number) => [
    step(steps),
    store(variable(at), xor(load(variable(at)), filter(steps + 1))),
    addTo(at, i32(4)),
    breakIf(atLeast(variable(at), end)),
  ]
  return {
    name: 'stream',
    parameters: 4,
    locals: LOCALS - 4,
    body: [
      readState(state),
      absorb(salt, SALT_BYTES),
      repeat(Array.from({ length: REGISTER }, (_, index) => wordAfter(begin + index)).flat()),
    ],
  }
}

/** Multiplies a byte by four constants in GF(2^8), and packs the products into one word. */
function multiples(value: number): number {
  const product = (factor: number) => {
    let result = 0
    for (let bit = 7; bit >= 0; bit--) {
      result = (result << 1) ^ (result & 0x80 ? 0x14d : 0) ^ ((factor >> bit) & 1 ? value : 0)
    }
    return result
  }
  return (product(0xd0) << 24) | (product(0x2b) << 16) | (product(0x43) << 8) | product(0x67)
}

/** Creates the cipher, with a memory of at least `end` bytes. Throws UnavailableAlgorithmError. */
export function createSober128(end: number): Sober128 {
  if (!('WebAssembly' in globalThis)) {
    throw new UnavailableAlgorithmError('SOBER-128', {
      reason: 'secauth of corosync 1.4 (SOBER-128) needs WebAssembly, which Node.js does not have with --jitless',
      help: 'run Node.js without --jitless, and the daemon without MemoryDenyWriteExecute',
    })
  }
  const functions = instantiate([key(128), key(16), stream()], end) as unknown as Sober128
  // WebAssembly memory is little endian on every machine.
  const words = new DataView(functions.memory.buffer)
  const write = (at: number, values: readonly number[]) => {
    for (const [index, value] of values.entries()) words.setInt32(at + index * 4, value, true)
  }
  write(SUBSTITUTIONS, SUBSTITUTION_TABLE)
  write(
    MULTIPLES,
    Array.from({ length: 256 }, (_, value) => multiples(value)),
  )
  const fibonacci = [1, 1]
  while (fibonacci.length < REGISTER) fibonacci.push(fibonacci.at(-1)! + fibonacci.at(-2)!)
  write(BLANK, [...fibonacci, FIRST_CONSTANT])
  return functions
}

const SUBSTITUTION_TABLE = [
  0xa3aa1887, 0xd65e435c, 0x0b65c042, 0x800e6ef4, 0xfc57ee20, 0x4d84fed3, 0xf066c502, 0xf354e8ae, 0xbb2ee9d9,
  0x281f38d4, 0x1f829b5d, 0x735cdf3c, 0x95864249, 0xbc2e3963, 0xa1f4429f, 0xf6432c35, 0xf7f40325, 0x3cc0dd70,
  0x5f973ded, 0x9902dc5e, 0xda175b42, 0x590012bf, 0xdc94d78c, 0x39aab26b, 0x4ac11b9a, 0x8c168146, 0xc3ea8ec5,
  0x058ac28f, 0x52ed5c0f, 0x25b4101c, 0x5a2db082, 0x370929e1, 0x2a1843de, 0xfe8299fc, 0x202fbc4b, 0x833915dd,
  0x33a803fa, 0xd446b2de, 0x46233342, 0x4fcee7c3, 0x3ad607ef, 0x9e97ebab, 0x507f859b, 0xe81f2e2f, 0xc55b71da,
  0xd7e2269a, 0x1339c3d1, 0x7ca56b36, 0xa6c9def2, 0xb5c9fc5f, 0x5927b3a3, 0x89a56ddf, 0xc625b510, 0x560f85a7,
  0xace82e71, 0x2ecb8816, 0x44951e2a, 0x97f5f6af, 0xdfcbc2b3, 0xce4ff55d, 0xcb6b6214, 0x2b0b83e3, 0x549ea6f5,
  0x9de041af, 0x792f1f17, 0xf73b99ee, 0x39a65ec0, 0x4c7016c6, 0x857709a4, 0xd6326e01, 0xc7b280d9, 0x5cfb1418,
  0xa6aff227, 0xfd548203, 0x506b9d96, 0xa117a8c0, 0x9cd5bf6e, 0xdcee7888, 0x61fcfe64, 0xf7a193cd, 0x050d0184,
  0xe8ae4930, 0x88014f36, 0xd6a87088, 0x6bad6c2a, 0x1422c678, 0xe9204de7, 0xb7c2e759, 0x0200248e, 0x013b446b,
  0xda0d9fc2, 0x0414a895, 0x3a6cc3a1, 0x56fef170, 0x86c19155, 0xcf7b8a66, 0x551b5e69, 0xb4a8623e, 0xa2bdfa35,
  0xc4f068cc, 0x573a6acd, 0x6355e936, 0x03602db9, 0x0edf13c1, 0x2d0bb16d, 0x6980b83c, 0xfeb23763, 0x3dd8a911,
  0x01b6bc13, 0xf55579d7, 0xf55c2fa8, 0x19f4196e, 0xe7db5476, 0x8d64a866, 0xc06e16ad, 0xb17fc515, 0xc46feb3c,
  0x8bc8a306, 0xad6799d9, 0x571a9133, 0x992466dd, 0x92eb5dcd, 0xac118f50, 0x9fafb226, 0xa1b9cef3, 0x3ab36189,
  0x347a19b1, 0x62c73084, 0xc27ded5c, 0x6c8bc58f, 0x1cdde421, 0xed1e47fb, 0xcdcc715e, 0xb9c0ff99, 0x4b122f0f,
  0xc4d25184, 0xaf7a5e6c, 0x5bbf18bc, 0x8dd7c6e0, 0x5fb7e420, 0x521f523f, 0x4ad9b8a2, 0xe9da1a6b, 0x97888c02,
  0x19d1e354, 0x5aba7d79, 0xa2cc7753, 0x8c2d9655, 0x19829da1, 0x531590a7, 0x19c1c149, 0x3d537f1c, 0x50779b69,
  0xed71f2b7, 0x463c58fa, 0x52dc4418, 0xc18c8c76, 0xc120d9f0, 0xafa80d4d, 0x3b74c473, 0xd09410e9, 0x290e4211,
  0xc3c8082b, 0x8f6b334a, 0x3bf68ed2, 0xa843cc1b, 0x8d3c0ff3, 0x20e564a0, 0xf8f55a4f, 0x2b40f8e7, 0xfea7f15f,
  0xcf00fe21, 0x8a6d37d6, 0xd0d506f1, 0xade00973, 0xefbbde36, 0x84670fa8, 0xfa31ab9e, 0xaedab618, 0xc01f52f5,
  0x6558eb4f, 0x71b9e343, 0x4b8d77dd, 0x8cb93da6, 0x740fd52d, 0x425412f8, 0xc5a63360, 0x10e53ad0, 0x5a700f1c,
  0x8324ed0b, 0xe53dc1ec, 0x1a366795, 0x6d549d15, 0xc5ce46d7, 0xe17abe76, 0x5f48e0a0, 0xd0f07c02, 0x941249b7,
  0xe49ed6ba, 0x37a47f78, 0xe1cfffbd, 0xb007ca84, 0xbb65f4da, 0xb59f35da, 0x33d2aa44, 0x417452ac, 0xc0d674a7,
  0x2d61a46a, 0xdc63152a, 0x3e12b7aa, 0x6e615927, 0xa14fb118, 0xa151758d, 0xba81687b, 0xe152f0b3, 0x764254ed,
  0x34c77271, 0x0a31acab, 0x54f94aec, 0xb9e994cd, 0x574d9e81, 0x5b623730, 0xce8a21e8, 0x37917f0b, 0xe8a9b5d6,
  0x9697adf8, 0xf3d30431, 0x5dcac921, 0x76b35d46, 0xaa430a36, 0xc2194022, 0x22bca65e, 0xdaec70ba, 0xdfaea8cc,
  0x777bae8b, 0x242924d5, 0x1f098a5a, 0x4b396b81, 0x55de2522, 0x435c1cb8, 0xaeb8fe1d, 0x9db3c697, 0x5b164f83,
  0xe0c16376, 0xa319224c, 0xd0203b35, 0x433ac0fe, 0x1466a19a, 0x45f0b24f, 0x51fda998, 0xc0d52d71, 0xfa0896a8,
  0xf9e6053f, 0xa4b0d300, 0xd499cbcc, 0xb95e3d40,
]
