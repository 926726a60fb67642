// Makes text from users and other nodes safe for a log or a terminal. In: names, reasons. Out: the same text, in which
// nothing starts a new line, sends a command to the terminal or reverses the direction of the text around it.

/**
 * Control characters other than the tab; line and paragraph separators; bidirectional overrides and isolates; and the
 * surrogates that wire/text.ts writes as the control bytes 0x80 to 0x9f.
 */
const UNSAFE = /[^\P{Cc}\t]|[\u2028-\u202e\u2066-\u2069\udc80-\udc9f]/gu

/** Replaces each unsafe character by its escape sequence, such as `\x0a`. */
export function escapeControls(text: string): string {
  return text.replace(UNSAFE, character => {
    const code = character.charCodeAt(0)
    return code > 0xff ? `\\u${code.toString(16)}` : `\\x${code.toString(16).padStart(2, '0')}`
  })
}

/** Like JSON.stringify, but also escapes the control and bidirectional characters that it would leave unchanged. */
export function printableJson(value: object, indent?: number): string {
  return JSON.stringify(value, null, indent).replace(UNSAFE, character =>
    character === '\n' ? character : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
