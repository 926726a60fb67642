// The cases of the quorum rules that random schedules rarely reach. In: the reports of an election, or the facts of a
// commit. Out: the decision.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PrimaryView, ServiceOptions } from '../../../../../src/replication/consensus/context.js'
import { chooseLog } from '../../../../../src/replication/consensus/election/choice.js'
import type { ChoiceInput } from '../../../../../src/replication/consensus/election/input.js'
import { EntryKind } from '../../../../../src/replication/consensus/log.js'
import { hasHalfOfTheDisks } from '../../../../../src/replication/consensus/quorum/disk.js'
import type { CommitFacts } from '../../../../../src/replication/consensus/quorum/rule.js'
import type { ReportedLog, StatusReport } from '../../../../../src/replication/consensus/status/report.js'
import { NO_TERM } from '../../../../../src/replication/consensus/term.js'
import { ALL_AGREE, idOn, type LoneKernel, termOn, used } from '../../../../support/replication/lone-kernel.js'
import { inputOf, status } from '../../../../support/replication/status-reports.js'

const STANDINGS = {
  continuous: { kind: 'continuous', isSure: false, isInSync: false },
  sure: { kind: 'continuous', isSure: true, isInSync: false },
  'in sync': { kind: 'continuous', isSure: false, isInSync: true },
  'from disk': { kind: 'from disk', isSure: false, isInSync: false },
  'without memory': { kind: 'without memory' },
} as const

const OTHER_STATE = { stateId: [8, 8], point: { term: termOn(2), length: 1, fingerprint: [8, 8] } } as const
const NO_LOG = { stateId: [0, 0], point: { term: NO_TERM, length: 0, fingerprint: [0, 0] }, isUnused: true } as const
const onDisks = (...voters: number[]) => ({ storage: 'disk', voters, directoryIds: voters.map(idOn) }) as const
const DURABLE = onDisks(1, 2, 3)

/** By default, all replicas have the same log in memory, with the voters 1, 2 and 3, and no directory. */
function on(node: number, standing: keyof typeof STANDINGS, log: Partial<ReportedLog> = {}): StatusReport {
  const report = status(node, { log: [4, 9] })
  return { ...report, standing: STANDINGS[standing], log: { ...report.log, level: 9, ...log } }
}

const empty = (node: number) => on(node, 'without memory', { ...NO_LOG, historyRoot: 1 })
const withDisk = (report: StatusReport) => ({ ...report, directoryId: idOn(report.replica.nodeId) })
const withNewDisk = (report: StatusReport) => ({ ...report, directoryId: report.replica })

function choose(service: Partial<ServiceOptions> | undefined, reports: StatusReport[], input?: Partial<ChoiceInput>) {
  const choice = chooseLog({ ...inputOf(reports, [], service && { level: 9, ...service }), ...input })
  if (choice.kind === 'none')
    return `waits for ${choice.blockingReason.kind} ${choice.blockingReason.nodes.join(' ')}`.trim()
  if (choice.kind !== 'log') return choice.kind
  const { best, loss, replacesDirectories } = choice
  const remarks = [loss, replacesDirectories && 'new directories', best.log.hasMoved && 'moved voters']
  return [`log of ${best.replica.nodeId}`, ...remarks.filter(Boolean)].join(', ')
}

const commits = ({ kernel }: LoneKernel, facts: Partial<CommitFacts>) =>
  kernel.commit({ ...ALL_AGREE, ...facts }, 0) !== undefined

describe('the quorum in memory', () => {
  it('does not restart an unused service in a minority', () => {
    assert.equal(choose({}, [on(1, 'continuous', { isUnused: true })]), 'waits for voters 2 3')
  })

  it('lets half of the voters continue only if the same log shows that their last change is committed', () => {
    const [steady, changing] = [false, true].map(votersMayChange => ({ voters: [1, 2, 3, 4], votersMayChange }))
    const beside = (two: StatusReport, three = empty(3)) => choose({}, [on(1, 'continuous', changing), two, three])
    const shorter = { ...steady, point: OTHER_STATE.point }
    assert.equal(beside(on(2, 'continuous', steady)), 'log of 1')
    assert.equal(beside(on(2, 'continuous', shorter)), 'waits for memory 3 4')
    assert.equal(beside(on(2, 'continuous', changing), on(3, 'without memory', steady)), 'waits for memory 3 4')
  })
})

