import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { DIRECT_RECEIPT_TYPE } from '../../../../src/base/wire/cpg-safety-ipc.js'
import { MailboxPool, POOLED_BYTES_MAX, POOLED_MEMORIES_MAX } from '../../../../src/connection/embedded/mailbox-pool.js'
import { Mailboxes, type MailboxHost } from '../../../../src/connection/embedded/mailboxes.js'
import type { CpgConnection, CpgListener } from '../../../../src/engine/services/cpg/types.js'
import { LocalMembers } from '../../../../src/runtime/executive/local-members.js'
import {
  MAILBOX_RING_BYTES_MIN,
  MailboxWord,
  mailboxLayout,
  type SharedMemory,
} from '../../../../src/runtime/executive/mailbox.js'
import { BELL_IDS_MAX, BELLS_BYTES, mailboxBells } from '../../../../src/runtime/executive/mailbox-bell.js'

const BYTE = new Uint8Array([1])
const RECEIPT = new Uint8Array([0x52, 0x4d, 2, DIRECT_RECEIPT_TYPE])

/** Both sides of a node, whose service returns each message to its sender while it has room. */
function node(count: number) {
  const pool = new MailboxPool()
  const bells = mailboxBells(new SharedArrayBuffer(BELLS_BYTES))
  const service = { room: Number.POSITIVE_INFINITY }
  const connect = (listener: CpgListener) =>
    ({
      mcast: (buf: Uint8Array, off: number, len: number) => {
        if (service.room <= 0) return CsError.TRY_AGAIN
        service.room--
        listener.deliver(1, 2, buf, off, len)
        return CsError.OK
      },
      close: () => {},
    }) as CpgConnection
  const executive = new LocalMembers({ cpg: { connect }, nodeId: 1, ringUser: () => {}, bells })
  const allocated = new Set<SharedMemory>()
  const host: MailboxHost = {
    allocate: bytes => {
      const memory = pool.allocate(bytes)
      allocated.add(memory)
      return memory
    },
    release: memories => pool.release(memories),
    addMember: memory => executive.add(memory),
    growMember: (id, memory) => executive.grow(id, memory),
    ring: () => {},
  }
  const mailboxes = new Mailboxes(host, bells)
  const rung: number[] = []
  const members = Array.from({ length: count }, (_, i) => mailboxes.open(() => rung.push(i)))
  /** Returns the members that were notified. */
  const turn = (): number[] => {
    executive.service()
    mailboxes.rung()
    return rung.splice(0)
  }
  return { service, executive, mailboxes, members, allocated, turn }
}

describe('the shared-memory mailboxes between client threads and an embedded node', () => {
  it('are not polled by either side while they are idle', t => {
    const counts = [1, 200].map(count => {
      const { members, turn } = node(count)
      const load = t.mock.method(Atomics, 'load')
      const exchange = t.mock.method(Atomics, 'exchange')
      members[0]!.mcast(BYTE)
      assert.deepEqual(turn(), [0])
      const calls = load.mock.callCount() + exchange.mock.callCount()
      t.mock.restoreAll()
      return calls
    })
    assert.ok(counts[0]! > 0)
    assert.equal(counts[1], counts[0])
  })

  it('are all served when more of them change than the wake-up list can hold', () => {
    const { members, turn } = node(BELL_IDS_MAX + 2)
    for (const member of members) member.mcast(BYTE)
    assert.equal(new Set(turn()).size, members.length)
    members.at(-1)!.mcast(BYTE)
    assert.deepEqual(turn(), [members.length - 1])
  })

  it('are served round-robin while the ring has room for one message at a time', () => {
    const { service, members, turn } = node(3)
    for (const member of members) for (let i = 0; i < 5; i++) member.mcast(BYTE)
    const served = Array.from({ length: 6 }, () => {
      service.room = 1
      return turn()
    })
    assert.deepEqual(served.flat(), [0, 1, 2, 0, 1, 2])
  })

  it('wake the client for any event but the direct receipts that it has deferred, and lose none of those', () => {
    const { members, turn } = node(1)
    const member = members[0]!
    const wakes = (bytes: Uint8Array) => {
      member.mcast(bytes, true)
      return turn().length > 0
    }
    assert.equal(wakes(RECEIPT), true)
    member.deferReceipts!(2)
    assert.deepEqual([RECEIPT, BYTE, RECEIPT, RECEIPT].map(wakes), [false, true, false, true])
    const lengths = Array.from({ length: 6 }, () => (member.next() as { data: Uint8Array } | undefined)?.data.length)
    assert.deepEqual(lengths, [4, 4, 1, 4, 4, undefined])
  })

  it('wake the client when deferred receipts have filled its buffer', () => {
    const { members, turn } = node(1)
    members[0]!.deferReceipts!(1e6)
    let receipts = 0
    do members[0]!.mcast(RECEIPT, true)
    while (turn().length === 0 && ++receipts < MAILBOX_RING_BYTES_MIN)
    assert.ok(receipts > 1 && receipts < MAILBOX_RING_BYTES_MIN)
  })

  it('are reused for later CPG group members, once the node has released their memory', () => {
    const { executive, mailboxes, allocated, turn } = node(0)
    for (let i = 0; i < 20; i++) {
      const member = mailboxes.open(() => {})
      const data = new Uint8Array(10_000).fill(i)
      assert.equal(member.next(), undefined)
      member.mcast(data)
      turn()
      assert.deepEqual(member.next(), { type: 'message', nodeId: 1, pid: 2, data })
      member.mcast(BYTE)
      turn()
      member.close(CsError.BAD_HANDLE)
      turn()
    }
    assert.deepEqual([allocated.size, executive.count], [2, 0])
    mailboxes.open(() => {}).close(CsError.BAD_HANDLE)
    mailboxes.open(() => {})
    assert.equal(allocated.size, 3)
  })

  it('are kept for reuse only up to a maximum count and size', () => {
    for (const [ringBytes, kept] of [
      [POOLED_BYTES_MAX / 4, 1],
      [1024, POOLED_MEMORIES_MAX],
    ] as const) {
      const pool = new MailboxPool()
      const { totalBytes } = mailboxLayout(ringBytes)
      const allocate = () => Array.from({ length: kept + 1 }, () => pool.allocate(totalBytes))
      const memories = allocate()
      for (const memory of memories) {
        new Int32Array(memory)[MailboxWord.RELEASED] = 1
        pool.release([memory])
      }
      assert.equal(allocate().filter(memory => memories.includes(memory)).length, kept)
    }
  })
})
