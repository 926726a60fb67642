import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { RingIdFile, RingIdFileError } from '../../../../src/runtime/executive/ring-id-file.js'
import { unless } from '../../../support/requirements.js'

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(os.tmpdir(), 'corosync-ts-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

const hex = (path: string) => readFileSync(path).toString('hex')

describe('the ring-id file', () => {
  it('is created at once, accessible only to its owner, with sequence number 0', () => {
    const file = new RingIdFile(folder, 'ringid_4000000000')
    assert.equal(file.sequence, 0)
    assert.equal(file.path, join(folder, 'ringid_4000000000'))
    assert.equal(hex(file.path), '0000000000000000')
    assert.equal(statSync(file.path).mode & 0o777, 0o600)
    file.close()
  })

  it('holds eight bytes in host byte order', () => {
    const file = new RingIdFile(folder, 'ringid_1')
    file.write(0x15)
    assert.equal(hex(file.path), '1500000000000000')
    file.write(2 ** 40 + 9)
    assert.equal(hex(file.path), '0900000000010000')
    file.close()
    const again = new RingIdFile(folder, 'ringid_1')
    assert.equal(again.sequence, 2 ** 40 + 9)
    again.close()
  })

  for (const [what, content] of [
    ['empty', ''],
    ['truncated', '15000000000000'],
    ['out of range', 'ffffffffffffffff'],
  ] as const) {
    it(`is read as 0 and repaired if it is ${what}`, () => {
      const path = join(folder, 'ringid_1')
      writeFileSync(path, Buffer.from(content, 'hex'))
      const file = new RingIdFile(folder, 'ringid_1')
      assert.equal(file.sequence, 0)
      assert.equal(hex(path), '0000000000000000')
      file.close()
    })
  }

  it('causes a fatal error, with the exit code of the C daemon, if it cannot be created', () => {
    const file = join(folder, 'file')
    writeFileSync(file, '')
    for (const stateDir of [join(folder, 'missing'), file]) {
      assert.throws(
        () => new RingIdFile(stateDir, 'ringid_1'),
        (error: unknown) =>
          error instanceof RingIdFileError && error.exitCode === 21 && error.message.includes(`${stateDir}/ringid_1`),
      )
    }
  })

  it('causes a fatal error if its directory is read-only', () => {
    const stateDir = join(folder, 'state')
    mkdirSync(stateDir)
    chmodSync(stateDir, 0o555)
    chmodSync(folder, 0o755)
    // The superuser may write anywhere.
    const wasRoot = process.geteuid?.() === 0
    if (wasRoot) process.seteuid?.(65534)
    try {
      assert.throws(() => new RingIdFile(stateDir, 'ringid_1'), RingIdFileError)
    } finally {
      if (wasRoot) process.seteuid?.(0)
    }
  })

  it('causes a fatal error if it can no longer be written', { skip: unless('/dev/full') }, () => {
    symlinkSync('/dev/full', join(folder, 'ringid_1'))
    assert.throws(() => new RingIdFile(folder, 'ringid_1'), { code: 'RING_ID_FILE' })
  })
})
