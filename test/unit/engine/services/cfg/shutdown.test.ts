// The negotiation before a shutdown, through the requests of programs and the ring.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { ShutdownFlag } from '../../../../../src/base/wire/cfg-ipc.js'
import { SHUTDOWN_TIMEOUT_MS } from '../../../../../src/engine/services/cfg/service.js'
import { type CfgClient, type CfgNode, cfgNodes, request } from '../../../../support/engine/cfg-node.js'
import { FakeCluster } from '../../../../support/engine/fake-ring.js'

const TRACK_START = request(10, 24)
const TRACK_STOP = request(11)
const tryShutdown = (flags: number) => request(3, 24, bytes => bytes.writeUInt32LE(flags, 16))
const reply = (yes: boolean) => request(4, 24, bytes => bytes.writeUInt32LE(yes ? 1 : 0, 16))

const TRY = 9
const REPLY = 13
const TRACKED = 2
const STOPPED = 3

class Fixture {
  readonly cluster = new FakeCluster()
  readonly nodes: CfgNode[]
  readonly node: CfgNode
  readonly requester: CfgClient

  constructor(count = 1) {
    this.nodes = cfgNodes(this.cluster, count)
    this.node = this.nodes[0]!
    this.requester = this.node.connect()
  }

  tracker(): CfgClient {
    const tracker = this.node.connect()
    tracker.send(TRACK_START)
    assert.deepEqual(tracker.result(), [TRACKED, CsError.OK])
    return tracker
  }

  run(): void {
    this.cluster.run(this.cluster.rings.at(-1)!)
  }

  get ends(): boolean {
    this.run()
    return this.node.asked.includes('shutdown: Node 1 was shut down by sysadmin')
  }
}

describe('a cfg shutdown request', () => {
  it('is granted at once if no client has registered for shutdown votes', () => {
    const fixture = new Fixture()
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
    assert.ok(fixture.ends)
  })

  it('does not ask the requesting client for a vote', () => {
    const fixture = new Fixture()
    fixture.requester.send(TRACK_START)
    fixture.requester.result()
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
    assert.equal(fixture.requester.events.length, 0)
  })

  it('is logged on every node, and stops only the requesting node', () => {
    const fixture = new Fixture(3)
    fixture.requester.send(tryShutdown(ShutdownFlag.immediate))
    assert.ok(fixture.ends)
    for (const node of fixture.nodes) {
      assert.deepEqual(node.lines(), ['notice CFG Node 1 was shut down by sysadmin'])
      assert.equal(node.asked.length, node === fixture.node ? 1 : 0)
    }
  })

  it('is sent with its flags to every client that has registered for shutdown votes', () => {
    const fixture = new Fixture()
    const trackers = [fixture.tracker(), fixture.tracker()]
    fixture.requester.send(tryShutdown(ShutdownFlag.regardless))
    assert.equal(fixture.requester.answers.length, 0)
    for (const tracker of trackers) {
      const events = tracker.look().map(event => Buffer.from(event))
      assert.equal(events.length, 1)
      assert.deepEqual([events[0]!.readInt32LE(0), events[0]!.length], [10, 32])
      assert.deepEqual([events[0]!.readInt32LE(16), events[0]!.readUInt32LE(24)], [CsError.OK, 1])
    }
  })

  it('is refused if one client votes no', () => {
    const fixture = new Fixture()
    const [one, two] = [fixture.tracker(), fixture.tracker()]
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    one.send(reply(true))
    assert.deepEqual(one.result(), [REPLY, CsError.OK])
    assert.equal(fixture.requester.answers.length, 0)
    two.send(reply(false))
    assert.deepEqual(two.result(), [REPLY, CsError.OK])
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.BUSY])
    assert.ok(!fixture.ends)
  })

  it('is granted if all clients vote yes', () => {
    const fixture = new Fixture()
    const trackers = [fixture.tracker(), fixture.tracker()]
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    for (const tracker of trackers) tracker.send(reply(true))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
    assert.ok(fixture.ends)
  })

  it("with the REGARDLESS flag waits for the clients' votes, and then proceeds even if they object", () => {
    const fixture = new Fixture()
    const tracker = fixture.tracker()
    fixture.requester.send(tryShutdown(ShutdownFlag.regardless))
    assert.equal(fixture.requester.answers.length, 0)
    tracker.send(reply(false))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
    assert.ok(fixture.ends)
  })

  it('with the IMMEDIATE flag asks no client to vote, even while another request awaits votes', () => {
    const fixture = new Fixture()
    const tracker = fixture.tracker()
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    const other = fixture.node.connect()
    other.send(tryShutdown(ShutdownFlag.immediate))
    assert.deepEqual(other.result(), [TRY, CsError.OK])
    assert.equal(tracker.events.length, 1)
    assert.ok(fixture.ends)
  })

  it('is refused while another request is pending', () => {
    const fixture = new Fixture()
    const tracker = fixture.tracker()
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    const other = fixture.node.connect()
    other.send(tryShutdown(ShutdownFlag.regardless))
    assert.deepEqual(other.result(), [TRY, CsError.EXIST])
    tracker.send(reply(false))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.BUSY])
    other.send(tryShutdown(ShutdownFlag.request))
    assert.equal(other.answers.length, 0)
  })

  it('is refused if its flags are invalid', () => {
    const fixture = new Fixture()
    fixture.requester.send(tryShutdown(3))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.INVALID_PARAM])
    assert.ok(!fixture.ends)
  })
})

