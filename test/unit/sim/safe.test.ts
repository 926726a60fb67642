import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Process } from '../../../src/sim/checker/model.js'
import { SafeChecker } from '../../../src/sim/checker/safe.js'
import { RING, Rotation } from '../../support/sim/rotation.js'

class SafeRotation extends Rotation {
  readonly safe = new SafeChecker(this.checker.model, this.tokens)

  deliver(process: Process, seq: number): void {
    this.checker.delivered(process.index, RING, seq, 1, seq)
  }
}

/** The violated properties after the first of two nodes has sent a message. */
function violated(write: (rotation: SafeRotation, first: Process, second: Process, seq: number) => void): string[] {
  const rotation = new SafeRotation()
  const [first, second] = rotation.members as [Process, Process]
  write(rotation, first, second, rotation.multicast(first))
  return rotation.checker.violations.map(violation => violation.property)
}

describe('a safe message', () => {
  it('is received and delivered by every member', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.deliver(second, seq)
      rotation.safe.reached(first, seq)
      rotation.safe.checkAtRest(first)
    })
    assert.deepEqual(found, [])
  })

  it('need not be delivered by a member that has crashed', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.checker.end(second.index)
      rotation.safe.reached(first, seq)
    })
    assert.deepEqual(found, [])
  })
})

describe('the checker finds', () => {
  it('D8: a message that a member did not have when the token left it', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second, 0)
      rotation.deliver(second, seq)
      rotation.safe.reached(first, seq)
    })
    assert.deepEqual(found, ['D8'])
  })

  it('D8: a message that does not exist', () => {
    const found = violated((rotation, first, _second, seq) => rotation.safe.reached(first, seq + 1))
    assert.deepEqual(found, ['D8'])
  })

  it('D9: a message that a member has not delivered', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.safe.reached(first, seq)
    })
    assert.deepEqual(found, ['D9'])
  })

  it('D10: a message on a ring that a member has not installed', () => {
    const rotation = new SafeRotation()
    const ring = { nodeId: 3, seq: 12 }
    const index = rotation.checker.start(3)
    const process = rotation.checker.model.processes[index]!
    rotation.safe.reached(process, 1)
    const change = { left: [], joined: [], ring, previous: { nodeId: 0, seq: 0 } }
    rotation.checker.configured(index, { kind: 'transitional', members: [], ...change })
    rotation.checker.configured(index, { kind: 'regular', members: [3, 4], ...change })
    rotation.safe.reached(process, 1)
    assert.deepEqual(
      rotation.checker.violations.map(({ property }) => property),
      ['D10', 'D10'],
    )
  })

  it('S7: a message that does not become safe on a ring at rest', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.deliver(second, seq)
      rotation.safe.checkAtRest(first)
    })
    assert.deepEqual(found, ['S7'])
  })
})
