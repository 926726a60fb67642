// A file that a program replaces: nothing is lost when it cannot be written, and its owner, mode and links stay.

import assert from 'node:assert/strict'
import fs, {
  chmodSync,
  chownSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it, type TestContext } from 'node:test'
import { keygen } from '../../../src/cli/keygen.js'
import { replaceFile } from '../../../src/cli/replace-file.js'
import { saveScenario } from '../../../src/cli/sim/scenario-file.js'
import { writeStateFile } from '../../../src/cli/sim/state-file.js'
import { PidFile } from '../../../src/daemon/pid-file.js'
import { runTool } from '../../support/tools/run-tool.js'

let folder: string
let file: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-replace-'))
  file = join(folder, 'file')
})
afterEach(() => rmSync(folder, { recursive: true }))

type FileCall = 'writeSync' | 'renameSync' | 'openSync'

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code, errno: -1, syscall: 'test' })
}

function mockFile(t: TestContext, call: FileCall, implementation: (...args: never[]) => unknown): void {
  const mock = t.mock.method(fs, call, implementation as never)
  syncBuiltinESMExports()
  t.after(() => {
    mock.mock.restore()
    syncBuiltinESMExports()
  })
}

/** Simulates a full disk: allocated space can be overwritten, plus `room` more bytes. */
function fillDisk(t: TestContext, room: number): void {
  const { writeSync } = fs
  mockFile(t, 'writeSync', (fd: number, bytes: Uint8Array | string, from = 0, length = bytes.length, at?: number) => {
    if (typeof bytes === 'string') return writeSync(fd, bytes, from)
    const taken = at === undefined || at === null ? 0 : Math.max(0, fs.fstatSync(fd).size - at)
    const fits = Math.min(length, taken + room)
    if (fits === 0) throw systemError('ENOSPC')
    room -= Math.max(0, fits - taken)
    return writeSync(fd, bytes, from, fits, at)
  })
}

const WRITERS: readonly (readonly [name: string, write: (path: string) => unknown])[] = [
  ['corosync-keygen', path => runTool(keygen, ['-k', path])],
  ['corosync-sim shrink', path => saveScenario(path, { seed: 1 } as never)],
  ['corosync-sim run --resume', path => writeStateFile(path, { seed: 1 })],
  ['corosync-sim replay --timeline', path => replaceFile(path, '<html>')],
]

describe('on a full disk', () => {
  for (const [name, write] of WRITERS)
    for (const room of [0, 3])
      it(`${name} keeps the old file if ${room === 0 ? 'no' : `only ${room}`} bytes of the new one can be written`, async t => {
        writeFileSync(file, 'the old contents')
        fillDisk(t, room)
        try {
          await write(file)
        } catch (error) {
          assert.match(String(error), /ENOSPC/)
        }
        assert.equal(readFileSync(file, 'utf8'), 'the old contents')
        assert.deepEqual(readdirSync(folder), ['file'])
      })

  it('corosync-keygen reports the error', async t => {
    fillDisk(t, 100)
    const { exit, stderr } = await runTool(keygen, ['-k', file])
    assert.deepEqual([exit, stderr], ['4', `corosync-keygen: Could not write ${file}: No space left on device\n`])
    assert.deepEqual(readdirSync(folder), [])
  })

  it('a hard-linked file is restored after a failed overwrite', t => {
    writeFileSync(file, 'old')
    linkSync(file, join(folder, 'other'))
    fillDisk(t, 2)
    assert.throws(() => replaceFile(file, 'much longer than before'), /ENOSPC/)
    assert.equal(readFileSync(join(folder, 'other'), 'utf8'), 'old')
  })

  it('the process id in an existing pid file can still be replaced', async t => {
    writeFileSync(file, '4711\n')
    const { writeSync } = fs
    mockFile(t, 'writeSync', (fd: number, text: string, at: number) => {
      if (statSync(file).size === 0) throw systemError('ENOSPC')
      return writeSync(fd, text, at)
    })
    const result = await PidFile.acquire(file, 12, () => true)
    assert.equal(result.kind, 'held')
    assert.equal(readFileSync(file, 'utf8'), '12\n')
    if (result.kind === 'held') result.file.remove()
  })
})

describe('a file that a command-line tool replaces', () => {
  it('is never visible in a partly written state', t => {
    writeFileSync(file, 'old')
    const { renameSync } = fs
    mockFile(t, 'renameSync', (from: string, to: string) => {
      assert.deepEqual([readFileSync(to, 'utf8'), readFileSync(from, 'utf8')], ['old', 'new'])
      renameSync(from, to)
    })
    replaceFile(file, 'new')
    assert.equal(readFileSync(file, 'utf8'), 'new')
  })

  it('keeps its mode and its owner', () => {
    writeFileSync(file, 'old')
    chmodSync(file, 0o640)
    if (process.getuid?.() === 0) chownSync(file, 12, 34)
    const before = statSync(file)
    replaceFile(file, 'new')
    const after = statSync(file)
    assert.deepEqual([after.mode, after.uid, after.gid], [before.mode, before.uid, before.gid])
  })

  it('is resolved through symbolic links, which are preserved', async () => {
    mkdirSync(join(folder, 'keys'))
    symlinkSync('keys/authkey', file)
    for (const size of ['128', '256']) {
      await runTool(keygen, ['-k', file, '-s', size])
      assert.equal(fs.lstatSync(file).isSymbolicLink(), true)
      assert.equal(statSync(join(folder, 'keys/authkey')).size, Number(size))
      // Only root may replace a key while it is read-only.
      chmodSync(file, 0o600)
    }
    assert.deepEqual(readdirSync(join(folder, 'keys')), ['authkey'])
  })

  it('has the same contents under all its hard links', () => {
    writeFileSync(file, 'the old contents')
    linkSync(file, join(folder, 'other'))
    replaceFile(file, 'new')
    assert.equal(readFileSync(join(folder, 'other'), 'utf8'), 'new')
  })

  for (const [why, call, code] of [
    ['is a mount point', 'renameSync', 'EBUSY'],
    ['is in a directory that is not writable', 'openSync', 'EACCES'],
  ] as const)
    it(`is overwritten in place when it ${why}`, t => {
      writeFileSync(file, 'the old contents')
      const { openSync } = fs
      mockFile(t, call, (path: string, ...rest: [string, number?]) => {
        if (call === 'renameSync' || path !== file) throw systemError(code)
        return openSync(path, ...rest)
      })
      replaceFile(file, 'new')
      assert.equal(readFileSync(file, 'utf8'), 'new')
      assert.deepEqual(readdirSync(folder), ['file'])
    })

  it('may be a device file', () => {
    replaceFile('/dev/null', 'nothing')
    assert.equal(statSync('/dev/null').isCharacterDevice(), true)
  })
})
