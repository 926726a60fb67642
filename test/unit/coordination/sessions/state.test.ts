// The bounds and the snapshot of a session table.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeWith, encodeWith } from '../../../../src/connection/codecs/codecs.js'
import { SESSION_RESULT_BYTES_MAX } from '../../../../src/coordination/sessions/commands.js'
import {
  OPEN_SESSIONS_MAX,
  RESULT_BYTES_MAX,
  SESSIONS_STATE,
  SessionTable,
} from '../../../../src/coordination/sessions/state.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'

const FORGOTTEN = { code: 'CS_ERR_NO_RESOURCES', applied: 'unknown' }
/** A session has room for one such result. */
const LARGE = { text: 'x'.repeat(SESSION_RESULT_BYTES_MAX - 100) }

class Service {
  readonly table = new SessionTable({ apply: () => this.#result ?? assert.fail('applied twice'), left: () => {} })
  #result: object | undefined

  open(id: number): unknown {
    const settings = { credentialId: 'c', credentialName: 'app', label: 'wörker', leaseMs: 1000, maxLeaseMs: 9000 }
    return this.table.apply({ kind: 'open', id, ...settings }, 1)
  }

  /** Without `result`, it is a repetition. */
  write(id: number, sequence: number, result?: object, { epoch = 0, acknowledged = 0 } = {}): unknown {
    this.#result = result
    return this.table.apply({ kind: 'write', id, epoch, sequence, acknowledged, command: new Uint8Array() }, 1)
  }

  snapshot(): Uint8Array {
    return encodeWith(SESSIONS_STATE, this.table.state)
  }

  restore(snapshot: Uint8Array): void {
    this.table.state = decodeWith(SESSIONS_STATE, snapshot)
  }
}

describe('the table of client sessions', () => {
  it('refuses a session beyond its limit, and evicts none', () => {
    const service = new Service()
    for (let id = 1; id <= OPEN_SESSIONS_MAX; id++) service.open(id)
    assert.throws(() => service.open(0), { code: 'CS_ERR_NO_RESOURCES', applied: 'no' })
    service.table.apply({ kind: 'close', id: 1, epoch: 0 }, 1)
    service.open(0)
    assert.equal(service.table.size, OPEN_SESSIONS_MAX)
  })

  it('skips the session numbers that are in use when its counter wraps around', () => {
    const service = new Service()
    service.open(1)
    service.table.state = { ...service.table.state, lastNumber: 2 ** 31 - 1 }
    assert.deepEqual(service.open(2), { nodeId: 0, pid: 2 })
  })

  it("drops the oldest write result when a session's cache is full, and never applies that write again", () => {
    const service = new Service()
    service.open(1)
    for (const sequence of [1, 2]) service.write(1, sequence, LARGE)
    assert.throws(() => service.write(1, 1), FORGOTTEN)
    assert.deepEqual(service.write(1, 2), LARGE)
  })

  it('caches only small write results while its result cache is full, until clients free space', () => {
    const service = new Service()
    for (let id = 1; id <= RESULT_BYTES_MAX / SESSION_RESULT_BYTES_MAX; id++) {
      service.open(id)
      service.write(id, 1, LARGE)
    }
    service.restore(service.snapshot())
    for (let id = 100; id < 120; id++) {
      service.open(id)
      service.write(id, 1, LARGE)
      service.write(id, 2, { text: 'x'.repeat(400) })
      assert.throws(() => service.write(id, 1), FORGOTTEN)
      assert.ok(service.write(id, 2))
    }
    service.table.apply({ kind: 'renew', sessions: [{ id: 1, epoch: 0, acknowledged: 1 }] }, 1)
    service.table.apply({ kind: 'close', id: 2, epoch: 0 }, 1)
    service.write(100, 3, LARGE)
    assert.deepEqual(service.write(100, 3), LARGE)
  })

  it('tells clients to keep fewer writes in flight as its cache of write results fills up', () => {
    const service = new Service()
    service.table.level = FEATURE_LEVEL
    const windows = new Set<number | undefined>()
    for (let id = 1; id <= (2 * RESULT_BYTES_MAX) / SESSION_RESULT_BYTES_MAX; id++) {
      service.open(id)
      service.write(id, 1, LARGE)
      assert.deepEqual(service.write(id, 1), LARGE)
      windows.add(service.table.advisedWindow)
    }
    assert.deepEqual([...windows], [undefined, 16, 1])
    service.open(0)
    service.write(0, 1, LARGE)
    assert.throws(() => service.write(0, 1), FORGOTTEN)
  })

  it('makes the same decisions after it is restored from a snapshot', () => {
    const [original, copy] = [new Service(), new Service()]
    const result = { versions: new Map([['kéy', 7]]) }
    original.open(1)
    original.write(1, 1, {})
    original.write(1, 3, result, { acknowledged: 1 })
    original.table.apply({ kind: 'resume', id: 1, epoch: 2, credentialId: 'c' }, 3)
    copy.open(9)
    copy.restore(original.snapshot())
    for (const service of [original, copy]) {
      const { table } = service
      table.apply({ kind: 'expire', sessions: [{ id: 1, renewals: 0 }] }, 1)
      assert.deepEqual(service.write(1, 3, undefined, { epoch: 2 }), result)
      assert.throws(() => service.write(1, 2, undefined, { epoch: 2 }), { name: 'WriteSkippedError' })
      assert.throws(() => service.write(1, 1, undefined, { epoch: 2 }), FORGOTTEN)
      assert.throws(() => service.write(1, 4), /moved to another connection/)
      assert.throws(() => service.write(9, 1), { name: 'SessionExpiredError' })
      assert.throws(() => table.apply({ kind: 'resume', id: 1, epoch: 3, credentialId: 'd' }, 1), /another credential/)
      assert.deepEqual(service.open(2), { nodeId: 0, pid: 2 })
    }
    assert.deepEqual(copy.snapshot(), original.snapshot())
  })
})
