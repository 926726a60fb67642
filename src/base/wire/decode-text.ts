// Decodes the files that users write. In: bytes. Out: text, or an EncodingError. A byte order mark chooses UTF-16, and
// every other file is UTF-8. It is apart from text-file.ts to keep the client small.

/** The message names the cause and the remedy, and never quotes the file. */
export class EncodingError extends Error {
  override readonly name = 'EncodingError'

  constructor(file: string, cause: string) {
    super(`${file} ${cause}`)
  }
}

export interface DecodeOptions {
  /** The subject of an error's message. */
  readonly file?: string
  /** False replaces invalid bytes with U+FFFD. For formats that allow only ASCII outside comments, such as PEM. */
  readonly fatal?: boolean
}

export function encodingOf([first, second]: Uint8Array): 'UTF-8' | 'UTF-16LE' | 'UTF-16BE' {
  if (first === 0xff && second === 0xfe) return 'UTF-16LE'
  return first === 0xfe && second === 0xff ? 'UTF-16BE' : 'UTF-8'
}

export function decodeText(bytes: Uint8Array, { file = 'the file', fatal = true }: DecodeOptions = {}): string {
  const encoding = encodingOf(bytes)
  const decoder = new TextDecoder(encoding, { fatal })
  let text: string
  try {
    text = decoder.decode(bytes)
  } catch {
    throw new EncodingError(file, `is not valid ${encoding}; save it as UTF-8`)
  }
  // The decoder accepts these files, but a parser would take their lines for empty, or report a misleading error.
  if (/^.?\0/s.test(text))
    throw new EncodingError(file, 'has NUL bytes, like UTF-32 or UTF-16 without a byte order mark; save it as UTF-8')
  // Such a file is one line, which a comment would hide. A binary file is left to the parser, which knows the remedy.
  if (/\r./.test(text) && !/[\n\0]/.test(text.trimEnd()))
    throw new EncodingError(file, 'ends its lines with CR alone; save it with LF or CRLF')
  return text
}
