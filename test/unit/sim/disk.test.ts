import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type DiskDamage, describeDamage, SimDisk } from '../../../src/sim/disk.js'

function after(damage: DiskDamage, ...written: readonly number[]): number {
  const disk = new SimDisk()
  for (const sequence of written) disk.write(sequence)
  disk.damage(damage)
  return disk.read()
}

describe('the ring id file of a simulated host', () => {
  it('reads as 0 before the first write', () => assert.equal(new SimDisk().read(), 0))

  it('keeps the last number written, even beyond 32 bits', () => {
    const disk = new SimDisk()
    disk.write(8)
    disk.write(2 ** 40 + 4)
    assert.equal(disk.read(), 2 ** 40 + 4)
  })

  it('reads as 0 when it is lost, or truncated by even one byte', () => {
    assert.equal(after({ kind: 'lost' }, 4, 8), 0)
    for (let bytes = 0; bytes < 8; bytes++) assert.equal(after({ kind: 'torn', bytes }, 4, 8), 0)
  })

  it('returns an older value when the latest writes are lost', () => {
    assert.equal(after({ kind: 'old', writes: 1 }, 4, 8, 12), 8)
    assert.equal(after({ kind: 'old', writes: 2 }, 4, 8, 12), 4)
    assert.equal(after({ kind: 'old', writes: 3 }, 4, 8, 12), 0)
  })

  it('keeps a value that is written after it was damaged', () => {
    const disk = new SimDisk()
    disk.write(8)
    disk.damage({ kind: 'torn', bytes: 3 })
    disk.write(5)
    assert.equal(disk.read(), 5)
    disk.damage({ kind: 'old', writes: 1 })
    assert.equal(disk.read(), 0, 'nothing from before the damage comes back')
  })

  it('has a text description for each kind of damage', () => {
    assert.equal(describeDamage({ kind: 'lost' }), 'its ring-id file is lost')
    assert.equal(describeDamage({ kind: 'torn', bytes: 3 }), 'its ring-id file is cut to 3 bytes')
    assert.equal(describeDamage({ kind: 'old', writes: 2 }), 'its ring-id file is 2 writes old')
  })
})
