// Files by which programs share memory with the daemon, as libcpg makes them for zero copy.

import assert from 'node:assert/strict'
import { existsSync, linkSync, openSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { afterEach, describe, it } from 'node:test'
import { sharedArena } from '../../../../src/base/sys/arena.js'
import { openSharedFile } from '../../../../src/runtime/ipc/shared-file.js'
import { unless } from '../../../support/requirements.js'

const program = { pid: process.pid, uid: process.getuid!(), gid: process.getgid!() }
const PREFIX = '/dev/shm/corosync_zerocopy-'
/** Six characters, as from mkstemp, that no other run of this test has. */
const name = (letter: string) => `${PREFIX}${letter}${(process.pid % 100_000).toString().padStart(5, '0')}`
const made: string[] = []

function make(letter: string, bytes: number): string {
  const path = name(letter)
  writeFileSync(path, new Uint8Array(bytes).fill(7), { mode: 0o600 })
  made.push(path)
  return path
}

describe("a client's shared memory file for zero-copy CPG messages", { skip: unless('binding') }, () => {
  afterEach(() => {
    for (const path of made.splice(0)) rmSync(path, { force: true })
  })

  it('is unlinked when the daemon opens it, and stays mapped until it is released', () => {
    const path = make('a', 5000)
    const own = openSync(path, 'r+')
    const file = openSharedFile(path, 5000, program)
    assert.equal(existsSync(path), false)
    writeFileSync(own, 'hello')
    assert.equal(Buffer.from(file.bytes.subarray(0, 6)).toString('latin1'), 'hello\x07')
    const { bytes } = file
    file.release()
    assert.equal(bytes[0], 0)
  })

  it('can be truncated by the client without crashing the daemon', () => {
    const path = make('b', 9000)
    const own = openSync(path, 'r+')
    const file = openSharedFile(path, 9000, program)
    const before = sharedArena().unclaimedFaults
    truncateSync(`/proc/self/fd/${own}`, 0)
    assert.equal(file.bytes[8999], 0)
    assert.equal(sharedArena().unclaimedFaults, before + 1)
    sharedArena().claimFaults(1)
    file.release()
  })

  it('is not opened by the daemon if it is a link, is missing, or has an unexpected path', () => {
    const good = make('c', 100)
    const link = name('d')
    symlinkSync(good, link)
    made.push(link)
    const other = make('e', 100)
    linkSync(other, name('f'))
    made.push(name('f'))
    const wrong: readonly (readonly [string, RegExp])[] = [
      [link, /ELOOP/],
      [other, /does not belong/],
      [name('g'), /ENOENT/],
      ['/etc/hostname', /not a zero-copy file/],
      [`${PREFIX}../../x`, /not a zero-copy file/],
      [`/tmp/${good.slice('/dev/shm/'.length)}`, /not a zero-copy file/],
    ]
    for (const [path, reason] of wrong) assert.throws(() => openSharedFile(path, 100, program), reason)
    const unknownSender = { ...program, uid: program.uid + 1 }
    assert.throws(() => openSharedFile(good, 100, unknownSender), /does not belong/)
    assert.equal(existsSync(good) && existsSync(other), true, 'what is refused stays')
  })

  it('is removed when it is too short', () => {
    const path = make('h', 100)
    assert.throws(() => openSharedFile(path, 101, program), /has only 100 bytes/)
    assert.equal(existsSync(path), false)
  })

  it('can be opened and released repeatedly without leaving files behind', () => {
    for (let i = 0; i < 20_000; i += 1000) {
      const files = Array.from({ length: 10 }, (_, k) => openSharedFile(make('i', 100 + k), 100, program))
      for (const file of files) file.release()
    }
    assert.deepEqual(made.filter(existsSync), [])
  })
})
