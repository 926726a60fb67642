// Decodes log messages as libqb stores them: a printf format, followed by its arguments in the memory layout of a
// 64-bit host. In: such bytes, possibly damaged. Out: the formatted text. Conversions that libqb cannot store, and
// invalid ones, are left unchanged.

import { readText } from './text.js'

/** Matches a printf conversion: flags, width, precision, size and kind. */
const CONVERSION = /%([-+ #0]*)(\*|\d*)(?:\.(\*|-?\d*))?(ll|[lzjt]|)([diouxXcspfFeEgG%])/g
/** The maximum length of formatted values. libqb never writes longer text, whatever the format. */
const TEXT_MAX = 512

interface Conversion {
  readonly flags: string
  readonly width: number
  /** The precision; undefined if the conversion gives none. */
  readonly precision: number | undefined
  readonly kind: string
}

export function storedText(bytes: Uint8Array): string {
  const formatEnd = endOfString(bytes, 0)
  const values = new Values(bytes, formatEnd + 1)
  let room = TEXT_MAX
  const text = readText(bytes, 0, formatEnd).replace(
    CONVERSION,
    (_, flags: string, width: string, precision: string | undefined, size: string, kind: string) => {
      if (kind === '%') return '%'
      if (room <= 0) return ''
      const conversion = {
        kind,
        // A negative width argument means left alignment, like the `-` flag.
        ...paddingOf(flags, width === '*' ? values.int() : Number(width)),
        precision: limited(precision === '*' ? values.int() : precision === undefined ? undefined : Number(precision)),
      }
      const piece = padded(converted(conversion, size, values), conversion)
      room -= piece.length
      return piece
    },
  )
  // The C engine strips one trailing newline.
  return text.endsWith('\n') ? text.slice(0, -1) : text
}

function paddingOf(flags: string, width: number): Pick<Conversion, 'flags' | 'width'> {
  return { flags: width < 0 ? `${flags}-` : flags, width: Math.min(Math.abs(width), TEXT_MAX) }
}

function limited(precision: number | undefined): number | undefined {
  return precision === undefined || precision < 0 ? undefined : Math.min(precision, TEXT_MAX)
}

/** Reads the stored arguments in order. Those past the end are zero or empty. */
class Values {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at: number

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#at = at
  }

  #take(length: number): number | undefined {
    const at = this.#at
    this.#at += length
    return this.#at <= this.#bytes.length ? at : undefined
  }

  int(): number {
    const at = this.#take(4)
    return at === undefined ? 0 : this.#view.getInt32(at, true)
  }

  long(): bigint {
    const at = this.#take(8)
    return at === undefined ? 0n : this.#view.getBigInt64(at, true)
  }

  double(): number {
    const at = this.#take(8)
    return at === undefined ? 0 : this.#view.getFloat64(at, true)
  }

  character(): string {
    const at = this.#take(1)
    return at === undefined ? '' : readText(this.#bytes, at, 1)
  }

  string(): string {
    const at = Math.min(this.#at, this.#bytes.length)
    const end = endOfString(this.#bytes, at)
    this.#at = end + 1
    return readText(this.#bytes, at, end - at)
  }
}

function endOfString(bytes: Uint8Array, at: number): number {
  const end = bytes.indexOf(0, at)
  return end < 0 ? bytes.length : end
}

function converted(conversion: Conversion, size: string, values: Values): string {
  const { kind, precision } = conversion
  switch (kind) {
    case 's':
      return values.string().slice(0, precision)
    case 'c':
      return values.character()
    case 'p': {
      const address = BigInt.asUintN(64, values.long())
      return address === 0n ? '(nil)' : `0x${address.toString(16)}`
    }
    case 'd':
    case 'i':
    case 'o':
    case 'u':
    case 'x':
    case 'X':
      return integer(conversion, size === '' ? BigInt(values.int()) : values.long(), size === '' ? 32 : 64)
    default: {
      const value = values.double()
      const text = real(Math.abs(value), kind.toLowerCase(), precision ?? 6, conversion.flags.includes('#'))
      return signed(
        value < 0 || Object.is(value, -0),
        kind === kind.toLowerCase() ? text : text.toUpperCase(),
        conversion,
      )
    }
  }
}

function integer(conversion: Conversion, value: bigint, bits: number): string {
  const { kind, precision = 1, flags } = conversion
  if (kind === 'd' || kind === 'i') {
    const digits = (value < 0n ? -value : value).toString().padStart(precision, '0')
    return signed(value < 0n, digits, conversion)
  }
  const digits = BigInt.asUintN(bits, value).toString(kind === 'u' ? 10 : kind === 'o' ? 8 : 16)
  const prefix = !flags.includes('#') || value === 0n || kind === 'u' ? '' : kind === 'o' ? '0' : '0x'
  const text = prefix + digits.padStart(precision, '0')
  return kind === 'X' ? text.toUpperCase() : text
}

function signed(negative: boolean, digits: string, { flags }: Conversion): string {
  return (negative ? '-' : flags.includes('+') ? '+' : flags.includes(' ') ? ' ' : '') + digits
}

/**
 * Formats a floating-point number as printf does. JavaScript matches C, except for the exponent's digits and the
 * notation that %g chooses.
 */
function real(value: number, kind: string, precision: number, alternate: boolean): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : 'inf'
  // JavaScript formats at most 100 digits.
  const digits = Math.min(precision, 100)
  if (kind === 'f') return value.toFixed(digits)
  if (kind === 'e') return exponential(value, digits)
  const significant = Math.max(digits, 1)
  const exponent = Number(/e(.*)$/.exec(value.toExponential(significant - 1))?.[1])
  const small = exponent >= -4 && exponent < significant
  const text = small ? value.toFixed(Math.min(significant - 1 - exponent, 100)) : exponential(value, significant - 1)
  return alternate || !text.includes('.') ? text : text.replace(/\.?0+(?=e|$)/, '')
}

function exponential(value: number, digits: number): string {
  return value.toExponential(digits).replace(/([+-])(\d)$/, '$10$2')
}

function padded(text: string, { flags, width, kind, precision }: Conversion): string {
  if (flags.includes('-')) return text.padEnd(width)
  const numeric = !'csp'.includes(kind)
  const zeros = flags.includes('0') && numeric && (precision === undefined || 'fFeEgG'.includes(kind))
  if (!zeros) return text.padStart(width)
  const prefix = /^[-+ ]?(0[xX])?/.exec(text)?.[0] ?? ''
  return prefix + text.slice(prefix.length).padStart(width - prefix.length, '0')
}
