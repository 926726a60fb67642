import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { BlockingReason, ChoiceInput } from '../../../../../src/replication/consensus/election/input.js'
import { needsRecoveryWithoutData } from '../../../../../src/replication/consensus/election/unused-state.js'
import type { ReportedLog, StatusReport } from '../../../../../src/replication/consensus/status/report.js'
import { NO_TERM } from '../../../../../src/replication/consensus/term.js'
import { inputOf, status } from '../../../../support/replication/status-reports.js'

const withLog = (report: StatusReport, log: Partial<ReportedLog>) => ({ ...report, log: { ...report.log, ...log } })
const [one, two, three] = [status(1, { log: [4, 2] }), status(2, {}), status(3, {})].map(report =>
  withLog(report, { isUnused: true }),
) as [StatusReport, StatusReport, StatusReport]

function verdict(reports: StatusReport[], input: Partial<ChoiceInput> = {}, kind: BlockingReason['kind'] = 'memory') {
  return needsRecoveryWithoutData(
    { kind, nodes: [2, 3] },
    { ...inputOf(reports, [], { level: 1, commitsInMemory: false }), ...input },
  )
}

describe('the verdict that a blocked state has no data', () => {
  it('applies only if nothing but a forced recovery helps', () => {
    assert.equal(verdict([one, two, three]), true)
    for (const kind of ['answers', 'voters', 'nodes', 'disk', 'unread', 'damaged', 'replaced', 'quorum'] as const)
      assert.equal(verdict([one, two, three], {}, kind), false, kind)
  })

  it('never applies to the state of an application', () => {
    assert.equal(verdict([one, two, three], inputOf([one, two, three], [])), false)
  })

  it('needs the report of every voter and every running replica', () => {
    assert.equal(verdict([one, two]), false)
    assert.equal(verdict([one, two, three], { voters: [1, 2, 3, 4] }), false)
    assert.equal(verdict([withLog(one, { voters: [1, 2, 3, 4] }), two, three]), false)
    const other = [{ nodeId: 4, pid: 1 }]
    for (const input of [{ silent: other }, { busy: other }, { excluded: [4] }])
      assert.equal(verdict([one, two, three], input), false, JSON.stringify(input))
  })

  it('is negative if any report may know of data', () => {
    const term = { ...NO_TERM, seq: 4 }
    const reports: StatusReport[] = [
      withLog(three, { isUnused: false }),
      withLog(three, { written: term }),
      withLog(three, { unreadable: { term, length: 3 } }),
      withLog(three, { restoredAt: 1, voters: [] }),
      { ...three, standing: { kind: 'damaged' } },
      { ...three, marker: { hasUnreadState: true, wasDurable: true } },
    ]
    assert.deepEqual(
      reports.filter(report => verdict([one, two, report])),
      [],
    )
    assert.equal(verdict([one, two, three, status(4, { log: [4, 9] })]), false, 'a non-voter')
  })
})
