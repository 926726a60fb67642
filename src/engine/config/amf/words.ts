// Splits a value of amf.conf into words, using shell quoting rules without expansion. In: text. Out: words, or an
// error, which quotes no word, because it may be a password.

export type Words = readonly string[] | { readonly message: string; readonly help: string }

/** One word: plain characters, escapes and quoted parts. */
const WORD = /(?:[^\s'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/y
const QUOTED = /\\(.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/g
const SHELL_OPERATOR = /^(?:[|&;<]+|\d?>.*)$/

/** A `#` at the start of a word begins a comment. */
export function splitWords(text: string): Words {
  const words: string[] = []
  for (let rest = text.trim(); rest !== '' && !rest.startsWith('#'); ) {
    WORD.lastIndex = 0
    const [word = ''] = WORD.exec(rest) ?? []
    rest = rest.slice(word.length)
    if (/^\S/.test(rest)) {
      const message = rest === '\\' ? 'ends with a backslash' : `has an unterminated quote in word ${words.length + 1}`
      return { message, help: 'write the whole value on one line, and close each quote' }
    }
    if (SHELL_OPERATOR.test(word)) {
      return {
        message: `has the shell operator '${word.replace(/(>+).*/, '$1')}'`,
        help: "no shell runs it: write /bin/sh -c '...', or quote it",
      }
    }
    words.push(word.replace(QUOTED, (_, escaped, single, double) => escaped ?? single ?? unescapeQuotes(double)))
    rest = rest.trimStart()
  }
  return words
}

function unescapeQuotes(text: string): string {
  return text.replace(/\\(["\\$`])/g, '$1')
}

/** The inverse of `splitWords`. */
export function joinWords(words: readonly string[]): string {
  return words.map(word => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(' ')
}
