// What the programs and the library say on Node.js 21 to 22.2, which lack `process.getBuiltinModule`.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const OLD_NODE = ['--import', 'data:text/javascript,delete process.getBuiltinModule']
const run = (...args: string[]) => spawnSync(process.execPath, [...OLD_NODE, ...args], { cwd: ROOT, encoding: 'utf8' })

describe('an unsupported version of Node.js', () => {
  it('makes a program exit with one line', () => {
    const { status, stderr } = run('bin/corosync', '-v')
    assert.match(stderr, /^corosync: corosync-ts needs Node.js 20.19, or 22.3 or newer, not v.*\n$/)
    assert.equal(status, 1)
  })

  it('makes the import throw an error without a stack trace', () => {
    const { stdout } = run('-e', 'import("corosync-ts").catch(error => console.log(error.stack))')
    assert.match(stdout, /^Error: corosync-ts needs Node.js 20.19, or 22.3 or newer, not v.*\n$/)
  })
})
