// Text from users cannot start a line or control a terminal.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { escapeControls, printableJson } from '../../../src/base/printable.js'
import { valueLine } from '../../../src/cli/cmapctl-values.js'
import { ClusterContext } from '../../../src/connection/core/context.js'

const HOSTILE = 'a\n\r\x1b[1m\x7f\x9b\u2028\u202e\udc9b'
const ESCAPED = 'a\\x0a\\x0d\\x1b[1m\\x7f\\x9b\\u2028\\u202e\\udc9b'

describe('user-supplied text', () => {
  it('has only its terminal control characters escaped', () => {
    assert.equal(escapeControls(HOSTILE), ESCAPED)
    // The second half of U+1F49B is U+DC9B.
    assert.equal(escapeControls('größe\t\\ 名前 \u{1f49b}'), 'größe\t\\ 名前 \u{1f49b}')
  })

  it('is preserved exactly in JSON output, which contains only printable characters', () => {
    const json = printableJson({ name: HOSTILE }, 2)
    assert.deepEqual(JSON.parse(json), { name: HOSTILE })
    assert.match(json, /^\{\n[ -~]+\n\}$/)
  })

  it('is escaped in the log of the library and in corosync-cmapctl', () => {
    const context = new ClusterContext()
    const messages: string[] = []
    context.logger = ({ message }) => messages.push(message)
    context.log('warning', HOSTILE)
    assert.deepEqual(messages, [ESCAPED])
    assert.equal(
      valueLine('k', { type: 'str', value: HOSTILE }, { quiet: false, binary: false }),
      `k (str) = ${ESCAPED}`,
    )
  })
})
