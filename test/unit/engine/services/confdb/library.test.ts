// What confdb has to do with the configuration map. interop/c-confdb compares its calls with those of corosync 1.4.10.

import assert from 'node:assert/strict'
import { beforeEach, describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import {
  CONFDB_REQUESTS,
  ConfdbCursor,
  type ConfdbRequestName,
  confdbMessage,
  CONFDB_ROOT as ROOT,
  readConfdbFields,
} from '../../../../../src/base/wire/confdb-ipc.js'
import { VALUE_LENGTH_MAX } from '../../../../../src/engine/config/map.js'
import { createReadState, readMainFile } from '../../../../../src/engine/config/read.js'
import { LiveMap } from '../../../../../src/engine/services/cmap/live-map.js'
import { StatsMap } from '../../../../../src/engine/services/cmap/stats-map.js'
import { LOCAL_ENTRIES_MAX } from '../../../../../src/engine/services/confdb/database.js'
import { ConfdbLibrary } from '../../../../../src/engine/services/confdb/library.js'
import { TRACKERS_MAX } from '../../../../../src/engine/services/confdb/tracking.js'
import { DEPTH_MAX } from '../../../../../src/engine/services/confdb/tree.js'
import { LibraryGate } from '../../../../../src/engine/services/gate.js'
import { LibraryClient, OPEN_PORT } from '../../../../support/engine/library-client.js'
import { fc } from '../../../../support/properties.js'

const [U16, STRING] = [1, 8]
const gate = new LibraryGate(OPEN_PORT)
let map: LiveMap
let stats: StatsMap
let library: ConfdbLibrary
let client: LibraryClient

/** In `file`, a semicolon is a line break. */
function read(file: string) {
  const state = createReadState()
  const text = file.replace(/[{}]/g, brace => (brace === '{' ? '{;' : ';};')).replaceAll(';', '\n')
  readMainFile(state, 'corosync.conf', Buffer.from(text), { userId: () => 7, groupId: () => 8 })
  assert.deepEqual(state.problems, [])
  return state
}

function start(file = '') {
  const state = read(file)
  map = new LiveMap(state.map)
  stats = new StatsMap()
  library = new ConfdbLibrary({
    map,
    stats,
    log() {},
    cfg: { reloadConfiguration: program => program.reloaded(CsError.OK), disconnected() {} },
  })
  library.setRepeatedItems(state.repeatedItems)
  client = new LibraryClient(library)
}

function decode(message: Uint8Array) {
  const fields = readConfdbFields(message.subarray(24))
  const text = (bytes?: Uint8Array) =>
    Buffer.from(bytes ?? [])
      .toString('latin1')
      .replace(/\0+$/, '')
  return { ...fields!, id: message[0], error: message[16], name: text(fields?.name), value: text(fields?.value) }
}

function encode(request: ConfdbRequestName, object: bigint, name = '', value = '', number = STRING, old = '') {
  const bytes = (text: string) => Buffer.from(text, 'latin1')
  const fields = { object, number, name: bytes(name), value: bytes(value), extra: bytes(old) }
  const message = confdbMessage(CONFDB_REQUESTS.indexOf(request), 0, fields)
  return Buffer.concat([message.subarray(0, 16), message.subarray(24)])
}

function send(request: Uint8Array) {
  gate.request(library, client, request, 0, request.length)
  assert.equal(client.answers.length, 1)
  return decode(client.answers.pop()!)
}

const call = (...args: Parameters<typeof encode>) => send(encode(...args))
const create = (parent: bigint, name: string) => call('objectCreate', parent, name).object
const set = (key: string, value: string) => map.set(key, { type: 'str', value })
const flat = () => map.keys().map(key => `${key}=${map.get(key)!.value}`)

function list(object: bigint, kind: 'keys' | 'objects') {
  call('cursorStart', object, '', '', ConfdbCursor[kind])
  const next = () => call(kind === 'keys' ? 'keyNext' : 'objectNext', object)
  const entries = []
  for (let entry = next(); entry.error === CsError.OK; entry = next()) entries.push(entry)
  return entries
}

function find(path: string) {
  return path.split('.').reduce((at, name) => list(at, 'objects').find(each => each.name === name)!.object, ROOT)
}

function dump(at = ROOT): string {
  const keys = list(at, 'keys').map(({ name, value }) => `${name}=${value}`)
  return [...keys, ...list(at, 'objects').map(({ name, object }) => `${name}{${dump(object)}}`)].join(' ')
}

describe('the confdb service', () => {
  beforeEach(() => start())

  it('shows repeated sections as objects of the same name, with numbers as strings', () => {
    start(`totem { token: 3000; interface { ringnumber: 0; member { memberaddr: a } member { memberaddr: b } }
      interface { ringnumber: 1; ttl: 2 } } logging { logger_subsys { subsys: CPG } logger_subsys { subsys: MAIN } }
      uidgid { gid: g } uidgid { uid: u } service { name: x; ver: 1 } service { name: y }`)
    assert.equal(
      dump(),
      'logging{logger_subsys{subsys=CPG} logger_subsys{subsys=MAIN}} totem{token=3000 interface{ringnumber=0 ' +
        'member{memberaddr=a} member{memberaddr=b}} interface{ringnumber=1 ttl=2}} uidgid{gid=8} uidgid{uid=7} ' +
        'service{name=x ver=1} service{name=y}',
    )
    assert.equal(map.getString('service.name'), 'y')
  })

  it('updates repeated sections on a reload, and keeps the handles of unchanged ones', () => {
    const file = 'app { k: 1 } app { k: 2 }'
    start(file)
    const app = find('app')
    library.setRepeatedItems(read(file).repeatedItems)
    assert.equal(find('app'), app)
    set('app.k', '3')
    library.setRepeatedItems(read(`${file} app { k: 3 }`).repeatedItems)
    assert.equal(dump(), 'app{k=1} app{k=2} app{k=3}')
    library.setRepeatedItems([])
    assert.equal(dump(), 'app{k=3}')
  })

  it('shows statistics read-only under their corosync 1.x names', () => {
    const key = 'stats.ipcs.service65.66.0x1.procname'
    stats.define('stats.srp.mcast_tx', () => ({ type: 'u64', value: 0x39n }))
    assert.equal(call('keyAdjust', find('runtime.totem.pg.mrp.srp'), 'mcast_tx').error, CsError.ACCESS)
    stats.define(key, () => ({ type: 'str', value: 'app' }), true)
    assert.equal(dump(find('runtime.connections')), '66:0x1{service_id=A client_pid=B name=app}')
    stats.remove(key)
    assert.equal(dump(), 'runtime{totem{pg{mrp{srp{mcast_tx=9}}}}}')
  })

  it('mirrors only the first of several same-named keys or objects into cmap', () => {
    const [first, second] = [create(ROOT, 'app'), create(ROOT, 'app')]
    const changes: unknown[] = []
    map.track('', ({ after }) => changes.push(after?.value), { prefix: true })
    for (const value of ['1', '2', '3']) call('keyAdd', first, 'k', value)
    call('keyAdd', create(second, 'sub'), 'k', '4')
    call('keyReplace', first, 'k', 'two', 1, '2')
    assert.equal(call('keyDelete', first, 'k', '', 1, 'other').error, CsError.ACCESS)
    assert.deepEqual([dump(), changes], ['app{k=1 k=two k=3} app{sub{k=4}}', ['1']])
    call('keyDelete', first, 'k', '', 1, '1')
    assert.deepEqual(changes, ['1', 'two'])
    map.delete('app.k')
    assert.equal(dump(first), '')
    call('objectDestroy', first)
    assert.deepEqual(flat(), ['app.sub.k=4'])
  })

  it('protects read-only keys, even in duplicate objects and when an object is destroyed', () => {
    start('totem { cluster_name: c; token: 3000 } nodelist { node { nodeid: 1 } } uidgid { uid: u }')
    const [totem, node, before] = [find('totem'), find('nodelist.node'), flat()]
    for (const request of ['keyAdd', 'keySet', 'keyReplace', 'keyDelete', 'objectDestroy'] as const) {
      assert.equal(call(request, totem, 'cluster_name', 'x').error, CsError.ACCESS)
      assert.equal(call(request, node, 'nodeid', '2').error, CsError.ACCESS)
      assert.equal(call(request, find('uidgid'), 'uid', '2').error, CsError.ACCESS)
    }
    assert.equal(call('keyAdd', create(ROOT, 'totem'), 'cluster_name', 'x').error, CsError.ACCESS)
    assert.equal(call('objectCreate', ROOT, 'nodelist').error, CsError.ACCESS)
    assert.equal(call('objectDestroy', ROOT).error, CsError.ACCESS)
    assert.deepEqual(flat(), before)
  })

  it('stores a setting with its type, and refuses one that the daemon would ignore', () => {
    start('totem { token: 3000; interface { ttl: 1 } }')
    call('keyAdd', find('totem'), 'token', '4000')
    call('keyAdd', find('totem.interface'), 'knet_link_priority', '\x05\0', U16)
    assert.equal(call('keyReplace', find('totem'), 'token', 'soon').error, CsError.INVALID_PARAM)
    assert.equal(call('keyAdd', create(ROOT, 'totem'), 'token', '1').error, CsError.NOT_SUPPORTED)
    assert.equal(call('keyAdd', create(ROOT, 'uidgid'), 'uid', '1').error, CsError.NOT_SUPPORTED)
    const member = create(find('totem.interface'), 'member')
    assert.equal(call('keyAdd', member, 'memberaddr', 'a').error, CsError.NOT_SUPPORTED)
    assert.equal(map.getNumber('totem.token', 'u32'), 4000)
    assert.equal(map.getNumber('totem.interface.0.knet_link_priority', 'u8'), 5)
  })

  it('increments an 8-bit cmap integer without changing its type, and refuses an overflow', () => {
    map.set('app.n', { type: 'u8', value: 254 })
    assert.equal(call('keyAdjust', find('app'), 'n', '', 1).number, 255)
    assert.equal(call('keyAdjust', find('app'), 'n', '', 1).error, CsError.INVALID_PARAM)
    assert.deepEqual(map.get('app.n'), { type: 'u8', value: 255 })
  })

  it('reports changes made by cmap clients, and polls counters only while it has trackers', () => {
    map.compute('count', () => ({ type: 'u8', value: 0 }))
    call('trackStart', ROOT, '', '', 1)
    set('app.k', '1')
    set('app.k', '2')
    map.delete('app.k')
    const events = client.events.map(decode).map(({ id, number, name, value }) => `${id} ${number} ${name}=${value}`)
    assert.deepEqual(events, ['0 0 app=', '2 0 k=1', '2 1 k=2', '2 2 k=', '1 0 app='])
    assert.equal(map.computedTracked, true)
    library.disconnected(client)
    assert.equal(map.computedTracked, false)
  })

  it('still shows a key that was deleted if another service immediately restores it', () => {
    set('app.k', '1')
    map.track('app.k', () => set('app.k', '1'))
    call('objectDestroy', find('app'))
    call('keyDelete', find('app'), 'k')
    map.delete('app.k')
    assert.equal(dump(), 'app{k=1}')
  })

  it('limits names, values, nesting depth, trackers and the number of confdb-only entries', () => {
    const app = create(ROOT, 'app')
    assert.equal(call('keyAdd', app, 'n'.repeat(255), 'v'.repeat(VALUE_LENGTH_MAX)).error, CsError.OK)
    assert.equal(call('keyAdd', app, 'n'.repeat(256)).error, CsError.NAME_TOO_LONG)
    assert.equal(call('keyAdd', app, 'n', 'v'.repeat(VALUE_LENGTH_MAX + 1)).error, CsError.TOO_BIG)
    set(`${'a.'.repeat(DEPTH_MAX)}b.c`, '1')
    const deepest = find(Array(DEPTH_MAX).fill('a').join('.'))
    assert.equal(dump(deepest), 'b.c=1')
    assert.equal(call('objectCreate', deepest, 'a').error, CsError.NO_RESOURCES)
    for (let i = 2; i < LOCAL_ENTRIES_MAX; i++) assert.equal(call('objectCreate', app).error, CsError.OK)
    assert.equal(call('objectCreate', app).error, CsError.NO_MEMORY)
    assert.equal(call('keyAdd', app, 'not in the map').error, CsError.NO_MEMORY)
    for (let i = 0; i < TRACKERS_MAX; i++) assert.equal(call('trackStart', app).error, CsError.OK)
    assert.equal(call('trackStart', app).error, CsError.NO_RESOURCES)
    call('objectDestroy', app)
    assert.equal(call('trackStart', create(ROOT, 'app')).error, CsError.OK)
  })

  it('sends one response to any random request, and stays consistent with cmap', () => {
    const name = fc.constantFrom('app', 'app', 'k', 'k', 'system', 'priority', 'app.k', 'app#2', '', '\xff\0')
    const step = fc.record({
      action: fc.constantFrom(...CONFDB_REQUESTS, 'keyAdd', 'objectCreate', 'set', 'delete', 'sections'),
      object: fc.nat(),
      name,
      number: fc.constantFrom(0, 1, STRING, STRING, STRING, 9, 2 ** 32 - 1),
      damage: fc.option(fc.tuple(fc.nat(60), fc.nat(255), fc.nat(2)), { freq: 2 }),
    })
    const files = ['app { k: 1 } app { k: 2 }', 'app { app { k: 1 } app { k: 2 } }', ''].map(read)
    const objects = (at: bigint): bigint[] => [at, ...list(at, 'objects').flatMap(({ object }) => objects(object))]
    fc.assert(
      fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), steps => {
        start('system { priority: max }')
        for (const { action, object, name, number, damage } of steps) {
          const key = 'app.'.repeat(object % 3) + name
          if (action === 'set') set(key, 'v')
          else if (action === 'delete') map.delete(key)
          else if (action === 'sections') library.setRepeatedItems(files[object % 3]!.repeatedItems)
          else {
            const all = objects(ROOT)
            const request = encode(action, all[object % all.length]!, name, 'vv', number, 'vv')
            if (damage !== null) request[damage[0]] = damage[1]
            send(request.subarray(0, request.length - (damage?.[2] === 2 ? 9 : 0)))
          }
        }
        assert.deepEqual(
          flat().filter(line => line.startsWith('system.')),
          ['system.priority=max'],
        )
        for (const key of map.keys()) set(key, `<${key}>`)
        assert.deepEqual(
          dump()
            .match(/(?<==<)[\w.:/-]+(?=>)/g)
            ?.sort(),
          map.keys(),
        )
      }),
      { numRuns: 40 },
    )
  })
})
