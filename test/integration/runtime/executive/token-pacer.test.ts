// The pacers of a ring in virtual time. Node 1 writes, and each write starts when the last one is committed.

import assert from 'node:assert/strict'
import { describe, it, mock } from 'node:test'
import { receiptLength } from '../../../../src/base/wire/cpg-safety-ipc.js'
import { encodeGroupMessage, GroupMessage } from '../../../../src/library/replication/consensus/messages.js'
import { NO_REPLICA } from '../../../../src/library/replication/consensus/replica-id.js'
import { NO_TERM } from '../../../../src/library/replication/consensus/term.js'
import {
  BATCH_MS_MAX,
  BATCH_WRITES,
  CYCLE_WRITES,
  PACE_MS_MAX,
  QUIET_WRITES,
  TokenPacer,
  TRIAL_WRITES,
} from '../../../../src/runtime/executive/token-pacer.js'
import { checkPacing, FAULTS } from '../../../support/pacing/history.js'

const HOP_MS = 0.05
const FIRST_PACED = QUIET_WRITES + TRIAL_WRITES + 1
const SECOND_CYCLE = QUIET_WRITES + CYCLE_WRITES + 1
const HEADER = { incarnation: 1, term: NO_TERM }
const OTHER = new Uint8Array(8)
const RECORD = encodeGroupMessage({ type: GroupMessage.COMMAND, ...HEADER, number: 1, isRecord: true, data: OTHER })
const receipt = (length: number) =>
  encodeGroupMessage({ type: GroupMessage.STORED, ...HEADER, directoryId: NO_REPLICA, length })

interface Load {
  readonly nodes?: number
  readonly voters?: number
  readonly disks?: number
  readonly diskMs?: (node: number, write: number) => number
  readonly thinkMs?: number
  /** Node 2 sends another message once in this many writes. */
  readonly otherEvery?: number
}

/** Returns the writes, counted from 1, with the time that the token has waited at each node. */
function run(
  { nodes = 3, voters = nodes, disks = voters, diskMs = () => 0.8, thinkMs = 0.4, otherEvery = Infinity }: Load,
  isPaced = true,
) {
  const ids = Array.from({ length: nodes }, (_, i) => i + 1)
  const newWrite = (at: number) => ({
    at,
    commitMs: 0,
    receipts: 0,
    rotations: 0,
    woken: new Set<number>(),
    waits: ids.map(() => 0),
  })
  const writes = [newWrite(0)]
  const coming = [{ at: 0, node: 1, bytes: RECORD }]
  const outboxes = ids.map((): Uint8Array[] => [])
  let now = 0
  const advance = (until: number) => {
    coming.sort((a, b) => a.at - b.at)
    while (coming[0] !== undefined && coming[0].at <= until) {
      const { at, node, bytes } = coming.shift()!
      now = at
      pacers[node - 1]!.submitted(bytes, 0, bytes.length)
      outboxes[node - 1]!.push(bytes)
    }
    now = until
  }
  const awaitRequests = (id: number, timeoutMs: number) => {
    const next = Math.min(...coming.filter(({ node }) => node === id).map(({ at }) => at))
    const until = Math.min(next, now + timeoutMs)
    writes.at(-1)!.waits[id - 1]! += until - now
    advance(until)
    return until === next
  }
  const pacers = ids.map(id => new TokenPacer(id, { now: () => now, awaitRequests: ms => awaitRequests(id, ms) }))
  const order = (sender: number, bytes: Uint8Array) => {
    for (const pacer of pacers) pacer.ordered(sender, bytes, 0, bytes.length)
    if (bytes === RECORD) {
      const number = writes.push(newWrite(now)) - 1
      if (number % otherEvery === 0) coming.push({ at: now, node: 2, bytes: OTHER })
      wakeReplicas()
    } else if (bytes !== OTHER && sender <= voters) {
      const write = writes[receiptLength(bytes, 0, bytes.length)]!
      if (++write.receipts !== (voters >> 1) + 1) return
      write.commitMs = now - write.at
      coming.push({ at: now + thinkMs, node: 1, bytes: RECORD })
    }
  }
  const wakeReplicas = () => {
    const number = writes.length - 1
    const { woken } = writes[number]!
    for (const node of ids.slice(0, disks)) {
      if (number === 0 || woken.has(node) || (isPaced && pacers[node - 1]!.defersWakeUp())) continue
      woken.add(node)
      coming.push({ at: now + diskMs(node, number), node, bytes: receipt(number) })
    }
  }
  for (const pacer of pacers) pacer.ringChanged(ids)
  while (writes.length <= SECOND_CYCLE + 10 * CYCLE_WRITES) {
    writes.at(-1)!.rotations++
    for (const id of ids) {
      advance(now + HOP_MS)
      if (isPaced) pacers[id - 1]!.tokenCame(now)
      wakeReplicas()
      for (const bytes of outboxes[id - 1]!.splice(0)) order(id, bytes)
    }
  }
  return writes.slice(0, -1)
}

