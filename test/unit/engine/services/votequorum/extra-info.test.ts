// The extra information that a quorum device publishes for its node, as in corosync 3.2.0.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import { TrackFlag } from '../../../../../src/base/wire/quorum-ipc.js'
import { ServiceId } from '../../../../../src/base/wire/service.js'
import { EXTRA_INFO_BYTES_MAX, readExtraInfo, writeExtraInfo } from '../../../../../src/base/wire/votequorum.js'
import {
  InfoFlag,
  VotequorumRequest as Request,
  readExtraInfoAnswer,
  readExtraInfoEvent,
  readVotequorumInfo,
  TRACK_EXTRA_INFO,
  VotequorumEvent,
  type VotequorumRequestFields,
  writeVotequorumRequest,
} from '../../../../../src/base/wire/votequorum-ipc.js'
import { errorOf, hex, type LibraryClient } from '../../../../support/engine/library-client.js'
import { VoteCluster } from '../../../../support/engine/votequorum-cluster.js'

const name = 'QD'

function ask(client: LibraryClient, request: number, fields: VotequorumRequestFields = {}): Uint8Array {
  client.send(writeVotequorumRequest(request, fields))
  return client.answers.at(-1)!
}

const codeOf = (answer: Uint8Array) => errorOf(new DataView(answer.buffer))
const set = (client: LibraryClient, text: string) =>
  codeOf(ask(client, Request.setExtraInfo, { data: Buffer.from(text) }))
const get = (client: LibraryClient, nodeId: number) =>
  Buffer.from(readExtraInfoAnswer(ask(client, Request.getExtraInfo, { nodeId }))!).toString()

function eventsOf(client: LibraryClient): string[] {
  return client
    .look()
    .filter(event => event[0] === VotequorumEvent.extraInfo)
    .map(event => readExtraInfoEvent(event, 0, event.length)!)
    .map(({ nodeId, data }) => `${nodeId}:${Buffer.from(data)}`)
}

/** Two of three nodes, with a device on node 1 and a tracker on node 2. */
function start() {
  const cluster = new VoteCluster({ nodes: [1, 2, 3], quorum: { 'device.model': 'net', 'device.votes': 1 } })
  cluster.start(1, 2)
  cluster.rings([1, 2])
  const [device, tracker] = [cluster.program(1), cluster.program(2)]
  ask(device, Request.qdeviceRegister, { name })
  ask(tracker, Request.trackStart, { flags: TrackFlag.CHANGES | TRACK_EXTRA_INFO })
  cluster.rest()
  return { cluster, device, tracker }
}