describe("a client's vote on a shutdown request", () => {
  it('is refused if no shutdown is pending', () => {
    const fixture = new Fixture()
    const tracker = fixture.tracker()
    tracker.send(reply(true))
    assert.deepEqual(tracker.result(), [REPLY, CsError.ACCESS])
  })

  it("replaces that client's earlier vote", () => {
    const fixture = new Fixture()
    const [one, two] = [fixture.tracker(), fixture.tracker()]
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    one.send(reply(false))
    one.send(reply(true))
    assert.equal(fixture.requester.answers.length, 0)
    two.send(reply(true))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
  })

  it('is counted even if the client was not asked', () => {
    const fixture = new Fixture()
    fixture.tracker()
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    fixture.node.connect().send(reply(false))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.BUSY])
  })

  it('counts as yes if the client unregisters or disconnects', () => {
    const fixture = new Fixture()
    const [one, two] = [fixture.tracker(), fixture.tracker()]
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    one.send(reply(false))
    one.send(TRACK_STOP)
    one.result()
    assert.deepEqual(one.result(), [STOPPED, CsError.OK])
    assert.equal(fixture.requester.answers.length, 0)
    two.disconnect()
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
  })

  it('is also awaited from a client that registers while the request is pending', () => {
    const fixture = new Fixture()
    const one = fixture.tracker()
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    const late = fixture.tracker()
    assert.equal(late.events.length, 1)
    late.send(TRACK_START)
    assert.equal(late.events.length, 1)
    one.send(reply(true))
    assert.equal(fixture.requester.answers.length, 0)
    late.send(reply(true))
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
  })
})

describe('missing client votes on a shutdown request', () => {
  const START = 1000

  function waiting(flags: number): Fixture {
    const fixture = new Fixture()
    fixture.tracker().send(TRACK_START)
    assert.equal(fixture.node.cfg.nextDeadline(), Number.POSITIVE_INFINITY)
    fixture.requester.send(tryShutdown(flags))
    // The service needs one call of `expire` to learn the time before it can compute a deadline.
    assert.ok(fixture.node.cfg.nextDeadline() <= START)
    fixture.node.cfg.expire(START)
    return fixture
  }

  it('count as votes against it after five seconds', () => {
    const { node, requester } = waiting(ShutdownFlag.request)
    assert.equal(node.cfg.nextDeadline(), START + SHUTDOWN_TIMEOUT_MS)
    node.cfg.expire(START + SHUTDOWN_TIMEOUT_MS - 1)
    assert.equal(requester.answers.length, 0)
    node.cfg.expire(START + SHUTDOWN_TIMEOUT_MS)
    assert.deepEqual(requester.result(), [TRY, CsError.BUSY])
    assert.equal(node.cfg.nextDeadline(), Number.POSITIVE_INFINITY)
  })

  it('do not prevent a shutdown with the REGARDLESS flag', () => {
    const fixture = waiting(ShutdownFlag.regardless)
    fixture.node.cfg.expire(START + SHUTDOWN_TIMEOUT_MS)
    assert.deepEqual(fixture.requester.result(), [TRY, CsError.OK])
    assert.ok(fixture.ends)
  })

  it('are awaited for the time set in cfg.shutdown_timeout', () => {
    const fixture = new Fixture()
    fixture.tracker()
    fixture.node.map.set('cfg.shutdown_timeout', { type: 'u32', value: 700 })
    fixture.requester.send(tryShutdown(ShutdownFlag.request))
    fixture.node.cfg.expire(START)
    assert.equal(fixture.node.cfg.nextDeadline(), START + 700)
  })

  it('are no longer awaited once the requesting client disconnects', () => {
    const { node, requester } = waiting(ShutdownFlag.request)
    requester.disconnect()
    assert.equal(node.cfg.nextDeadline(), Number.POSITIVE_INFINITY)
    const other = node.connect()
    other.send(reply(false))
    assert.deepEqual(other.result(), [REPLY, CsError.ACCESS])
  })

  it('are ignored, and the request succeeds, if the node exits for another reason', () => {
    const { node, requester } = waiting(ShutdownFlag.request)
    node.layer.exit()
    assert.deepEqual(requester.result(), [TRY, CsError.OK])
  })
})
