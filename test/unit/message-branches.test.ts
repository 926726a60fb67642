// No decision in src/ depends on the text of a message: branch on a code instead. Sentences of released peers are
// translated in base/wire/released-sentences.ts. This test finds the usual forms of such a branch, line by line.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const SRC = fileURLToPath(new URL('../../../src/', import.meta.url))

const BRANCHES = [
  /\b(message|reason|evidence|problem|help|failure)\??\.(startsWith|endsWith|includes|match)\((?!'\\n')/,
  /\.(test|exec)\((\w+\.)?(message|reason|evidence|problem|warning)\)/,
  /\b(message|evidence) [!=]== ['`][^'`]* [^'`]*['`]/,
  /\.(message|evidence) [!=]== [A-Z]/,
  /[!=]== \w+_(SENTENCES|PHRASES)\b|(startsWith|includes)\(\w+_(SENTENCES|PHRASES)\b/,
]

const EXCEPTIONS = [
  'base/wire/released-sentences.ts',
  // These choose only how a log line is shown. Log lines have no codes, because their text is the interface.
  'cli/services/server-log.ts',
  'cli/standalone.ts',
  // This only appends the variables of the options that a usage error names.
  'cli/standalone/options.ts',
  // This only chooses how a log line is shown.
  'cli/standalone/service-log.ts',
  // This only prints equal messages once. A message of another form is kept as it is.
  'client/server-reasons.ts',
  // The errors of JSON.stringify have no codes. One with another text is passed on as it is.
  'connection/core/validation/values.ts',
  // This also chooses only how a log line is shown.
  'connection/embedded/application-log.ts',
]

const isBranch = (line: string) => BRANCHES.some(pattern => pattern.test(line))

describe('source lines that branch on the text of an error message', () => {
  it('are detected by the lint check that looks for them', () => {
    for (const line of [
      "if (error.message.startsWith('there is no call')) return",
      'return error.message === MARK_LOST',
      'if (known?.evidence === DOWN.evidence) continue',
      'const isFrozen = /may be frozen/.test(error.message)',
    ])
      assert.ok(isBranch(line), line)
  })

  it('occur only in the allowed files', () => {
    const found = readdirSync(SRC, { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.ts'))
      .flatMap(file =>
        readFileSync(join(SRC, file), 'utf8')
          .split('\n')
          .filter(isBranch)
          .map(line => ({ file, line: line.trim() })),
      )
    assert.deepEqual(
      found.filter(({ file }) => !EXCEPTIONS.includes(file)),
      [],
    )
    assert.deepEqual([...new Set(found.map(({ file }) => file))].sort(), EXCEPTIONS)
  })
})
