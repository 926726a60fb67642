import { fc } from './properties.js'

const RANGES = [
  [0, 0x7f],
  [0x80, 0x7ff],
  [0x800, 0xd7ff],
  [0xe000, 0xffff],
  [0x10000, 0x10ffff],
] as const

/** Any Unicode character, of each UTF-8 length. The 'binary' unit of fast-check takes a second to set up. */
export const anyCharacter = fc
  .oneof(...RANGES.map(([min, max]) => fc.integer({ min, max })))
  .map(code => String.fromCodePoint(code))