describe('the quorum on disk', () => {
  it('blames a disk for a missing promise only after the timeout', () => {
    const reports = [1, 2].map(node => withDisk(on(node, 'from disk', DURABLE)))
    assert.equal(choose({}, reports, { term: termOn(8) }), 'waits for answers 1 2 3')
    assert.equal(choose({}, reports, { term: termOn(8), isOverdue: true }), 'waits for disk 1 2 3')
  })

  describe('after one of two voters has got a new disk', () => {
    const one = (log: Partial<ReportedLog> = {}) => withDisk(on(1, 'from disk', { ...onDisks(1, 2), ...log }))
    const two = withNewDisk(empty(2))

    it('continues a service with the other disk', () => {
      assert.equal(choose({}, [one(), two]), 'log of 1, new directories')
      assert.equal(choose({}, [one(), withDisk(empty(2))]), 'log of 1')
    })

    it('waits during a change of voters, since the lost disk may have been a majority of the next ones', () => {
      assert.equal(choose({}, [one({ votersMayChange: true }), two]), 'waits for memory 2')
    })

    it('reports a loss if the last batch of the other disk is unreadable', () => {
      const unreadable = { term: termOn(4), length: 10 }
      assert.equal(choose({}, [one({ unreadable }), two]), 'log of 1, unreadable batch, new directories')
    })

    it('continues an application only with a replica that is sure of that state', () => {
      assert.equal(choose(undefined, [one(), withNewDisk(on(2, 'sure', OTHER_STATE))]), 'waits for memory 2')
    })
  })

  it('does not take one of four disks for half', () => {
    const reports = [withDisk(on(1, 'sure', onDisks(1, 2, 3, 4))), ...[2, 3, 4].map(empty).map(withNewDisk)]
    assert.equal(hasHalfOfTheDisks(reports[0]!, inputOf(reports, [])), false)
  })
})

describe('during the switch to disks, an election', () => {
  const switching = (standing: keyof typeof STANDINGS, ...nodes: number[]) =>
    nodes.map(node => withDisk(on(node, standing, { ...DURABLE, storage: 'switching' })))

  it('needs a majority that has not restarted, or else all voters, and then reports a loss', () => {
    assert.equal(choose({}, switching('continuous', 1, 2)), 'log of 1')
    assert.equal(choose({}, switching('from disk', 1, 2)), 'waits for memory 1 2 3')
    assert.equal(choose({}, switching('from disk', 1, 2, 3)), 'log of 1, forgotten commits')
  })

  it('needs only the disks once a log of that state shows that the switch is committed', () => {
    const beside = (log: Partial<ReportedLog>) => choose({}, [...switching('from disk', 1, 2), on(4, 'from disk', log)])
    assert.equal(beside(DURABLE), 'log of 1')
    assert.equal(beside({ ...DURABLE, ...OTHER_STATE }), 'waits for memory 1 2 3')
  })
})

describe("with the cluster's quorum", () => {
  const FOLLOWS = { followsQuorum: true }

  it('no term opens on a ring without it', () => {
    assert.equal(choose(FOLLOWS, [on(1, 'in sync'), on(2, 'in sync')], { isQuorate: false }), 'waits for quorum')
  })

  it('a majority needs a replica that is in sync, because the absent voter may have taken over', () => {
    assert.equal(choose(FOLLOWS, [on(1, 'continuous'), on(2, 'continuous')]), 'waits for voters 3')
    assert.equal(choose(FOLLOWS, [on(1, 'continuous'), on(2, 'in sync')]), 'log of 1')
  })

  it('only a forced recovery continues a durable log without the directory of a voter or a holder', () => {
    const client = on(1, 'continuous', DURABLE)
    const takeOver = (other: StatusReport) => choose(FOLLOWS, [client, other], { recovery: 'takeover' })
    assert.equal(takeOver(withDisk(empty(2))), 'log of 1')
    assert.equal(takeOver(withDisk(empty(4))), 'waits for unread 1 2 3')
    assert.equal(choose(FOLLOWS, [client], { recovery: 'forced' }), 'log of 1')
  })

  it('a log at the base level elects and commits by its majority alone, like the replicas of that level', () => {
    assert.equal(choose(FOLLOWS, [on(1, 'continuous', { level: 1 }), on(2, 'continuous', { level: 1 })]), 'log of 1')
    assert.equal(commits(used({ service: { ...FOLLOWS, level: 1 } }), { isQuorate: false }), true)
    assert.equal(commits(used({ service: FOLLOWS }), { isQuorate: false }), false)
  })

  it('locks wait for the disks after a takeover, but not after a change of voters', () => {
    const locks = () => used({ hasDisk: true, service: { ...FOLLOWS, commitsInMemory: true } })
    const slowDisks = { group: { ...ALL_AGREE.group, storedLength: () => 0 } }
    const changed = locks()
      .append({ kind: EntryKind.ANNOUNCE, number: 0, voters: [1, 2] })
      .commit()
    assert.equal(commits(locks().win(8, { cause: 'takeover' }), slowDisks), false)
    assert.equal(commits(changed.append({ kind: EntryKind.VOTERS, number: 0 }), slowDisks), true)
  })
})

