// Masks secrets in the output of a command before any of it is cut or copied. In: chunks, which may divide a secret.
// Out: the same bytes, without the secrets.

import { MASK, secretPattern } from '../../../engine/config/amf/secrets.js'

export class OutputMask {
  /** With one character for each byte, like all text here, so that other output passes unchanged. */
  readonly #secrets: readonly string[]
  readonly #pattern: RegExp
  #held = ''

  constructor(secrets: readonly string[]) {
    this.#secrets = secrets.map(secret => Buffer.from(secret).toString('latin1'))
    this.#pattern = secretPattern(this.#secrets)
  }

  /** Holds back the last bytes if a secret begins with them. */
  push(chunk: Buffer): Buffer {
    if (this.#secrets.length === 0) return chunk
    const text = this.#held + chunk.toString('latin1')
    let end = Math.min(...this.#secrets.map(secret => startOfPrefix(text, secret)))
    for (const { index, 0: found } of text.matchAll(this.#pattern))
      if (index < end) end = Math.max(end, index + found.length)
    this.#held = text.slice(end)
    return this.#masked(text.slice(0, end))
  }

  /** The bytes that are held back. Use them when the output is closed. */
  get rest(): Buffer {
    return this.#masked(this.#held)
  }

  #masked(text: string): Buffer {
    return Buffer.from(text.replace(this.#pattern, MASK), 'latin1')
  }
}

/** Where the longest end of the text begins that is a proper prefix of the secret. */
function startOfPrefix(text: string, secret: string): number {
  let start = Math.max(0, text.length - secret.length + 1)
  while (!secret.startsWith(text.slice(start))) start++
  return start
}
