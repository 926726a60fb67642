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

describe("the simulator's safe delivery checker", () => {
  it('accepts a safe message that every member has received and delivered', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.deliver(second, seq)
      rotation.safe.reached(first, seq)
      rotation.safe.checkAtRest(first)
    })
    assert.deepEqual(found, [])
  })

  it('does not require delivery by a member that has crashed', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.checker.end(second.index)
      rotation.safe.reached(first, seq)
    })
    assert.deepEqual(found, [])
  })
})

describe("the simulator's safe delivery checker detects", () => {
  it('a message declared safe although a member forwarded the token without having that message (D8)', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second, 0)
      rotation.deliver(second, seq)
      rotation.safe.reached(first, seq)
    })
    assert.deepEqual(found, ['D8'])
  })

  it('a message declared safe that was never sent (D8)', () => {
    const found = violated((rotation, first, _second, seq) => rotation.safe.reached(first, seq + 1))
    assert.deepEqual(found, ['D8'])
  })

  it('a message declared safe that a member has not delivered (D9)', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.safe.reached(first, seq)
    })
    assert.deepEqual(found, ['D9'])
  })

  it('a message declared safe on a ring that a member has not installed (D10)', () => {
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

  it('a message that never becomes safe on an idle ring (S7)', () => {
    const found = violated((rotation, first, second, seq) => {
      rotation.visit(second)
      rotation.deliver(second, seq)
      rotation.safe.checkAtRest(first)
    })
    assert.deepEqual(found, ['S7'])
  })
})
