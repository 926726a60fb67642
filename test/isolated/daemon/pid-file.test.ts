import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { lockFile } from '../../../src/base/sys/thread.js'
import { PidFile } from '../../../src/daemon/pid-file.js'
import { unless } from '../../support/requirements.js'

let folder: string
let path: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-pid-'))
  path = join(folder, 'corosync.pid')
})
afterEach(() => rmSync(folder, { recursive: true }))

const unlocked = () => true

describe("the daemon's pid file", () => {
  it('contains only the process id, whatever it contained before, and is removed at exit', async () => {
    writeFileSync(path, 'something longer\n')
    const result = await PidFile.acquire(path, 42, unlocked)
    assert.equal(result.kind, 'held')
    assert.equal(readFileSync(path, 'utf8'), '42\n')
    if (result.kind === 'held') result.file.remove()
    assert.equal(existsSync(path), false)
  })
  it('is accessible only to its owner and group', async () => {
    await PidFile.acquire(path, 42, unlocked)
    assert.equal(statSync(path).mode & 0o137, 0)
  })
  it('is left unchanged if another process has locked it', async () => {
    writeFileSync(path, '7\n')
    assert.deepEqual(await PidFile.acquire(path, 42, () => false), { kind: 'taken' })
    assert.equal(readFileSync(path, 'utf8'), '7\n')
  })
  it('causes an error with the reason if it cannot be created', async () => {
    assert.deepEqual(await PidFile.acquire(join(folder, 'missing', 'x'), 42, unlocked), {
      kind: 'failed',
      reason: 'No such file or directory',
    })
    mkdirSync(path)
    assert.deepEqual(await PidFile.acquire(path, 42, unlocked), { kind: 'failed', reason: 'Is a directory' })
  })
})

describe('the lock on the pid file', { skip: unless('binding') }, () => {
  it('excludes another process until it is released', async () => {
    const tryLock = () => {
      const program = `
        import { openSync } from 'node:fs'
        import { lockFile } from ${JSON.stringify(new URL('../../../src/base/sys/thread.js', import.meta.url).href)}
        process.stdout.write(String(lockFile(openSync(process.argv[1], 'r+'))))`
      return spawnSync(process.execPath, ['--input-type=module', '-e', program, path], { encoding: 'utf8' }).stdout
    }
    const result = await PidFile.acquire(path, process.pid, lockFile)
    assert.equal(result.kind, 'held')
    assert.equal(tryLock(), 'false')
    if (result.kind === 'held') result.file.remove()
    writeFileSync(path, '')
    assert.equal(tryLock(), 'true')
  })
})
