import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldWriter } from '../../../../src/connection/codecs/fields.js'
import type { ConsensusOutput } from '../../../../src/replication/consensus/context.js'
import { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import { EntryKind, type LogEntry, ReplicaLog } from '../../../../src/replication/consensus/log.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'

const self = { nodeId: 1, pid: 1, incarnation: 1 }
const common = { term: NO_TERM, from: self, number: 0, data: new Uint8Array(), voters: [], members: [] }
const command = (number: number): LogEntry => ({ ...common, kind: EntryKind.COMMAND, number })
const upgrade = (level: number): LogEntry => ({ ...common, kind: EntryKind.UPGRADE, voters: [level] })
const ENTRIES = [command(1), upgrade(4), command(2), upgrade(5), command(3)]

/** Returns the level at which each entry is replayed, if the first `inImage` are the image's uncommitted tail. */
function replayedLevels(inImage: number, firstLevel = 1) {
  const log = new ReplicaLog()
  log.begin({ stateId: [7, 7], voters: [1], directoryIds: [self], level: firstLevel })
  for (const entry of ENTRIES.slice(0, inImage)) log.append(entry)
  const fields = new FieldWriter()
  log.write(fields)
  log.writeExtension(fields)
  let level = 0
  const levels: number[] = []
  const output: Partial<ConsensusOutput> = {
    restore: () => {},
    levelChanged: to => {
      level = to
    },
    committed: () => levels.push(level),
  }
  const options = { self, directoryId: self, configured: [1], voters: [1], service: { level: 5 } }
  new ConsensusCore({ ...options, output: output as ConsensusOutput }).resume({
    promised: NO_TERM,
    image: { history: fields.finish(), state: new Uint8Array() },
    entries: ENTRIES.map((entry, i) => ({ entry, index: i + 1, committed: 0 })).slice(inImage),
    committed: ENTRIES.length,
  })
  return levels
}

describe('a stored log that spans three protocol versions (feature levels)', () => {
  it('replays each entry by the rules of the version that wrote it, wherever the snapshot was taken', () => {
    for (let inImage = 0; inImage <= ENTRIES.length; inImage++)
      assert.deepEqual(replayedLevels(inImage), [1, 4, 4, 5, 5])
  })

  it('is refused if it has a version that only development builds used', () => {
    assert.throws(() => replayedLevels(0, 3), /of a development build/)
  })
})
