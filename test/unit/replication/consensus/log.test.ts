import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldReader, FieldWriter } from '../../../../src/connection/codecs/fields.js'
import { EntryKind, type LogEntry, ReplicaLog, SESSIONS_MAX } from '../../../../src/replication/consensus/log.js'
import type { ReplicaId } from '../../../../src/replication/consensus/replica-id.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'

const TERM = { ...NO_TERM, seq: 4, nodeId: 1 }
const FROM = { nodeId: 1, pid: 1, incarnation: 9 }

function entry(kind: LogEntry['kind'], number: number, voters: readonly number[] = [], from = FROM): LogEntry {
  return { kind, term: TERM, from, number, data: Uint8Array.of(number), voters, members: [] }
}

function newLog(): ReplicaLog {
  const log = new ReplicaLog()
  log.begin({ stateId: [1, 2], voters: [1, 2, 3], directoryIds: [] })
  log.append(entry(EntryKind.OPEN, 0))
  return log
}

describe('the replicated log', () => {
  it('appends a command only once, and ignores duplicates', () => {
    const log = newLog()
    assert.deepEqual(
      [1, 2, 2, 1, 3].map(number => log.append(entry(EntryKind.COMMAND, number))),
      [true, true, false, false, true],
    )
    assert.equal(log.lastNumber(FROM), 3)
    assert.equal(log.lastNumber({ ...FROM, incarnation: 10 }), 0)
    assert.equal(log.commit().length, 4)
    assert.equal(log.commit().length, 0)
  })

  it('forgets the submitters that have been idle for longest when it tracks too many', () => {
    const log = newLog()
    for (let incarnation = 1; incarnation <= SESSIONS_MAX + 1; incarnation++) {
      log.append(entry(EntryKind.COMMAND, 1, [], { ...FROM, incarnation }))
    }
    assert.equal(log.lastNumber({ ...FROM, incarnation: 1 }), 0)
    assert.equal(log.lastNumber({ ...FROM, incarnation: 2 }), 1)
  })

  it('records a voter change in two entries, one node at a time', () => {
    const log = newLog()
    assert.equal(log.append(entry(EntryKind.VOTERS, 0)), false, 'nothing is announced')
    assert.equal(log.append(entry(EntryKind.ANNOUNCE, 0, [1])), false, 'two nodes less')
    assert.equal(log.append(entry(EntryKind.ANNOUNCE, 0, [1, 2, 3, 4])), true)
    assert.equal(log.append(entry(EntryKind.ANNOUNCE, 0, [1, 2])), false, 'one at a time')
    assert.deepEqual(log.voters, [1, 2, 3])
    assert.equal(log.append(entry(EntryKind.VOTERS, 0)), true)
    assert.deepEqual(log.voters, [1, 2, 3, 4])
    assert.equal(log.append(entry(EntryKind.ANNOUNCE, 0, [1, 2, 3])), false, 'its sender does not know the list')
    assert.equal(log.votersMayChange, true)
    log.commit()
    assert.equal(log.votersMayChange, false)
  })

  it('is identical after it is serialized for another replica', () => {
    const log = newLog()
    log.append(entry(EntryKind.COMMAND, 1))
    log.commit()
    for (const number of [2, 3]) log.append(entry(EntryKind.COMMAND, number))
    log.append(entry(EntryKind.ANNOUNCE, 0, [1, 2]))
    const fields = new FieldWriter()
    log.write(fields)
    const reader = new FieldReader(fields.finish())
    const copy = ReplicaLog.read(reader)
    assert.ok(reader.isWhole)
    assert.deepEqual([copy.point, copy.tail, copy.announced], [log.point, log.tail, log.announced])
    // The log and its copy must behave the same from here on.
    for (const each of [log, copy]) each.append(entry(EntryKind.VOTERS, 0))
    assert.deepEqual([copy.point, copy.voters, copy.votersAt], [log.point, [1, 2], 6])
    copy.skipCommitted(3)
    assert.deepEqual(
      copy.tail.map(({ number }) => number),
      [3, 0, 0],
    )
  })

  it('knows which replicas have joined and left up to its current position', () => {
    const log = newLog()
    const [one, two] = [FROM, { nodeId: 2, pid: 1, incarnation: 20 }]
    const again = { ...two, incarnation: 21 }
    const lists = [[one, two], [one, two], [one], [again, one]]
    const members = (list: readonly ReplicaId[], at = log.membersAt) => ({
      ...entry(EntryKind.MEMBERS, at),
      members: list,
    })
    assert.deepEqual(
      lists.map(list => log.append(members(list))),
      [true, false, true, true],
    )
    assert.deepEqual(
      [two, again].map(replica => log.departuresOf(replica)),
      [1, 0],
    )
    assert.equal(log.append(members([one], 2)), false, 'its sender has not seen the last one')
    const changes = log.commit().map(({ index, loggedMembers }) => [index, loggedMembers?.left, loggedMembers?.joined])
    assert.deepEqual(changes, [
      [1, [], []],
      [2, [], [one, two]],
      [3, [two], []],
      [4, [], [again]],
    ])
  })
})
