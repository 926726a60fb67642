// What corosync-notifyd makes of an event: a line, a signal, a trap. Traps are held against those that the C program
// sent.
import assert from 'node:assert/strict'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { signalOf } from '../../../../src/cli/notifyd/dbus-signals.js'
import { type ClusterEvent, eventLine } from '../../../../src/cli/notifyd/events.js'
import { NotifydLog } from '../../../../src/cli/notifyd/log.js'
import {
  CLIENT_TRAPS_MAX,
  CLIENT_TRAPS_WINDOW_MS,
  readManager,
  SnmpTraps,
} from '../../../../src/cli/notifyd/snmp-traps.js'
import { readCapture } from '../../../support/captures/pcap.js'

const node = { id: 1, name: 'node1' }
const member = (state: string): ClusterEvent => ({
  type: 'member',
  node: { id: 2, name: 'node2b' },
  address: '10.71.0.2',
  state,
})
const quorum = (state: 'quorate' | 'not quorate'): ClusterEvent => ({ type: 'quorum', node, state })
const link = (number: number, state: 'operational' | 'disconnected'): ClusterEvent => ({
  type: 'link',
  node,
  peerId: 2,
  link: number,
  state,
})
const program: ClusterEvent = {
  type: 'program',
  node,
  program: '0x1.7.cpgtool',
  pid: process.pid + 1,
  state: 'connected',
}

describe('corosync-notifyd formats a cluster event', () => {
  const forms: readonly [ClusterEvent, string, string, readonly (string | number)[]][] = [
    [member('left'), 'node2b[2] ip:10.71.0.2 left', 'NodeStateChange', ['node2b', 2, '10.71.0.2', 'left']],
    [quorum('quorate'), 'node1[1] is now quorate', 'QuorumStateChange', ['node1', 1, 'quorate']],
    [quorum('not quorate'), 'node1[1] has lost quorum', 'QuorumStateChange', ['node1', 1, 'not quorate']],
    [
      program,
      'node1[1] 0x1.7.cpgtool is now connected to corosync',
      'ConnectionStateChange',
      ['node1', 1, '0x1.7.cpgtool', 'connected'],
    ],
    [
      { ...program, state: 'disconnected' },
      'node1[1] 0x1.7.cpgtool is now disconnected from corosync',
      'ConnectionStateChange',
      ['node1', 1, '0x1.7.cpgtool', 'disconnected'],
    ],
    [
      link(1, 'disconnected'),
      'node1[1] link 1 to node 2 is now disconnected',
      'QuorumStateChange',
      ['node1', 1, 2, 1, 'disconnected'],
    ],
  ]
  for (const [event, line, name, values] of forms) {
    it(`as the log line "${line}" and as a ${name} D-Bus signal`, () => {
      assert.equal(eventLine(event), line)
      assert.deepEqual(signalOf(event), { path: '/org/corosync', interface: 'org.corosync', member: name, values })
    })
  }
})

/** What the C program sent is in the capture: link 1 was unplugged and plugged again, node 2 stopped and started. */
const RECORDED = [
  quorum('quorate'),
  link(1, 'disconnected'),
  link(1, 'operational'),
  member('left'),
  quorum('not quorate'),
  link(1, 'disconnected'),
  link(0, 'disconnected'),
  quorum('quorate'),
  member('joined'),
  link(1, 'operational'),
  link(0, 'operational'),
]

/** The message without its lengths, which depend on its number, its number, and the time. */
function comparable(datagram: Buffer): string[] {
  const message = /^30(?:81)?..(020101.*?a7)(?:81)?..02(?:04.{8}|03.{6}|02.{4}|01..)(020100020100.*)$/
  const [, head = '', rest = ''] = message.exec(datagram.toString('hex')) ?? []
  return [head, rest.replace(/4304.{8}/, 'time')]
}

