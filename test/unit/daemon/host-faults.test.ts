import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { deadProgramFaults, loopbackFault, movedNameFaults } from '../../../src/daemon/host-faults.js'

const ring = (...addresses: string[]) => ({
  members: addresses.map((address, i) => ({ nodeId: i + 1, addresses: [address], family: 4 as const })),
})

describe('the faults of a host', () => {
  it('include a loopback address of this node, unless all nodes have one', () => {
    assert.match(loopbackFault({ nodeId: 2, ...ring('10.0.0.1', '127.0.1.1') })!.summary, /address 127\.0\.1\.1/)
    assert.equal(loopbackFault({ nodeId: 1, ...ring('10.0.0.1', '127.0.1.1') }), undefined)
    assert.equal(loopbackFault({ nodeId: 2, ...ring('127.0.0.1', '127.0.0.2') }), undefined)
  })

  it('include a name that has moved', () => {
    const inUse = ring('10.0.0.1', '10.0.0.2')
    assert.deepEqual(movedNameFaults(inUse, inUse), [])
    const [fault, another] = movedNameFaults(inUse, ring('10.0.0.1', '127.0.1.1'))
    assert.match(fault!.summary, /node 2 now resolves to 127\.0\.1\.1, but the ring uses 10\.0\.0\.2/)
    assert.equal(another, undefined)
  })

  it('include a dead Pacemaker only if the daemon starts it', { skip: process.platform !== 'linux' }, async () => {
    const faults = (version: number) => deadProgramFaults({ services: [{ name: 'pacemaker', version }] as never })
    assert.match((await faults(0))[0]!.summary, /^pacemakerd is not running/)
    assert.deepEqual(await faults(1), [])
  })
})
