// The guard against mapped files that another process truncates: which faults it survives, and which still kill the
// process.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { handlerCode } from '../../../../src/base/sys/bus-guard.js'
import { unless } from '../../../support/requirements.js'

const PROGRAM = fileURLToPath(new URL('../../../support/runtime/bus-fault.js', import.meta.url))
const TIMEOUT_MS = 20_000

function run(what: string) {
  const { status, signal, stdout, stderr } = spawnSync(process.execPath, [PROGRAM, what], {
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  })
  return { status, signal, stdout, stderr }
}

describe('with the SIGBUS handler installed, a truncated page of a mapped file', { skip: unless('binding') }, () => {
  it('reads as zeros, accepts writes, and is counted as a fault', () => {
    assert.deepEqual(run('arena'), { status: 0, signal: null, stdout: 'alive 1\n', stderr: '' })
  })

  it('is survived in each of two shared memory regions of one process', () => {
    assert.deepEqual(run('two arenas'), { status: 0, signal: null, stdout: 'alive 2\n', stderr: '' })
  })

  it('is survived by a worker thread that has its own shared memory region', () => {
    const stdout = 'alive 1\nalive 1\n'
    assert.deepEqual(run('worker'), { status: 0, signal: null, stdout, stderr: '' })
  })
})

describe('a SIGBUS that is not caused by a truncated shared memory file', { skip: unless('binding') }, () => {
  for (const [what, cause] of [
    ['outside', 'it comes from an unrelated memory mapping'],
    ['two arenas, outside', 'it comes from an unrelated mapping while two shared memory regions are guarded'],
    ['signal', 'it is sent with kill'],
  ] as const) {
    it(`terminates the process if ${cause}`, () => {
      assert.deepEqual(run(what), { status: null, signal: 'SIGBUS', stdout: '', stderr: '' })
    })
  }
})

describe('the SIGBUS handler', () => {
  it('keeps its machine code separate from its data, on both supported CPU architectures', () => {
    for (const architecture of ['x64', 'arm64']) {
      const code = handlerCode(architecture)
      assert.ok(code !== undefined && code.length > 100 && code.length < 4096, architecture)
    }
    assert.equal(handlerCode('riscv64'), undefined)
  })
})