describe('with a primary component', () => {
  /** History 1 has defeated history 2. The disks of nodes 4, 5 and 6 come from 1, 2 and 3. */
  const VIEW: Partial<PrimaryView> = {
    relationTo: root => (root === 2 ? 'defeated' : 'own'),
    formerIdsOf: ({ nodeId }) => (nodeId > 3 ? [idOn(nodeId - 3)] : []),
    ...{ members: [1, 2, 3], founders: [2, 3], absentFounders: [], missing: [3] },
  }
  const inPrimary = (reports: StatusReport[], input?: Partial<ChoiceInput>, view?: Partial<PrimaryView>) =>
    choose({ primary: { ...VIEW, ...view } as PrimaryView }, reports, { isInPrimary: true, ...input })
  const defeated = on(1, 'sure', { historyRoot: 2 })

  it('a log commits only inside it, and only until it is defeated', () => {
    const one = used({ service: { primary: VIEW as PrimaryView } })
    assert.equal(commits(one, { isInPrimary: false }), false)
    assert.equal(commits(one, { lineage: { isDefeated: true } }), false)
    assert.equal(commits(used({ service: {} }), { isInPrimary: false, isQuorate: false }), true)
  })

  it('two states do not block each other', () => {
    assert.equal(inPrimary([on(1, 'sure'), on(2, 'continuous', OTHER_STATE)]), 'log of 1')
  })

  it('a defeated log continues once the directories of all founders of the winner are known to be empty', () => {
    const reports = [defeated, withDisk(empty(2)), empty(3)]
    assert.equal(inPrimary(reports), 'waits for answers 3')
    assert.equal(inPrimary(reports, { isOverdue: true }), 'waits for nodes 3')
    assert.equal(inPrimary(reports, {}, { founders: [2] }), 'log of 1')
    assert.equal(inPrimary(reports, {}, { founders: [2], absentFounders: [4] }), 'waits for nodes 4')
    assert.equal(inPrimary(reports, { recovery: 'forced' }), 'log of 1')
  })

  it('it waits for all members instead if no node has a directory', () => {
    const reports = [defeated, empty(2), empty(3)]
    assert.equal(inPrimary(reports, {}, { founders: [] }), 'log of 1')
    assert.equal(inPrimary(reports, {}, { founders: [], members: [1, 2, 3, 4] }), 'waits for answers 4')
  })

  it('a new state waits for absent founders, unless it is forced', () => {
    const reports = [1, 2, 3].map(empty)
    assert.equal(inPrimary(reports), 'new')
    assert.equal(inPrimary(reports, {}, { absentFounders: [4] }), 'waits for nodes 4')
    assert.equal(inPrimary(reports, { recovery: 'forced' }, { absentFounders: [4] }), 'new')
  })

  it('a leftover log waits for a frozen replica, which may still have the state', () => {
    assert.equal(inPrimary([on(1, 'without memory'), empty(2), empty(3)], { excluded: [4] }), 'waits for nodes 4')
    assert.equal(inPrimary([on(1, 'sure'), empty(2)], { excluded: [4] }), 'log of 1')
  })

  it("an election keeps its own reason for waiting until the component's decision", () => {
    assert.equal(inPrimary([on(1, 'continuous')], { isInPrimary: undefined }), 'waits for voters 2 3')
  })

  it('a forced recovery chooses its own voters, and ignores moved disks', () => {
    const moved = [4, 5, 6].map(node => withDisk(on(node, 'from disk', DURABLE)))
    assert.equal(inPrimary(moved), 'log of 4, moved voters')
    assert.equal(inPrimary(moved, { recovery: 'forced' }), 'log of 4')
  })
})
