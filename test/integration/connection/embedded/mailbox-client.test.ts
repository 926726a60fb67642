// The two sides of a channel in isolation. Each side runs only when the other rings its bell, so a missing wake-up
// shows as a stall.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError, type CsErrorCode } from '../../../../src/base/cs-errors.js'
import type { SendAnswer } from '../../../../src/connection/core/open-sends.js'
import { MailboxClient } from '../../../../src/connection/embedded/mailbox-client.js'
import {
  CPG_MAX_ATOMIC_LENGTH,
  type CpgConnection,
  type CpgListener,
} from '../../../../src/engine/services/cpg/types.js'
import { LocalMembers } from '../../../../src/runtime/executive/local-members.js'
import {
  EventKind,
  MAILBOX_RING_BYTES_MAX,
  mailboxLayoutOf,
  type SharedMemory,
} from '../../../../src/runtime/executive/mailbox.js'
import { BELLS_BYTES, mailboxBells } from '../../../../src/runtime/executive/mailbox-bell.js'
import { fc } from '../../../support/properties.js'

/** A service that accepts requests as the test decides, and records them. */
class ScriptedService {
  listener: CpgListener | undefined
  accepts: () => CsErrorCode = () => CsError.OK
  readonly messages: Uint8Array[] = []
  closed = false

  connect(listener: CpgListener): CpgConnection {
    this.listener = listener
    const take = (buf: Uint8Array, off: number, len: number): CsErrorCode => {
      const code = this.accepts()
      if (code === CsError.OK) this.messages.push(buf.slice(off, off + len))
      return code
    }
    return {
      deliverSafely: () => {},
      join: () => CsError.OK,
      leave: () => CsError.OK,
      mcast: take,
      mcastPartial: (_type, _total, buf, off, len) => take(buf, off, len),
      membership: () => [],
      close: () => {
        this.closed = true
      },
    }
  }
}

function channel() {
  const service = new ScriptedService()
  let executiveRung = false
  let userRung = false
  let rings = 0
  const bells = mailboxBells(new ArrayBuffer(BELLS_BYTES))
  /** As between threads, larger rings arrive when the executive wakes. */
  const grown: SharedMemory[] = []
  const members = new LocalMembers({
    cpg: service,
    nodeId: 1,
    bells,
    ringUser: () => {
      userRung = true
    },
  })
  const ring = (): void => {
    executiveRung = true
    rings++
  }
  const growMember = (_id: number, memory: SharedMemory): void => {
    grown.push(memory)
    ring()
  }
  const client = new MailboxClient(
    7,
    { allocate: bytes => new ArrayBuffer(bytes), growMember, ring },
    bells.toExecutive,
  )
  members.add(client.memory)
  const events: { kind: number; bytes: Uint8Array }[] = []
  const drain = (): void => {
    for (let event = client.peekEvent(); event !== undefined; event = client.peekEvent()) {
      events.push({ kind: event.kind, bytes: event.buf.slice(event.off, event.off + event.len) })
      client.consumeEvent()
    }
  }
  /** Runs each side that was woken, until both are idle. `order` decides which goes first. */
  const settle = (order: () => boolean = () => true): void => {
    while (executiveRung || userRung) {
      if (executiveRung && (!userRung || order())) {
        executiveRung = false
        for (const memory of grown.splice(0)) members.grow(7, memory)
        members.service()
      } else {
        userRung = false
        bells.toUser.take(new Map([[7, client]]), () => {
          assert.ok(client.takeChanged())
          client.service()
          drain()
        })
      }
    }
  }
  return { service, members, client, events, settle, isUserRung: () => userRung, rings: () => rings }
}

/** The bytes of a pattern repeat after this many. */
const PERIOD = 1 << 16

function pattern(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length)
  for (let i = 0; i < Math.min(length, PERIOD); i++) bytes[i] = (i * 13 + seed + (i >> 8)) & 0xff
  for (let done = PERIOD; done < length; done *= 2) bytes.copyWithin(done, 0, done)
  return bytes
}

const sizes = fc.array(
  fc.oneof(
    fc.integer({ min: 0, max: 3000 }),
    fc.integer({ min: 200_000, max: 300_000 }),
    fc.constantFrom(CPG_MAX_ATOMIC_LENGTH - 1, CPG_MAX_ATOMIC_LENGTH),
  ),
  { minLength: 1, maxLength: 12 },
)

