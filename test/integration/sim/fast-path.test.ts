import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createMergeDetect } from '../../../src/base/wire/generation.js'
import { FastPathChecker } from '../../../src/sim/checker/fast-path.js'
import type { Process } from '../../../src/sim/checker/model.js'
import { SafeChecker } from '../../../src/sim/checker/safe.js'
import { Counts } from '../../../src/sim/counts.js'
import { missingCoverage, Occurs } from '../../../src/sim/fast-path-coverage.js'
import { runScenario } from '../../../src/sim/run.js'
import { generateScenario } from '../../../src/sim/scenario.js'
import { readScenario } from '../../../src/sim/scenario-file.js'
import { formatFailure } from '../../../src/sim/trace.js'
import { RING, Rotation } from '../../support/sim/rotation.js'

const HOLD_MS = 100

describe('simulator scenarios with the low-latency fast path of Totem', () => {
  it('satisfy all checked properties, and exercise both the fast path and its fallbacks', () => {
    const counts = new Counts()
    for (let seed = 1; seed <= 8; seed++) {
      const result = runScenario(generateScenario(seed, { fastPath: true, nodes: 3, transport: 'udpu' }))
      assert.deepEqual(result.violations, [], formatFailure(result))
      counts.addAll(result.counts)
    }
    const missing = missingCoverage(counts.totals)
    const { loan, ownLoan, safeDirectly, roundByAnswers, timeout, safeByToken } = Occurs
    for (const name of [loan, ownLoan, safeDirectly, roundByAnswers, timeout, safeByToken]) {
      assert.ok(!missing.includes(name), name)
    }
  })

  it('do not count duplicate pongs of a link that is coming up as a false explanation', () => {
    const result = runScenario(generateScenario(5126, { fastPath: true }))
    assert.deepEqual(result.violations, [], formatFailure(result))
  })

  it('can be stored in a file', () => {
    for (let seed = 1; seed <= 30; seed++) {
      const scenario = generateScenario(seed, { fastPath: true })
      assert.deepEqual(readScenario(JSON.parse(JSON.stringify(scenario))), scenario)
    }
  })

  it('are rejected with a legacy wire protocol', () => {
    const scenario = { ...generateScenario(1, { fastPath: true, transport: 'udpu' }), wire: '2.4' }
    assert.throws(() => readScenario(scenario), /wire: a legacy wire generation has no fast path/)
  })

  it('are loaded with the fast path off if their file predates that setting', () => {
    const { totem, ...rest } = generateScenario(1)
    const { usesFastPath: _, ...older } = totem
    assert.equal(readScenario({ ...rest, totem: older }).totem.usesFastPath, false)
  })
})

/** A ring of two, whose representative holds the token after a visit of both. */
class Parked extends Rotation {
  readonly fast = new FastPathChecker(this.checker.model)
  readonly safe = new SafeChecker(this.checker.model, this.tokens, view => this.fast.acknowledgedOn(view))
  readonly lender = this.members[0]!
  readonly member = this.members[1]!

  constructor() {
    super()
    this.pass(this.member)
    this.fast.tokenLeft(this.member, this.token.tokenSeq)
    this.pass(this.lender)
  }

  pass(process: Process): void {
    this.fast.accepted(process, this.token)
    this.visit(process)
    this.fast.passed(process, this.token, HOLD_MS)
  }

  borrow(process: Process, frames = 1, hasInput = true): void {
    this.fast.borrows(process, 0, hasInput)
    for (let seq = 1; seq <= frames; seq++) this.fast.numbered(process, seq)
  }

  /** Message 1 of the representative, as far as these processes have it. */
  deliverOn(...processes: Process[]): void {
    this.checker.numbered(this.lender.index, RING, 1, 1)
    for (const { index } of processes) this.checker.delivered(index, RING, 1, 1, 1)
  }

  acknowledge(process: Process, seq = 0): void {
    this.fast.acknowledges(process, { ...createMergeDetect(), ring: { rep: 1, seq: RING.seq }, values: [seq] })
  }

  round(): void {
    this.fast.roundStarted(this.lender, 1)
    this.acknowledge(this.member)
    this.fast.roundCompleted(this.lender, 1)
  }
}

const HISTORIES: Record<string, (ring: Parked) => void> = {
  'accepts a token loan to a member': ring => {
    ring.fast.lends(ring.lender, 2, 0)
    ring.borrow(ring.member, 4)
  },
  'accepts a token loan to the representative after a liveness check': ring => {
    ring.round()
    ring.borrow(ring.lender)
  },
  'accepts a message that is declared safe after a direct acknowledgement': ring => {
    ring.deliverOn(ring.lender, ring.member)
    ring.acknowledge(ring.member, 1)
    ring.safe.reached(ring.lender, 1)
  },
  'detects a message that is declared safe before every member has acknowledged it (rule D8)': ring => {
    ring.deliverOn(ring.lender, ring.member)
    ring.safe.reached(ring.lender, 1)
  },
  'detects a node that acknowledges a message that it has not received (rule F1)': ring => {
    ring.deliverOn(ring.lender)
    ring.acknowledge(ring.member, 1)
  },
  'detects a node that acknowledges messages while it is in the gather state (rule F1)': ring => {
    ring.fast.entered(ring.member, 'gather')
    ring.acknowledge(ring.member)
  },
  'detects a message sent without the token or a loan (rule F2)': ring => ring.borrow(ring.member),
  'detects a sender that exceeds the limit of four frames per token loan (rule F2)': ring => {
    ring.fast.lends(ring.lender, 2, 0)
    ring.borrow(ring.member, 5)
  },
  'detects a token loan that is used after the next token visit (rule F2)': ring => {
    ring.fast.lends(ring.lender, 2, 0)
    ring.pass(ring.member)
    ring.borrow(ring.member)
  },
  'detects a loan of a token that has already been passed on (rule F2)': ring => {
    ring.fast.tokenLeft(ring.lender, ring.token.tokenSeq)
    ring.fast.lends(ring.lender, 2, 0)
  },
  'detects a token holder that sends without first checking that all members are alive (rule F2)': ring =>
    ring.borrow(ring.lender),
  'detects a token holder that sends although it is not receiving any datagrams (rule F2)': ring => {
    ring.round()
    ring.borrow(ring.lender, 1, false)
  },
  'detects an aru that changes between two token visits (rule F3)': ring =>
    ring.fast.accepted(ring.member, { ...ring.token, aru: 1 }),
  'detects messages that are freed outside a token visit (rule F3)': ring => ring.fast.released(ring.lender),
  'detects a token that is held too long (rule F4)': ring => {
    ring.checker.at(HOLD_MS + 1)
    ring.fast.checkHold(ring.lender)
  },
  'detects a liveness check that is completed by a reply to an earlier check (rule F5)': ring => {
    ring.acknowledge(ring.member)
    ring.fast.roundStarted(ring.lender, 1)
    ring.fast.roundCompleted(ring.lender, 1)
  },
  'detects a liveness check that completes without having been started (rule F5)': ring =>
    ring.fast.roundCompleted(ring.lender, 1),
}

describe('the checker of the Totem fast path, where an idle ring lends its token to a sender,', () => {
  for (const [title, write] of Object.entries(HISTORIES)) {
    it(title, () => {
      const ring = new Parked()
      write(ring)
      const found = ring.checker.violations.map(({ property }) => property)
      assert.deepEqual(found, title.match(/(?<=\(rule )\w+/g) ?? [])
    })
  }
})
