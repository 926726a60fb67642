// A violated invariant stops the replica before the change is stored or applied.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FieldWriter } from '../../../../src/connection/codecs/fields.js'
import type { ConsensusOutput } from '../../../../src/replication/consensus/context.js'
import { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import { Journal } from '../../../../src/replication/consensus/journal.js'
import { Kernel } from '../../../../src/replication/consensus/kernel/kernel.js'
import { EntryKind, ReplicaLog } from '../../../../src/replication/consensus/log.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'
import { ReplicaDirectory } from '../../../../src/replication/storage/directory.js'
import { STRICT_VARIABLE } from '../../../../src/replication/strict-invariants.js'
import { createTestCluster } from '../../../../src/testing/test-cluster.js'
import { SELF, TERM } from '../../../support/replication/stored-writer.js'

const ENTRY = {
  kind: EntryKind.OPEN,
  term: TERM,
  from: SELF,
  number: 0,
  data: new Uint8Array(),
  voters: [],
  members: [],
}

function logOfOneEntry(committed = 1): ReplicaLog {
  const log = new ReplicaLog()
  log.append(ENTRY)
  log.commit(committed)
  return log
}

const VIOLATIONS: Record<string, (journal: Journal) => unknown> = {
  'entry 3 follows entry 1': journal => journal.append({ entry: ENTRY, index: 3, committed: 1 }),
  'the term decreases': journal => journal.append({ entry: { ...ENTRY, term: NO_TERM }, index: 2, committed: 1 }),
  'the commit index decreases': journal => journal.committed(0),
  'the commit index 2 is beyond': journal => journal.committed(2),
  'the promised term decreases': journal => journal.promise(NO_TERM),
  'entry 2 is reported as stored': journal => journal.stored(0, 2),
  'the uncommitted entries do not end': journal => journal.replace(logOfOneEntry(2)),
}

describe('the journal of a replica', () => {
  for (const [text, violate] of Object.entries(VIOLATIONS)) {
    it(`reports the invariant violation "${text} ...", and then writes nothing more to disk`, () => {
      const errors: Error[] = []
      const output: Partial<ConsensusOutput> = { violated: error => errors.push(error) }
      const write = () => assert.fail('written')
      const storage = { append: write, promise: write, committed: write, startImage: write }
      const journal = new Journal(output as ConsensusOutput, storage)
      journal.resume(logOfOneEntry(), TERM)
      violate(journal)
      journal.promise(TERM)
      assert.match(errors.join(), new RegExp(text))
    })
  }
})

describe('a replica with a violated log invariant', () => {
  for (const { name, prototype } of [Journal, ReplicaDirectory]) {
    it(`fails its calls when its ${name === 'Journal' ? 'journal' : 'disk storage'} detects a gap in the log entries`, async t => {
      const cluster = await createTestCluster({ nodes: 1 })
      t.after(() => cluster.close())
      const map = cluster.node(1).map('m')
      await map.set('a', 1)
      const append = t.mock.method(prototype, 'append')
      append.mock.mockImplementationOnce(function (this: Journal, stored) {
        append.mock.restore()
        this.append({ ...stored, index: stored.index + 1 })
      })
      await assert.rejects(map.set('a', 2), { code: 'CS_ERR_LIBRARY', message: /invariant is violated: entry/ })
    })
  }

  it('logs a failed assertion of its kernel, and stops only with strict invariants', async t => {
    const before = process.env[STRICT_VARIABLE] ?? ''
    t.after(() => Object.assign(process.env, { [STRICT_VARIABLE]: before }))
    const lines: string[] = []
    const cluster = await createTestCluster({ nodes: 1, log: (...words) => lines.push(JSON.stringify(words)) })
    t.after(() => cluster.close())
    const map = cluster.node(1).map('m')
    await map.set('a', 1)
    const { append } = Kernel.prototype
    t.mock.method(Kernel.prototype, 'append', function (this: Kernel, entry: typeof ENTRY) {
      append.call(this, { ...entry, term: { ...entry.term } })
    })
    process.env[STRICT_VARIABLE] = '0'
    await map.set('a', 2)
    await map.set('a', 3)
    assert.equal(lines.filter(line => /maps.* is violated: an entry is appended outside its term/.test(line)).length, 1)
    process.env[STRICT_VARIABLE] = '1'
    await assert.rejects(map.set('a', 4), { code: 'CS_ERR_LIBRARY', message: /appended outside its term/ })
  })

  it('refuses files whose commit index is beyond the end of their log', () => {
    const fields = new FieldWriter()
    logOfOneEntry().write(fields)
    const output: Partial<ConsensusOutput> = { restore: () => {} }
    const core = new ConsensusCore({ self: SELF, configured: [1], voters: [1], output: output as ConsensusOutput })
    const image = { history: fields.finish(), state: new Uint8Array() }
    assert.throws(() => core.resume({ promised: TERM, image, entries: [], committed: 2 }), /does not match/)
  })
})
