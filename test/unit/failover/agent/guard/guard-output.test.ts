// The end of a command's output, as failure messages quote it.

import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { describe, it } from 'node:test'
import { followOutput } from '../../../../../src/failover/agent/guard/guard-output.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'

function lastOutputOf(...lines: string[]): string {
  const stream = new PassThrough()
  const output = followOutput(SYSTEM_HOST, [stream], false)
  stream.emit('data', Buffer.from(`${lines.join('\n')}\n`))
  return output()
}

describe('the last output of a command', () => {
  it('has its last three lines', () => {
    assert.equal(lastOutputOf('Error: earlier', 'a', '', 'b', 'c'), 'a | b | c')
  })

  it('is the message of an uncaught exception in Node.js', () => {
    for (const message of ["Error: Cannot find module '/opt/typo.js'", 'TypeError [ERR_X]: wrong', 'SyntaxError: x']) {
      const stack = ['    at load (node:internal/modules:1:1) {', '  requireStack: []', '}', '', 'Node.js v24.0.0']
      assert.equal(lastOutputOf('throw err;', message, ...stack), message)
    }
  })
})
