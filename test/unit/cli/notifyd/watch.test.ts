// The events that result from a daemon's notifications. The services are stubs that the test controls.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Errno } from '../../../../src/base/sys/errno.js'
import { eventLine } from '../../../../src/cli/notifyd/events.js'
import { ClusterWatch, type FollowedMap, WatchError } from '../../../../src/cli/notifyd/watch.js'
import type { MapChange } from '../../../../src/connection/core/cmap.js'
import { ConnectionError, ConnectionLostError } from '../../../../src/connection/core/errors.js'
import { EventStream } from '../../../../src/connection/core/event-stream.js'
import type { QuorumTrackEvent } from '../../../../src/connection/core/quorum.js'
import type { MapValue } from '../../../../src/engine/config/map.js'

const text = (value: string): MapValue => ({ type: 'str', value })
const bit = (value: number): MapValue => ({ type: 'u8', value })

class ScriptedMap implements FollowedMap {
  readonly tracked = new Map<string, EventStream<MapChange>>()
  readonly #values: Readonly<Record<string, MapValue>>

  constructor(values: Readonly<Record<string, MapValue>>) {
    this.#values = values
  }

  async connect(): Promise<void> {}

  async *entries(): AsyncGenerator<readonly [string, MapValue], void, undefined> {
    yield* Object.entries(this.#values)
  }

  async *keys(): AsyncGenerator<string, void, undefined> {
    yield* Object.keys(this.#values)
  }

  async track(key: string): Promise<EventStream<MapChange>> {
    const stream = new EventStream<MapChange>(key, async () => {
      this.tracked.delete(key)
    })
    this.tracked.set(key, stream)
    return stream
  }

  tell(tracked: string, event: MapChange['event'], key: string, value: MapValue): void {
    this.tracked.get(tracked)?.push({ key, event, before: undefined, after: value })
  }

  close(error?: Error): void {
    for (const stream of this.tracked.values()) stream.end(error)
  }
}

const LINK = 'stats.knet.node2.link1.connected'

class Fixture {
  readonly map = new ScriptedMap({ 'runtime.members.2.ip': text('r(0) ip(10.0.0.2) r(1) ip(10.0.1.2) ') })
  readonly stats = new ScriptedMap({ [LINK]: bit(1), 'stats.knet.node2.link1.enabled': bit(1) })
  readonly decisions = new EventStream<QuorumTrackEvent>('quorum', async () => {})
  readonly lines: string[] = []
  readonly watch = new ClusterWatch({
    services: {
      map: this.map,
      stats: this.stats,
      quorum: { track: async () => this.decisions, close: error => this.decisions.end(error) },
      cfg: { localNodeId: async () => 1, close: () => {} },
    },
    hostName: 'here',
    nameOf: address => this.nameOf(address),
    tell: event => this.lines.push(eventLine(event)),
  })

  /** Name resolution is asynchronous. */
  nameOf = (address: string): Promise<string> => new Promise(resolve => setImmediate(resolve, `name-of-${address}`))

  quorate(quorate: boolean): void {
    this.decisions.push({ type: 'quorum', quorate, ring: { nodeId: 0, seq: 1 }, members: [] })
  }

  member(id: number, field: string, value: string, event: 'add' | 'modify' = 'modify'): void {
    this.map.tell('runtime.members.', event, `runtime.members.${id}.${field}`, text(value))
  }
}

describe('the cluster watcher of corosync-notifyd', () => {
  it('reports each change of quorum, and assumes no quorum at the start', async () => {
    const fixture = new Fixture()
    await fixture.watch.start()
    for (const quorate of [false, true, true, false]) fixture.quorate(quorate)
    await fixture.watch.close()
    assert.deepEqual(fixture.lines, ['here[1] is now quorate', 'here[1] has lost quorum'])
  })

  it('names both known and new members by the address of their last link', async () => {
    const fixture = new Fixture()
    await fixture.watch.start()
    fixture.member(2, 'status', 'left')
    fixture.member(3, 'ip', 'r(0) ip(fd00::3) ', 'add')
    fixture.member(3, 'join_count', 'no text in truth', 'add')
    fixture.member(3, 'status', 'joined', 'add')
    await fixture.watch.close()
    assert.deepEqual(fixture.lines, ['name-of-10.0.1.2[2] ip:10.0.1.2 left', 'name-of-fd00::3[3] ip:fd00::3 joined'])
  })

  it("reports each node's events in order, without waiting for the name lookups of other nodes", async () => {
    const fixture = new Fixture()
    const late: ((name: string) => void)[] = []
    fixture.nameOf = address =>
      address === '10.0.1.2' ? new Promise(resolve => late.push(resolve)) : Promise.resolve('three')
    await fixture.watch.start()
    fixture.member(2, 'status', 'left')
    fixture.member(3, 'ip', 'r(0) ip(10.0.0.3) ', 'add')
    fixture.member(3, 'status', 'joined')
    fixture.member(2, 'status', 'joined')
    while (late.length < 2 || fixture.lines.length === 0) await new Promise(setImmediate)
    assert.deepEqual(fixture.lines, ['three[3] ip:10.0.0.3 joined'])
    for (const answer of late.reverse()) answer('two')
    await fixture.watch.close()
    assert.deepEqual(fixture.lines.slice(1), ['two[2] ip:10.0.1.2 left', 'two[2] ip:10.0.1.2 joined'])
  })

  it('reports client connections and disconnections by connection name', async () => {
    const fixture = new Fixture()
    await fixture.watch.start()
    const key = 'stats.ipcs.service2.77.0xab.procname'
    fixture.stats.tell('stats.ipcs.', 'add', 'stats.ipcs.service2.77.0xab.sent', bit(0))
    fixture.stats.tell('stats.ipcs.', 'add', key, text('cpgtool'))
    fixture.stats.tell('stats.ipcs.', 'delete', key, text('cpgtool'))
    await fixture.watch.close()
    assert.deepEqual(fixture.lines, [
      'here[1] 0xab.77.cpgtool is now connected to corosync',
      'here[1] 0xab.77.cpgtool is now disconnected from corosync',
    ])
  })

  it('tracks links as they are added and removed', async () => {
    const fixture = new Fixture()
    await fixture.watch.start()
    assert.deepEqual([...fixture.stats.tracked.keys()], ['stats.ipcs.', 'stats.knet.', LINK])
    fixture.stats.tell(LINK, 'modify', LINK, bit(0))
    const fresh = 'stats.knet.node3.link0.connected'
    fixture.stats.tell('stats.knet.', 'add', fresh, bit(0))
    fixture.stats.tell('stats.knet.', 'delete', LINK, bit(0))
    while (!fixture.stats.tracked.has(fresh) || fixture.stats.tracked.has(LINK)) await new Promise(setImmediate)
    fixture.stats.tell(fresh, 'modify', fresh, bit(1))
    await fixture.watch.close()
    assert.deepEqual(fixture.lines, [
      'here[1] link 1 to node 2 is now disconnected',
      'here[1] link 0 to node 3 is now operational',
    ])
  })

  it('reports all events that arrived before the connection to the daemon was lost', async () => {
    const fixture = new Fixture()
    await fixture.watch.start()
    for (let i = 0; i < 1000; i++) fixture.member(2, 'status', i % 2 === 0 ? 'left' : 'joined')
    fixture.quorate(true)
    const error = new ConnectionLostError('gone')
    for (const service of [fixture.map, fixture.stats]) service.close(error)
    await assert.rejects(fixture.watch.lost, error)
    await fixture.watch.close()
    assert.equal(fixture.lines.filter(line => line.endsWith(' left')).length, 500)
    assert.equal(fixture.lines.filter(line => line.endsWith(' joined')).length, 500)
    assert.ok(fixture.lines.includes('here[1] is now quorate'))
  })

  it('reports which startup step failed, with the error code', async () => {
    const fixture = new Fixture()
    fixture.stats.connect = () => Promise.reject(new ConnectionError(Errno.EACCES, 'not for you'))
    await assert.rejects(fixture.watch.start(), new WatchError('Failed to initialize the cmap stats API. Error 11'))
    await fixture.watch.close()
  })
})
