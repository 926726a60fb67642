import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { runnableThreads, SpareCore } from '../../../../src/base/sys/spare-core.js'

const line = (text: string) => new TextEncoder().encode(text)

describe('the check for an idle CPU core', () => {
  let folder = ''
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'spare-core-'))
  })
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('succeeds while the number of runnable threads does not exceed the number of cores', () => {
    const file = join(folder, 'loadavg')
    writeFileSync(file, '0.20 0.18 0.12 2/80 11206\n')
    const core = new SpareCore(2, file)
    assert.equal(core.isThere(0), true)
    writeFileSync(file, '0.20 0.18 0.12 3/80 11206\n')
    assert.equal(core.isThere(0.5), true, 'looked up once in a millisecond')
    assert.equal(core.isThere(1), false)
    writeFileSync(file, '9.20 9.18 9.12 1/80 11206\n')
    assert.equal(core.isThere(2), true)
  })

  it('always fails on a single-core host, or if the load average cannot be read', () => {
    const file = join(folder, 'one')
    writeFileSync(file, '0.20 0.18 0.12 1/80 11206\n')
    assert.equal(new SpareCore(1, file).isThere(0), false)
    assert.equal(new SpareCore(8, join(folder, 'absent')).isThere(0), false)
  })

  it('reads the number of runnable threads from the fourth field of /proc/loadavg', () => {
    assert.equal(runnableThreads(line('0.20 0.18 0.12 17/80 11206\n')), 17)
    for (const other of ['', '0.20 0.18 0.12', '0.20 0.18 0.12 17'])
      assert.equal(runnableThreads(line(other)), Number.POSITIVE_INFINITY)
  })
})