describe('the shared-memory channel between a client thread and an embedded node', () => {
  it('delivers every event to the client, whichever side polls first', () => {
    fc.assert(
      fc.property(sizes, fc.infiniteStream(fc.boolean()), (lengths, coin) => {
        const { service, members, events, settle } = channel()
        const messages = lengths.map((length, i) => pattern(length, i))
        for (const message of messages) service.listener!.deliver(1, 2, message, 0, message.length)
        members.worked()
        settle(() => coin.next().value)
        assert.equal(events.length, messages.length)
        for (const [i, { kind, bytes }] of events.entries()) {
          assert.equal(kind, EventKind.DELIVER)
          assert.equal(Buffer.compare(bytes, messages[i]!), 0)
        }
      }),
      { numRuns: 60 },
    )
  })

  it('delivers every message to the service, in any polling order and despite backpressure', async () => {
    await fc.assert(
      fc.asyncProperty(sizes, fc.infiniteStream(fc.boolean()), async (lengths, coin) => {
        const { service, members, client, settle } = channel()
        service.accepts = () => (coin.next().value ? CsError.OK : CsError.TRY_AGAIN)
        const messages = lengths.map((length, i) => pattern(length, i))
        const sent = messages.map(message => client.mcast(message))
        for (let turns = 0; service.messages.length < messages.length; turns++) {
          assert.ok(turns < 10_000, 'it goes on')
          settle(() => coin.next().value)
          members.worked()
        }
        settle()
        assert.deepEqual(new Set(await Promise.all(sent)), new Set([CsError.OK]))
        for (const [i, message] of service.messages.entries()) {
          assert.equal(Buffer.compare(message, messages[i]!), 0)
        }
      }),
      { numRuns: 60 },
    )
  })

  it('does not wake the client only to confirm a send, but confirms it along with the next event', async () => {
    const { service, members, client, settle, isUserRung } = channel()
    settle()
    const sent = client.mcast(pattern(100, 1), true)
    members.service()
    assert.equal(service.messages.length, 1)
    assert.equal(isUserRung(), false)
    service.listener!.deliver(1, 2, pattern(100, 1), 0, 100)
    members.worked()
    assert.equal(isUserRung(), true)
    settle()
    assert.equal(await sent, CsError.OK)
  })

  it("calls a message's on-send callback only if the message goes out in the current token visit", async () => {
    const { service, members, client, settle } = channel()
    const told: string[] = []
    const send = (name: string) => client.mcast(pattern(100, 1), true, () => told.push(name))
    const early = send('no token is here')
    members.service()
    client.service()
    const visit = [send('first'), send('second'), send('beyond the packet'), client.mcast(pattern(100, 3))]
    assert.equal(members.service(true), true, 'the member has an answer')
    const late = [send('the token has left')]
    settle()
    await Promise.all([early, ...visit, ...late])
    assert.deepEqual(told, ['first', 'second'])
    const long = client.mcast(pattern(900, 4), false, () => told.push('long'))
    assert.equal(members.service(true), false)
    service.accepts = () => CsError.NO_MEMORY
    const refused = client.mcast(pattern(100, 5), false, () => told.push('refused'))
    members.service(true)
    settle()
    assert.deepEqual([await long, await refused], [CsError.OK, CsError.NO_MEMORY])
    assert.deepEqual(told, ['first', 'second'])
  })

  it('wakes the node only once for concurrent requests', async () => {
    const { service, client, settle, rings } = channel()
    const before = rings()
    const sent: Promise<CsErrorCode>[] = []
    client.together(() => {
      for (let i = 0; i < 3; i++) sent.push(client.mcast(pattern(100, i)))
      assert.equal(rings(), before)
    })
    assert.equal(rings(), before + 1)
    settle()
    assert.deepEqual(await Promise.all(sent), [CsError.OK, CsError.OK, CsError.OK])
    assert.equal(service.messages.length, 3)
    client.together(() => {})
    assert.equal(rings(), before + 1, 'nothing to tell')
  })

  it('wakes the client when a message that needs no reply is refused', async () => {
    const { service, client, settle } = channel()
    service.accepts = () => CsError.NO_MEMORY
    const sent = client.mcast(pattern(100, 1), true)
    settle()
    assert.equal(await sent, CsError.NO_MEMORY)
  })

  it('returns the matching result for each request', async () => {
    const { service, client, settle } = channel()
    let n = 0
    service.accepts = () => (++n % 3 === 0 ? CsError.INVALID_PARAM : CsError.OK)
    const results = Promise.all(Array.from({ length: 9 }, (_, i) => client.mcast(pattern(10, i))))
    settle()
    const { OK, INVALID_PARAM } = CsError
    assert.deepEqual(await results, [OK, OK, INVALID_PARAM, OK, OK, INVALID_PARAM, OK, OK, INVALID_PARAM])
  })

  it('restarts a large message when a fragment is interrupted', async () => {
    const { service, client, settle } = channel()
    const results: CsErrorCode[] = []
    let n = 0
    service.accepts = () => (++n === 2 || n === 3 ? CsError.INTERRUPT : CsError.OK)
    const big = pattern(3 * CPG_MAX_ATOMIC_LENGTH, 1)
    for (const message of [big, pattern(5, 2)]) client.mcast(message).then(code => results.push(code))
    settle()
    await new Promise(resolve => setImmediate(resolve))
    assert.deepEqual(results, [CsError.OK, CsError.OK])
    // The first piece twice, then the rest, then the short message.
    assert.deepEqual(
      service.messages.map(message => message.length),
      [...Array.from({ length: 4 }, () => CPG_MAX_ATOMIC_LENGTH), 5],
    )
  })

  for (const piece of [1, 2, 3]) {
    it(`aborts a large message if its fragment number ${piece} is refused`, async () => {
      const { service, client, settle } = channel()
      let n = 0
      service.accepts = () => (n++ === piece ? CsError.NOT_EXIST : CsError.OK)
      // With this one before them, a piece and the beginning of the next lie in the ring together.
      const first = client.mcast(pattern(400_000, 3))
      const short = pattern(5, 2)
      const results = Promise.all([first, client.mcast(pattern(3 * CPG_MAX_ATOMIC_LENGTH, 1)), client.mcast(short)])
      settle()
      assert.deepEqual(await results, [CsError.OK, CsError.NOT_EXIST, CsError.OK])
      assert.deepEqual(service.messages.at(-1), short)
    })
  }

  it('returns the matching result for each safe-delivery message when acknowledgements are batched', async () => {
    const answer = fc.record({
      messages: fc.integer({ min: 1, max: 4 }),
      unknown: fc.array(fc.integer({ min: 1, max: 0xffffffff }), { maxLength: 3 }),
    })
    await fc.assert(
      fc.asyncProperty(
        fc.array(answer, { minLength: 1, maxLength: 10 }),
        fc.infiniteStream(fc.boolean()),
        async (answers, coin) => {
          const { service, members, client, settle } = channel()
          const accepted: boolean[] = []
          service.accepts = () => (accepted.push(coin.next().value) && accepted.at(-1) ? CsError.OK : CsError.TOO_BIG)
          const expected = answers.flatMap(({ messages, unknown }) =>
            Array.from({ length: messages }, () => (unknown.length === 0 ? CsError.OK : unknown)),
          )
          const sent: Promise<SendAnswer>[] = []
          while (accepted.filter(Boolean).length < expected.length) {
            sent.push(client.mcastSafely(pattern(10, sent.length)))
            settle(() => coin.next().value)
          }
          for (const { messages, unknown } of answers) {
            service.listener!.sendsAnswered!(messages, unknown)
            if (!coin.next().value) continue
            members.worked()
            settle(() => coin.next().value)
          }
          members.worked()
          settle()
          assert.deepEqual(
            await Promise.all(sent),
            accepted.map(isAccepted => (isAccepted ? expected.shift() : CsError.TOO_BIG)),
          )
        },
      ),
      { numRuns: 200 },
    )
  })

  it('stays small while its ring buffers are never full, and grows up to a limit when they are', () => {
    const { service, members, client, settle, events } = channel()
    const ringSizes = () => client.memories.map(memory => mailboxLayoutOf(memory).ringDataBytes)
    const deliver = (count: number): void => {
      for (let i = 0; i < count; i++) service.listener!.deliver(1, 2, pattern(500, 1), 0, 500)
      members.worked()
      settle()
    }
    for (let i = 0; i < 100; i++) {
      client.mcast(pattern(500, i))
      deliver(1)
    }
    assert.deepEqual(ringSizes(), [4096])
    deliver(8000)
    assert.deepEqual(ringSizes(), [4096, 16_384, 65_536, 262_144, MAILBOX_RING_BYTES_MAX])
    assert.equal(events.length, 8100)
  })

  it('closes the connection when the client closes it', () => {
    const { service, members, client, settle } = channel()
    client.close(CsError.BAD_HANDLE)
    settle()
    assert.equal(service.closed, true)
    assert.equal(members.count, 0)
  })
})
