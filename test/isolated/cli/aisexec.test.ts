import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { serveOptionsProblem } from '../../../src/cli/services/serve-options.js'

const PROGRAM = fileURLToPath(new URL('../../../../bin/aisexec', import.meta.url))

describe('the SERVICES_OPTIONS variable of aisexec', () => {
  it('is validated before the configuration file is read', () => {
    const env = { ...process.env, SERVICES_OPTIONS: '--memory-only --mode rw' }
    const { status, stderr } = spawnSync(process.execPath, [PROGRAM, '-c', '/no/such.conf'], { env, encoding: 'utf8' })
    assert.match(stderr, /^aisexec: invalid SERVICES_OPTIONS: .*--mode must be an octal mode such as 660, not 'rw'\n$/)
    assert.equal(status, 1)
  })

  it('is rejected unless its options would start a coordination server', () => {
    assert.equal(serveOptionsProblem([]), undefined)
    assert.equal(serveOptionsProblem(['--mode', '600', '--group=0']), undefined)
    assert.match(serveOptionsProblem(['--grop=ais'])!, /unrecognized option '--grop/)
    assert.match(serveOptionsProblem(['--hand-over=soon'])!, /--hand-over must be a number/)
    assert.equal(serveOptionsProblem(['-h']), '--help starts no server')
  })
})
