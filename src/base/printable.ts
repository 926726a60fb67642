// Makes text from users and other nodes safe for a log or a terminal. In: names, reasons. Out: the same text, in which
// nothing starts a new line, sends a command to the terminal or reverses the direction of the text around it.

/** Control characters except the tab, line and paragraph separators, and bidirectional overrides and isolates. */
const UNSAFE = /[^\P{Cc}\t]|[\u2028-\u202e\u2066-\u2069]/gu

/** Replaces each unsafe character by its escape sequence, such as `\x0a`. */
export function escapeControls(text: string): string {
  return text.replace(UNSAFE, character => {
    const code = character.charCodeAt(0)
    return code > 0xff ? `\\u${code.toString(16)}` : `\\x${code.toString(16).padStart(2, '0')}`
  })
}