describe('the SNMP traps of corosync-notifyd', () => {
  let manager: Socket
  const received: Buffer[] = []
  const complaints: string[] = []
  const log = new NotifydLog(line => complaints.push(line))
  const lookUp = async (name: string) => ({ found: name === 'manager.test' ? ['127.0.0.1'] : [] })

  async function traps(community: string, host: string, events: readonly ClusterEvent[], awaited = 0): Promise<void> {
    received.length = 0
    const way = new SnmpTraps({ host, port: manager.address().port }, community, log, lookUp)
    for (const event of events) way.send(event)
    // The close gives up a slow lookup.
    await arrived(awaited)
    await way.close()
  }

  async function arrived(count: number): Promise<void> {
    while (received.length < count) await once(manager, 'message')
  }

  before(async () => {
    manager = createSocket('udp4').bind(0, '127.0.0.1')
    manager.on('message', message => received.push(message))
    await once(manager, 'listening')
  })
  after(() => manager.close())

  it('match those of the C program byte for byte, in event order', async () => {
    const path = fileURLToPath(new URL('../../../../../test/data/tools/16-notifyd-snmp.pcap', import.meta.url))
    const recorded = readCapture(path).datagrams.map(({ payload }) => comparable(payload))
    await traps('mycomm', '127.0.0.1', RECORDED)
    await arrived(RECORDED.length)
    assert.equal(recorded.length, RECORDED.length)
    assert.deepEqual(received.map(comparable), recorded)
  })

  it('can have an empty community', async () => {
    await traps('', 'manager.test', [quorum('quorate')], 1)
    assert.equal(comparable(received[0]!)[0], '0201010400a7')
  })

  it('report the connections of clients, but not those of corosync-notifyd itself', async () => {
    await traps('public', '127.0.0.1', [{ ...program, pid: process.pid, program: 'itself' }, program], 1)
    assert.match(received[0]!.toString('latin1'), /node1.*0x1\.7\.cpgtool.*connected$/s)
  })

  it('about clients are limited in each window, with one warning, and other traps are not', async t => {
    let now = 0
    t.mock.method(performance, 'now', () => now)
    received.length = 0
    const way = new SnmpTraps({ host: '127.0.0.1', port: manager.address().port }, 'public', log)
    t.after(() => way.close())
    for (let count = 1; count <= CLIENT_TRAPS_MAX; count++) {
      way.send(program)
      await arrived(count)
    }
    now = CLIENT_TRAPS_WINDOW_MS - 1
    for (let count = 0; count < 1000; count++) way.send(program)
    way.send(quorum('quorate'))
    now = CLIENT_TRAPS_WINDOW_MS
    way.send({ ...program, state: 'disconnected' })
    await arrived(CLIENT_TRAPS_MAX + 2)
    const states = received.slice(CLIENT_TRAPS_MAX).map(trap => /[a-z]+$/.exec(trap.toString('latin1'))?.[0])
    assert.deepEqual(states, ['quorate', 'disconnected'])
    assert.deepEqual(complaints.splice(0), [
      '[warning] Dropped an SNMP trap about a client connection: the limit is 100 in 60 s.',
    ])
  })

  it('are each logged as an error if they cannot be sent', async () => {
    await traps('', 'nobody.invalid', [quorum('quorate'), member('left')])
    assert.equal(complaints.length, 2)
    for (const line of complaints) assert.match(line, /^\[error\] Could not send SNMP trap to nobody\.invalid: /)
  })
})

describe('the SNMP manager address of corosync-notifyd', () => {
  const forms: readonly [string, string, number][] = [
    ['10.0.0.1', '10.0.0.1', 162],
    ['manager.example', 'manager.example', 162],
    ['manager.example:1162', 'manager.example', 1162],
    ['udp:10.0.0.1:1162', '10.0.0.1', 1162],
    ['fd00::1', 'fd00::1', 162],
    ['udp6:[fd00::1]:1162', 'fd00::1', 1162],
  ]
  for (const [text, host, port] of forms)
    it(`is parsed from '${text}' as host ${host} and port ${port}`, () =>
      assert.deepEqual(readManager(text), { host, port }))

  for (const text of ['', 'two words', 'tcp:10.0.0.1', '10.0.0.1:0', '10.0.0.1:65536', '10.0.0.1:snmp']) {
    it(`is rejected if it is ${text ? `'${text}'` : 'empty'}`, () => assert.equal(readManager(text), undefined))
  }
})