/** One of three nodes at its first paced record, which follows the previous one after one rotation. */
function afterTrial(nodeId: number) {
  const host = { time: 0, now: () => host.time, awaitRequests: mock.fn(() => false) }
  const pacer = new TokenPacer(nodeId, host)
  pacer.ringChanged([1, 2, 3])
  for (let write = 1; ; write++) {
    pacer.ordered(1, RECORD, 0, RECORD.length)
    const visits = write === FIRST_PACED - 1 ? 1 : 4
    if (write === FIRST_PACED) return { pacer, host }
    const bytes = receipt(write)
    for (let visit = 0; visit < visits; visit++) pacer.tokenCame(++host.time)
    pacer.submitted(bytes, 0, bytes.length)
    for (const sender of [2, 3, 1]) pacer.ordered(sender, bytes, 0, bytes.length)
  }
}

type Writes = ReturnType<typeof run>
const waitsAt = (node: number, writes: Writes) => writes.map(({ waits }) => waits[node - 1]!).filter(ms => ms > 0)
const hasWaited = (writes: Writes) => writes.some(({ waits }) => waits.some(ms => ms > 0))
const commitMs = (writes: Writes) => writes.reduce((sum, write) => sum + write.commitMs, 0)

describe('paced rings with durable replicas', () => {
  for (const [i, fault] of FAULTS.entries()) {
    it(`keep their guarantees with the fault '${fault}'`, () => {
      const seeds = [1, 2, 3].map(round => round * FAULTS.length + i)
      assert.ok(
        seeds.some(seed => checkPacing(seed) > 0),
        'no history was paced',
      )
    })
  }
})

