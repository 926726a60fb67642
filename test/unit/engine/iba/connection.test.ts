// The event sequences of transport iba, against a scripted connection manager.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { CmEvent } from '../../../../src/base/sys/rdma-layout.js'
import {
  IBA_ANSWER_MS,
  IBA_BACKOFF_MAX_MS,
  IBA_REJOIN_MS,
  type IbaCall,
  IbaConnection,
} from '../../../../src/engine/iba/connection.js'

const DOWNCHECK_MS = 1000
const PEER = Uint8Array.of(10, 0, 0, 2)
const ANSWER = ['ADDR_RESOLVED', 'ROUTE_RESOLVED', 'ESTABLISHED'] as const

/** Each method returns the outputs that it caused. */
class Script {
  now = 0
  failing: IbaCall | undefined
  readonly lines: string[] = []
  readonly #outputs: string[] = []
  readonly connection = new IbaConnection('10.0.0.1', DOWNCHECK_MS, true, {
    call: name => {
      this.#outputs.push(name)
      return name === this.failing ? `${name} failed` : undefined
    },
    sendToSuccessor: (buf, off) => this.#outputs.push(`send:${buf[off + 4]}`),
    report: (_, change) => this.#outputs.push(change),
    log: (_, line) => this.lines.push(line),
  })

  step(action: (connection: IbaConnection) => void) {
    action(this.connection)
    return this.#outputs.splice(0).join(' ')
  }

  /** The next timer must be due in exactly this time. */
  after(ms: number) {
    this.now += ms
    assert.equal(this.connection.nextCheck(), this.now)
    return this.step(connection => connection.expire(this.now))
  }

  events(source: CmEvent['source'], ...kinds: CmEvent['kind'][]) {
    return this.step(connection => {
      for (const kind of kinds) connection.event(this.now, { source, kind, status: 0 })
    })
  }

  join = () => this.events('group', 'ADDR_RESOLVED', 'MULTICAST_JOIN')
  commit = () => this.step(connection => connection.setSuccessor(this.now, PEER))
  fail = () => this.step(connection => connection.fail(this.now, 'flushed'))

  send(mark: number, type = 0) {
    const packet = Buffer.alloc(20, mark).fill(type, 0, 1)
    const outputs = this.step(connection => connection.send(packet, 0, packet.length))
    packet.fill(0)
    return outputs
  }
}

function up() {
  const script = new Script()
  assert.equal(script.after(0), 'open resolveGroup')
  assert.equal(script.events('group', 'ADDR_RESOLVED'), 'joinGroup')
  assert.equal(script.events('group', 'MULTICAST_JOIN'), 'started')
  return script
}

describe('the multicast group of the InfiniBand transport', () => {
  it('is joined again after an error, with the same queue pairs', () => {
    const script = up()
    assert.equal(script.events('group', 'MULTICAST_ERROR'), 'leaveGroup')
    script.failing = 'joinGroup'
    assert.equal(script.after(IBA_REJOIN_MS), 'joinGroup')
    script.failing = undefined
    assert.equal(script.after(IBA_REJOIN_MS), 'joinGroup')
    assert.equal(script.events('group', 'MULTICAST_JOIN'), '')
    assert.equal(script.connection.nextCheck(), Number.POSITIVE_INFINITY)
  })

  it('does not block startup if it cannot be joined', () => {
    const script = new Script()
    script.after(0)
    assert.equal(script.after(IBA_ANSWER_MS), 'close started')
    script.after(DOWNCHECK_MS)
    assert.equal(script.events('group', 'ADDR_ERROR'), 'close')
    script.after(DOWNCHECK_MS)
    assert.equal(script.join(), 'joinGroup reopened')
  })
})

describe('the InfiniBand address lookup of the next node in the ring', () => {
  it('queues only the latest token, and drops ring test messages, while the lookup is pending', () => {
    const script = up()
    assert.equal(script.commit(), 'startLookup')
    assert.equal(script.send(1) + script.send(2) + script.send(3, 6), '')
    assert.equal(script.events('lookup', ...ANSWER), 'resolveRoute connect send:2')
    assert.equal(script.send(4, 6), 'send:4')
  })

  it('stays valid after a late UNREACHABLE event, but is repeated after a membership change', () => {
    const script = up()
    script.commit()
    script.events('lookup', ...ANSWER)
    assert.equal(script.events('lookup', 'UNREACHABLE') + script.send(1), 'send:1')
    assert.equal(script.commit() + script.send(2), 'endLookup startLookup')
  })

  it('is retried after any failure, until the node enters GATHER', () => {
    const script = up()
    script.commit()
    for (const kind of ['ADDR_ERROR', 'ROUTE_ERROR', 'UNREACHABLE'] as const) {
      assert.equal(script.events('lookup', kind), 'endLookup')
      assert.equal(script.after(DOWNCHECK_MS), 'startLookup')
    }
    assert.equal(script.after(IBA_ANSWER_MS), 'endLookup')
    script.failing = 'startLookup'
    assert.equal(script.after(DOWNCHECK_MS), 'startLookup endLookup')
    assert.equal(script.lines.filter(line => line.includes('cannot send tokens to 10.0.0.2')).length, 1)
    script.connection.setSuccessor(script.now, undefined)
    assert.equal(script.connection.nextCheck(), Number.POSITIVE_INFINITY)
  })
})

describe('a failed InfiniBand link', () => {
  for (const kind of ['DEVICE_REMOVAL', 'ADDR_CHANGE'] as const) {
    it(`is reopened after the RDMA event ${kind}, however many attempts that takes`, () => {
      const script = up()
      script.commit()
      assert.equal(script.events('other', kind), 'endLookup close down')
      script.failing = 'open'
      for (let i = 0; i < 50; i++) assert.equal(script.after(DOWNCHECK_MS), 'open close')
      assert.equal(script.lines.filter(line => line.includes('open failed')).length, 1)
      assert.equal(script.commit() + script.send(1), '')
      script.failing = undefined
      assert.equal(script.after(DOWNCHECK_MS), 'open resolveGroup')
      assert.equal(script.join(), 'joinGroup reopened')
    })
  }

  it('is reopened with exponential backoff while it keeps failing', () => {
    const script = up()
    for (const ms of [1000, 2000, 4000, 8000, 16_000, IBA_BACKOFF_MAX_MS, IBA_BACKOFF_MAX_MS]) {
      script.fail()
      script.after(ms)
      script.join()
    }
    script.now += IBA_BACKOFF_MAX_MS
    script.fail()
    assert.equal(script.after(DOWNCHECK_MS), 'open resolveGroup')
  })
})
