// The synchronisations of 1.4: a fixed list of services before the exchange of lists, and services of one node only.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { serviceWireOf } from '../../../../src/base/wire/service-wire.js'
import {
  checkSyncMessage,
  createServiceBuild,
  readServiceBuild,
  SyncMessage,
  serviceBuildLength,
  writeBarrier,
  writeServiceBuild,
} from '../../../../src/base/wire/sync.js'
import { Synchronisation } from '../../../../src/engine/sync/sync.js'

const LITTLE = true
const RING = { nodeId: 1, seq: 8 }
const { sync: scheme } = serviceWireOf('1.4')
const { layout } = scheme
const NAMES = { [SyncMessage.barrier]: 'barrier', [SyncMessage.determine]: 'determine' }

/** One node whose messages only the test delivers. All events are recorded in order. */
function node(ids: readonly number[], silent: readonly number[] = []) {
  const happened: string[] = []
  const state = { room: Number.POSITIVE_INFINITY, tokens: 0 }
  const sync = new Synchronisation({
    littleEndian: LITTLE,
    scheme,
    ringAddressOf: () => new Uint8Array(18),
    send: (buf, off, len, v2) => {
      if (state.room === 0) return false
      state.room--
      happened.push(`${v2 ? 'syncv2' : 'sync'} ${describeMessage(buf, off, len)}`)
      return true
    },
    requestToken: () => state.tokens++,
    completed: () => happened.push('completed'),
    log: () => {},
  })
  for (const id of [...ids, ...silent]) {
    sync.register({
      id,
      name: `service ${id}`,
      listed: !silent.includes(id),
      sync: {
        init() {},
        process: () => happened.push(`process ${id}`) > 0,
        activate: () => happened.push(`activate ${id}`),
        abort: () => happened.push(`abort ${id}`),
      },
    })
  }
  const barrier = (origin: number, v2 = false, id: 0 | 2 = SyncMessage.barrier) => {
    const bytes = new Uint8Array(layout.barrierLength)
    writeBarrier({ ring: { rep: RING.nodeId, seq: RING.seq } }, bytes, 0, LITTLE, layout, id)
    if (v2) sync.receiveV2(bytes, 0, bytes.length, origin, LITTLE)
    else sync.receive(bytes, 0, bytes.length, origin, LITTLE)
  }
  const build = (origin: number, services: number[] = []) => {
    const bytes = new Uint8Array(serviceBuildLength(layout))
    const message = { ring: { rep: RING.nodeId, seq: RING.seq }, services, longLists: false }
    writeServiceBuild(message, bytes, 0, LITTLE, layout)
    sync.receiveV2(bytes, 0, bytes.length, origin, LITTLE)
  }
  return { sync, state, barrier, build, look: () => happened.splice(0) }
}

function describeMessage(buf: Uint8Array, off: number, len: number): string {
  const type = checkSyncMessage(buf, off, len, LITTLE, layout)
  assert.notEqual(type, -1)
  if (type !== SyncMessage.serviceBuild) return NAMES[type as 0 | 2]
  const build = createServiceBuild()
  assert.ok(readServiceBuild(buf, off, len, LITTLE, build, layout))
  return `build [${build.services}]`
}

describe('service synchronisation in the protocol of Corosync 1.4', () => {
  it('steps through a fixed list of services, even those the node lacks, before it exchanges service lists', () => {
    const { sync, barrier, build, look } = node([1, 8, 30], [12])
    sync.regular([1, 2], RING)
    assert.deepEqual(look(), ['syncv2 determine', 'sync barrier'])
    for (const origin of [1, 2]) barrier(origin, true, SyncMessage.determine)
    const steps: string[][] = []
    for (let step = 0; step < 6; step++) {
      for (const origin of [1, 2]) barrier(origin)
      sync.tokenSent()
      steps.push(look())
    }
    assert.deepEqual(steps, [
      ['process 1', 'sync barrier'],
      ['activate 1', 'sync barrier'],
      ['sync barrier'],
      ['sync barrier'],
      ['process 8', 'sync barrier'],
      ['activate 8', 'syncv2 build [30]'],
    ])
    for (const origin of [1, 2]) build(origin, [30])
    assert.deepEqual(look(), ['process 12', 'activate 12'], 'a service of this node alone waits for nobody')
    sync.tokenSent()
    for (const origin of [1, 2]) barrier(origin, true)
    assert.deepEqual(look(), ['process 30', 'syncv2 barrier', 'activate 30', 'completed'])
    assert.equal(sync.running, false)
  })

  it('retries messages that did not fit into the send queue after later tokens, in order', () => {
    const { sync, state, look } = node([1])
    state.room = 0
    sync.regular([1], RING)
    assert.ok(state.tokens > 0)
    sync.tokenSent()
    assert.deepEqual(look(), [])
    for (const expected of [['syncv2 determine'], ['sync barrier'], []]) {
      state.room = 1
      sync.tokenSent()
      assert.deepEqual(look(), expected)
    }
  })

  it('restarts from the beginning when a new ring interrupts it', () => {
    const { sync, barrier, look } = node([1, 8])
    sync.regular([1], RING)
    barrier(1)
    sync.tokenSent()
    look()
    sync.transitional([1])
    assert.deepEqual(look(), ['abort 1'])
    sync.regular([1], RING)
    assert.deepEqual(look(), ['syncv2 determine', 'sync barrier'])
    barrier(1)
    sync.tokenSent()
    assert.deepEqual(look(), ['process 1', 'sync barrier'])
  })

  it('ignores a barrier message of the wrong synchronisation phase', () => {
    const { sync, barrier, look } = node([1])
    sync.regular([1], RING)
    look()
    barrier(1, true)
    sync.tokenSent()
    assert.deepEqual(look(), [])
  })
})