describe("a quorum device's extra information", () => {
  it('reaches every member, and one that joins later, without changing the votes', () => {
    const { cluster, device, tracker } = start()
    const status = cluster.statusOf(1, 2)
    const text = 'x'.repeat(EXTRA_INFO_BYTES_MAX)
    assert.equal(set(device, text), CsError.OK)
    cluster.rest()
    assert.deepEqual(eventsOf(tracker), [`1:${text}`])
    assert.equal(cluster.statusOf(1, 2), status)
    cluster.start(3)
    cluster.rings([1, 2, 3])
    const late = cluster.program(3)
    assert.deepEqual([get(late, 1), get(late, 2)], [text, ''])
    const has = (nodeId: number) =>
      (readVotequorumInfo(ask(late, Request.getInfo, { nodeId }))!.flags & InfoFlag.QDEVICE_HAS_EXTRA_INFO) !== 0
    assert.deepEqual([has(1), has(2)], [true, false])
  })

  it('survives other changes of the device, and has its last value after a change during a synchronisation', () => {
    const { cluster, device, tracker } = start()
    set(device, 'old')
    const ring = cluster.cluster.form([1, 2])
    set(device, 'new')
    cluster.cluster.run(ring)
    ask(device, Request.qdeviceMasterWins, { name, value: 1 })
    cluster.rest()
    assert.deepEqual([get(device, 1), get(tracker, 1), eventsOf(tracker).at(-1)], ['new', 'new', '1:new'])
  })

  const endings: Record<string, (cluster: VoteCluster, device: LibraryClient) => void> = {
    'empty data': (_, device) => set(device, ''),
    'unregistering the device': (_, device) => ask(device, Request.qdeviceUnregister, { name }),
    'a restart of its node': cluster => {
      cluster.kill(1)
      cluster.rings([2])
      cluster.start(1)
      cluster.rings([1, 2])
    },
    'empty data in another partition': (cluster, device) => {
      cluster.rings([1], [2])
      set(device, '')
      cluster.rest()
      cluster.rings([1, 2])
    },
  }
  for (const [cause, end] of Object.entries(endings)) {
    it(`is cleared by ${cause}`, () => {
      const { cluster, device, tracker } = start()
      set(device, 'ready')
      cluster.rest()
      end(cluster, device)
      cluster.rest()
      assert.deepEqual([get(tracker, 1), eventsOf(tracker)], ['', ['1:ready', '1:']])
    })
  }

  it('causes no cluster message if it was never set, because older daemons would log a warning', () => {
    const { cluster, device } = start()
    cluster.rings([1, 2])
    ask(device, Request.qdeviceUnregister, { name })
    cluster.rest()
    const { received } = cluster.node(2).layer.table.counters.find(each => each.service.id === ServiceId.votequorum)!
    assert.equal(received[4], 0)
  })

  it('is sent only to trackers whose library knows the event', () => {
    const { cluster, device } = start()
    set(device, 'before')
    cluster.rest()
    const libraries = [
      ['libc.so.6', 'libvotequorum.so.8.1.0'],
      ['libvotequorum.so.8.0.0'],
      ['libvotequorum.so.8.0.0', 'libvotequorum.so.8.1.0'],
      [],
    ]
    const trackers = libraries.map(loaded => Object.assign(cluster.program(2), { loaded }))
    for (const tracker of trackers) ask(tracker, Request.trackStart, { flags: TrackFlag.CHANGES })
    set(device, 'after')
    cluster.rest()
    assert.deepEqual(trackers.map(eventsOf), [['1:before', '1:after'], [], [], []])
  })

  it('needs a registered device, and a known node', () => {
    const { tracker } = start()
    assert.equal(set(tracker, 'text'), CsError.NOT_EXIST)
    assert.equal(codeOf(ask(tracker, Request.getExtraInfo, { nodeId: 9 })), CsError.NOT_EXIST)
    assert.equal(get(tracker, 9), '')
  })

  it('is unchanged by a request whose size exceeds the limit or the request', () => {
    const { device } = start()
    set(device, 'kept')
    assert.equal(set(device, 'x'.repeat(EXTRA_INFO_BYTES_MAX + 1)), CsError.INVALID_PARAM)
    for (const size of [5, 0x7fffffff, 0x80000000, 0xffffffec, 0xffffffff]) {
      const answer = device.request(Request.setExtraInfo, 24, view => view.setUint32(16, size, true))
      assert.equal(errorOf(answer), CsError.INVALID_PARAM)
    }
    assert.equal(get(device, 1), 'kept')
  })
})

describe('the cluster message with extra information', () => {
  const bytes = hex('04 00 05 00 .. .. .. .. 1b 00 00 00 .. .. .. .. 02 00 00 00 03 00 00 00 6f 6b 00')

  it('has the layout of corosync 3.2.0', () => {
    const written = new Uint8Array(bytes.length)
    assert.equal(writeExtraInfo(2, hex('6f 6b 00'), written, 0, true), bytes.length)
    assert.deepEqual(written, bytes)
  })

  it('is read in both byte orders, and is dropped if it is truncated or too long', () => {
    for (const little of [true, false]) {
      const buf = new Uint8Array(2 * EXTRA_INFO_BYTES_MAX)
      const length = writeExtraInfo(2, hex('6f 6b 00'), buf, 8, little)
      assert.deepEqual(readExtraInfo(buf, 8, length, little), hex('6f 6b 00'))
      for (let len = 0; len < length; len++) assert.equal(readExtraInfo(buf, 8, len, little), undefined)
      for (const size of [EXTRA_INFO_BYTES_MAX + 1, 0x80000000, 0xffffffe8]) {
        new DataView(buf.buffer).setUint32(8 + 20, size, little)
        assert.equal(readExtraInfo(buf, 8, buf.length - 8, little), undefined)
      }
    }
  })
})