describe('the token during writes of one node', () => {
  for (const nodes of [2, 3, 5]) {
    it(`makes two rotations for each write on ${nodes} nodes, except in the trials`, () => {
      const writes = run({ nodes })
      assert.equal(hasWaited(writes.slice(0, FIRST_PACED)), false)
      assert.equal(hasWaited(writes.slice(SECOND_CYCLE, SECOND_CYCLE + TRIAL_WRITES)), false)
      const paced = [
        ...writes.slice(FIRST_PACED, SECOND_CYCLE),
        ...writes.slice(SECOND_CYCLE + TRIAL_WRITES, SECOND_CYCLE + CYCLE_WRITES),
      ]
      assert.deepEqual(new Set(paced.map(({ rotations }) => rotations)), new Set([2]))
      assert.ok(writes[1]!.rotations > 4)
      assert.ok(commitMs(writes) <= commitMs(run({ nodes }, false)))
    })
  }

  const unpaced: Record<string, Load> = {
    'on one node': { nodes: 1 },
    'if all disks are slower than the limit': { diskMs: () => PACE_MS_MAX + 0.1 },
    'beside frequent other messages': { otherEvery: QUIET_WRITES + TRIAL_WRITES },
    'if some nodes store nothing': { nodes: 5, voters: 3, diskMs: node => (node === 1 ? 2.5 : 0.3), thinkMs: 3 },
  }
  for (const [when, load] of Object.entries(unpaced)) {
    it(`never waits ${when}`, () => assert.equal(hasWaited(run(load)), false))
  }

  it('neither waits nor defers a replica if a write takes two rotations anyway', () => {
    const writes = run({ diskMs: () => 0.07, thinkMs: 0.1 }).slice(1)
    assert.equal(hasWaited(writes), false)
    assert.ok(writes.every(({ woken }) => woken.size === 3))
  })

  it('never waits for a disk that is slower than the others', () => {
    assert.deepEqual(waitsAt(3, run({ diskMs: node => (node === 3 ? 1.5 : 0.8) })), [])
  })

  it('waits three times for a disk that starts to hang, each time for as long as a commit took', () => {
    const writes = run({ diskMs: (node, write) => (node === 3 && write >= 50 ? 1e6 : 0.8) })
    const waits = waitsAt(3, writes.slice(50))
    assert.equal(waits.length, 3)
    assert.ok(Math.max(...waits) <= writes[QUIET_WRITES + 1]!.commitMs + 1e-6)
  })

  const sick: Record<string, Load> = {
    'two disks of five slow down gradually': { nodes: 5, diskMs: (node, write) => 0.8 + (node > 3 ? write / 100 : 0) },
    'a disk stalls at every third write': { diskMs: (node, write) => (node === 3 && write % 3 === 0 ? 3.5 : 0.8) },
    'a needed disk is slow': { diskMs: node => (node === 3 ? 3 : 0.8) },
    'a disk stalls at every tenth write': { diskMs: (node, write) => (node === 3 && write % 10 === 0 ? 50 : 0.8) },
    'the nodes before the writer do not vote': { nodes: 5, voters: 3, disks: 5 },
    'all disks vary': { diskMs: (node, write) => 1 + (((write * (2 * node + 1) + node) * 7) % 31) / 10 },
  }
  for (const [when, load] of Object.entries(sick)) {
    it(`adds less than 3 % to the commits if ${when}`, () => {
      const ratio = commitMs(run(load)) / commitMs(run(load, false))
      assert.ok(ratio < 1.03, `${ratio}`)
    })
  }

  it('stops waiting for a writer that pauses between writes', () => {
    assert.equal(waitsAt(1, run({ thinkMs: 3 }).slice(0, SECOND_CYCLE)).length, 3)
  })

  it('does not wait for the receipt of a record that came before the last one was safe', () => {
    const { pacer, host } = afterTrial(3)
    pacer.tokenCame(host.time)
    assert.deepEqual([pacer.isPacing, host.awaitRequests.mock.callCount()], [true, 0])
  })

  it('defers a commit for one rotation on a needed node, and never on the writer', () => {
    const deferrals = [1, 3].map(nodeId => {
      const { pacer, host } = afterTrial(nodeId)
      const bytes = receipt(FIRST_PACED)
      for (const sender of [3, 1]) pacer.ordered(sender, bytes, 0, bytes.length)
      return [1, 2, 3].filter(() => {
        pacer.tokenCame(host.time)
        return pacer.defersWakeUp()
      })
    })
    assert.deepEqual(deferrals, [[], [2]])
  })
})

describe('a node that the majority does not need', () => {
  it('wakes its replica once for a batch of writes', () => {
    const writes = run({}).slice(FIRST_PACED, FIRST_PACED + 5 * BATCH_WRITES)
    const wakeUps = [1, 2, 3].map(node => writes.filter(({ woken }) => woken.has(node)).length)
    assert.deepEqual(wakeUps, [writes.length, 5, writes.length])
  })

  it('wakes it in time if the token stops', () => {
    const { pacer, host } = afterTrial(2)
    const deadline = host.time + BATCH_MS_MAX
    for (; host.time < deadline; host.time++)
      assert.deepEqual([pacer.defersWakeUp(), pacer.nextDeadline()], [true, deadline])
    assert.deepEqual([pacer.defersWakeUp(), pacer.nextDeadline()], [false, Infinity])
  })

  const events: Record<string, (pacer: TokenPacer) => void> = {
    'a local request': pacer => pacer.submitted(OTHER, 0, OTHER.length),
    'another message': pacer => pacer.ordered(3, OTHER, 0, OTHER.length),
    'a second writer': pacer => pacer.ordered(3, RECORD, 0, RECORD.length),
    'a new ring': pacer => pacer.ringChanged([1, 2]),
  }
  for (const [name, happen] of Object.entries(events)) {
    it(`wakes it at once for ${name}`, () => {
      const { pacer } = afterTrial(2)
      assert.equal(pacer.defersWakeUp(), true)
      happen(pacer)
      assert.equal(pacer.defersWakeUp(), false)
    })
  }
})
