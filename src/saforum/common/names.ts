// Names of C programs are arbitrary bytes, while the replicated states hold UTF-8 (spec: sa-calls 2). Each byte that is
// not UTF-8 becomes a private-use character, which replicas of every release store unchanged.

import { readText, textBytes } from '../../base/wire/text.js'

const ESCAPE_BASE = 0x10fe00
const ESCAPES = /[\u{10fe80}-\u{10feff}]/gu
/** `readText` returns invalid bytes as lone surrogates. Escapes are escaped too, so that no two names become equal. */
const TO_ESCAPE = /[\udc80-\udcff\u{10fe80}-\u{10feff}]/gu

export function saNameOf(bytes: Uint8Array): string {
  return readText(bytes, 0, bytes.length).replace(TO_ESCAPE, character =>
    String.fromCodePoint(...Array.from(textBytes(character), byte => ESCAPE_BASE + byte)),
  )
}

/** The length of the name in an SaNameT. */
export function saNameLength(name: string): number {
  return Buffer.byteLength(name.replace(ESCAPES, '?'))
}
