// The encodings of text files. In: the bytes of a file. Out: UTF-8. It is apart from text-file.ts to keep the
// client small.

const NUL = 0
const LINE_FEED = 10
const CARRIAGE_RETURN = 13
const UTF8_MARK = [0xef, 0xbb, 0xbf]
/**
 * The sample size for detecting UTF-16 without a byte-order mark. It is enough to rule out UTF-8 with a stray NUL byte.
 */
const UTF16_SAMPLE = 16

type Utf16 = 'utf-16le' | 'utf-16be'

/** Converts a text file to UTF-8 with line feeds and no byte-order mark. Bytes that are not valid UTF-8 are kept. */
export function textFileBytes(bytes: Uint8Array): Uint8Array {
  const utf16 = utf16Of(bytes)
  if (utf16 !== undefined) return unixLines(new TextEncoder().encode(new TextDecoder(utf16).decode(bytes)))
  return unixLines(UTF8_MARK.every((byte, i) => bytes[i] === byte) ? bytes.subarray(UTF8_MARK.length) : bytes)
}

function utf16Of(bytes: Uint8Array): Utf16 | undefined {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  const sample = bytes.subarray(0, Math.min(UTF16_SAMPLE, bytes.length & ~1))
  if (sample.length < 4) return undefined
  const zeros = (parity: number) => sample.every((byte, i) => (byte === NUL) === (i % 2 === parity))
  return zeros(1) ? 'utf-16le' : zeros(0) ? 'utf-16be' : undefined
}

/** Converts classic Mac line endings: in a file without any line feed, each carriage return becomes one. */
function unixLines(bytes: Uint8Array): Uint8Array {
  if (bytes.includes(LINE_FEED) || !bytes.includes(CARRIAGE_RETURN)) return bytes
  return bytes.map(byte => (byte === CARRIAGE_RETURN ? LINE_FEED : byte))
}
