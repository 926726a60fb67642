import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import type { ClusterError } from '../../../../src/connection/core/errors.js'
import { EvsConnection, type OpenGroupEvent, type OpenGroups } from '../../../../src/connection/evs/api.js'
import { decodeEvsMessage, encodeEvsMessage, groupKeyOf, JoinedGroups } from '../../../../src/connection/evs/state.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import { SaClient } from '../../../../src/saforum/common/client.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import { findSaSession } from '../../../../src/saforum/common/session.js'
import {
  CS_DISPATCH_ALL,
  CS_DISPATCH_BLOCKING,
  CS_ERR_TOO_MANY_GROUPS,
  CS_OK,
  EVS_TYPE_AGREED,
  type EvsCallbacksT,
  evs_context_get,
  evs_context_set,
  evs_dispatch,
  evs_fd_get,
  evs_finalize,
  evs_initialize,
  evs_join,
  evs_leave,
  evs_mcast_groups,
  evs_mcast_joined,
  evs_membership_get,
} from '../../../../src/saforum/evs/api.js'
import type { EvsSession } from '../../../../src/saforum/evs/session.js'
import { type Programs, threePrograms } from '../../../support/coordination/fake-programs.js'
import { quiesce } from '../../../support/library/fake-cluster.js'

const programs = (): Promise<Programs> => threePrograms(cluster => cluster.evs.join([]))

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

function line(event: OpenGroupEvent): string {
  if (event.type === 'message') return `${event.nodeId}: ${text(event.data)}`
  const { isTransitional, members, left, joined } = event
  const changes = [...left.map(nodeId => ` -${nodeId}`), ...joined.map(nodeId => ` +${nodeId}`)].join('')
  return `${isTransitional ? 'together' : 'ring'} ${members}${changes}`
}

/** Returns the events so far, as text. */
async function read(cpg: Programs['cpg'], evs: OpenGroups): Promise<string[]> {
  const lines: string[] = []
  const reading = (async () => {
    for await (const event of evs) lines.push(line(event))
  })()
  const closing = evs.close()
  while (!(await Promise.race([closing.then(() => true), quiesce(cpg).then(() => false)])));
  await reading
  return lines
}

async function initialize(cluster: Cluster, callbacks?: EvsCallbacksT): Promise<bigint> {
  saUseCluster(cluster)
  const initializing = evs_initialize(callbacks)
  saUseCluster(undefined)
  const { rc, handle } = await initializing
  assert.equal(rc, CS_OK)
  return handle!
}

describe('EVS (extended virtual synchrony) groups', () => {
  it('deliver a message once, in sending order, to every member of any group that it addresses (EVS-1)', async () => {
    const { a, cpg, run } = await programs()
    await run(a.evs.join(['key1', 'key2', 'key3']))
    const expected = ['ring 1,2,3']
    const sends: Promise<void>[] = []
    for (let n = 0; n < 1000; n++) {
      expected.push(`1: ${n}`)
      sends.push(n < 500 ? a.evs.multicast(`${n}`) : a.evs.multicastTo(['key2'], `${n}`))
    }
    await run(Promise.all(sends))
    await quiesce(cpg)
    assert.deepEqual(await read(cpg, a.evs), expected)
  })

  it('accept messages from non-members (EVS-2)', async () => {
    const { a, b, c, cpg, run } = await programs()
    await run(a.evs.join(['g1', 'g2']))
    await run(b.evs.join(['g2']))
    await run(c.evs.multicastTo(['g1', 'g2'], 'hello'))
    await run(c.evs.multicast('to nobody'))
    await quiesce(cpg)
    assert.deepEqual(await read(cpg, a.evs), ['ring 1,2,3', '3: hello'])
    assert.deepEqual(await read(cpg, b.evs), ['ring 1,2,3', '3: hello'])
    assert.deepEqual(await read(cpg, c.evs), ['ring 1,2,3'])
  })

  it('are left in the given order, stopping at the first unknown group (EVS-3)', async () => {
    const { a, cpg, run } = await programs()
    await run(a.evs.join(['g1', 'g3']))
    await assert.rejects(a.evs.leave(['g1', 'gX', 'g3']), { code: 'CS_ERR_NOT_EXIST' })
    await run(a.evs.multicastTo(['g1'], 'one'))
    await run(a.evs.multicastTo(['g3'], 'three'))
    await quiesce(cpg)
    assert.deepEqual(await read(cpg, a.evs), ['ring 1,2,3', '1: three'])
  })

  it('deliver messages and configuration changes in one order to all remaining members (EVS-4)', async () => {
    const { a, b, c, cpg, run } = await programs()
    for (const { evs } of [a, b, c]) await run(evs.join(['all']))
    const sends: Promise<void>[] = []
    const send = () => {
      for (const { evs } of [a, b]) for (let n = 0; n < 20; n++) sends.push(evs.multicast(`${sends.length}`))
    }
    send()
    await new Promise(resolve => setImmediate(resolve))
    cpg.crash(cpg.nodes.get(3)!)
    cpg.reconfigure([[1, 2]])
    send()
    await run(Promise.all(sends))
    await quiesce(cpg)
    const seen = await read(cpg, a.evs)
    assert.deepEqual(await read(cpg, b.evs), seen)
    assert.equal(seen.filter(each => /^[12]: /.test(each)).length, 80)
    assert.deepEqual(
      seen.filter(each => !/^[12]: /.test(each)),
      ['ring 1,2,3', 'together 1,2 -3', 'ring 1,2'],
    )
  })

  it('work on both sides of a partition, and report the nodes that rejoin', async () => {
    const { a, b, cpg, run } = await programs()
    for (const { evs } of [a, b]) await run(evs.join(['all']))
    cpg.reconfigure([[1], [2, 3]])
    await run(Promise.all([a.evs.multicast('alone'), b.evs.multicast('others')]))
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.deepEqual(await read(cpg, a.evs), [
      'ring 1,2,3',
      'together 1 -2 -3',
      'ring 1',
      '1: alone',
      'together 1',
      'ring 1,2,3 +2 +3',
    ])
    assert.deepEqual((await read(cpg, b.evs)).slice(3), ['2: others', 'together 2,3', 'ring 1,2,3 +1'])
  })

  it('can be used again after they were closed', async () => {
    const { a, cpg, run } = await programs()
    await run(a.evs.join(['g']))
    await run(a.evs.close())
    await run(a.evs.multicastTo(['g'], 'unheard'))
    await run(a.evs.join(['g']))
    await run(a.evs.multicast('heard'))
    await quiesce(cpg)
    assert.deepEqual(await read(cpg, a.evs), ['ring 1,2,3', '1: heard'])
  })

  it('can be closed while an attempt to open them is failing', async () => {
    const { a, run } = await threePrograms(async () => {})
    const closing = a.close()
    const joining = assert.rejects(a.evs.join(['g']), { code: 'CS_ERR_BAD_HANDLE' })
    await run(a.evs.close())
    await run(Promise.all([closing, joining]))
  })

  it('confirm a safe message when every node has received it', async () => {
    const { a, cpg, run } = await programs()
    await run(a.evs.join(['g']))
    const connection = cpg.nodes.get(1)!.connections.find(({ group }) => group === 'corosync-ts evs')!
    connection.hasSafeSend = true
    let isSafe = false
    const sending = a.evs.multicast('x', { guarantee: 'safe' }).then(() => {
      isSafe = true
    })
    await quiesce(cpg)
    assert.ok(!isSafe)
    connection.listener.sendsAnswered!(1, [])
    await run(sending)
  })

  it('fail for a client with too many unread events, until it closes them', async () => {
    const { a, cpg, run } = await programs()
    const ends: (string | undefined)[] = []
    const connection = await run(
      EvsConnection.open(a, { event: () => {}, ended: error => ends.push((error as ClusterError | undefined)?.code) }),
    )
    const long = { type: 'message', nodeId: 1, pid: 1, data: new Uint8Array(1 << 20) } as const
    for (let n = 0; n < 64; n++) connection.offer(long)
    assert.deepEqual(ends, [])
    connection.taken(long)
    connection.offer(long)
    assert.deepEqual(ends, [])
    connection.offer(long)
    assert.deepEqual(ends, ['CS_ERR_NO_RESOURCES'])
    assert.throws(() => connection.join(['g']), { code: 'CS_ERR_NO_RESOURCES' })
    await run(connection.close())
    assert.deepEqual(await read(cpg, a.evs), ['ring 1,2,3'])
  })

  it('reject invalid arguments with the matching error codes', async () => {
    const { a, run } = await programs()
    const { evs } = a
    const code = (promise: Promise<unknown>, expected: string) =>
      assert.rejects(run(promise), (error: Error & { code?: string }) => error.code === `CS_ERR_${expected}`)
    await code(evs.join('g' as never), 'INVALID_PARAM')
    await code(evs.join(['x'.repeat(33)]), 'NAME_TOO_LONG')
    await code(evs.join(Array.from({ length: 51 }, (_, n) => `${n}`)), 'TOO_MANY_GROUPS')
    await code(evs.multicast('x', { guarantee: 'certain' as never }), 'INVALID_PARAM')
    await code(evs.multicast(new Uint8Array(1 << 20)), 'TOO_BIG')
  })
})

describe('the C-style EVS API', () => {
  it('keeps separate groups for each handle', async () => {
    const { a, b, cpg, run } = await programs()
    const seen: string[] = []
    const into = (name: string): EvsCallbacksT => ({
      evs_deliver_fn: (handle, nodeid, msg) => seen.push(`${name} ${handle === handles[name]} ${nodeid} ${text(msg)}`),
      evs_confchg_fn: (_, members, left, joined, { seq }) =>
        seen.push(`${name} [${members}] -[${left}] +[${joined}] ${seq > 0}`),
    })
    const handles: Record<string, bigint> = {}
    for (const name of ['one', 'two']) handles[name] = await run(initialize(a, into(name)))
    const { one, two } = handles as { one: bigint; two: bigint }
    const sender = await run(initialize(b))
    assert.equal((await evs_join(one, ['g1', 'g2'])).rc, CS_OK)
    assert.equal((await evs_join(two, ['g2'])).rc, CS_OK)
    assert.equal((await run(evs_mcast_groups(sender, EVS_TYPE_AGREED, ['g1'], 'first'))).rc, CS_OK)
    assert.equal((await run(evs_mcast_joined(two, EVS_TYPE_AGREED, 'second'))).rc, CS_OK)
    await quiesce(cpg)
    assert.ok((await evs_fd_get(one)).fd!.pending)
    for (const handle of [one, two]) await evs_dispatch(handle, CS_DISPATCH_ALL)
    assert.deepEqual(seen, [
      'one [1,2,3] -[] +[] true',
      'one true 2 first',
      'one true 1 second',
      'two [1,2,3] -[] +[] true',
      'two true 1 second',
    ])
    assert.deepEqual(await evs_membership_get(sender), { rc: CS_OK, localNodeid: 2, memberList: [1, 2, 3] })
    await evs_context_set(one, 'mine')
    assert.deepEqual(await evs_context_get(one), { rc: CS_OK, context: 'mine' })
    assert.equal((await evs_leave(two, ['g1'])).rc, CsError.NOT_EXIST)
    assert.equal((await evs_join(two, new Array(51).fill('g'))).rc, CS_ERR_TOO_MANY_GROUPS)
    assert.equal((await evs_mcast_joined(two, 4 as never, 'x')).rc, CsError.INVALID_PARAM)
    const dispatching = evs_dispatch(sender, CS_DISPATCH_BLOCKING)
    await run(b.close())
    assert.equal((await dispatching).rc, CsError.LIBRARY)
    for (const handle of [one, two, sender]) assert.equal((await run(evs_finalize(handle))).rc, CS_OK)
    assert.equal((await evs_finalize(one)).rc, CsError.BAD_HANDLE)
  })

  it('logs why the handle of a client that does not dispatch is disconnected', async () => {
    const { a, run } = await programs()
    const lines: string[] = []
    a.context.logger = ({ message }) => lines.push(message)
    const client = new SaClient(a, 4321, 1)
    const handle = (await run(client.run(() => evs_initialize()))).handle!
    const { connection } = client.run(() => findSaSession(handle)) as EvsSession
    const long = { type: 'message', nodeId: 1, pid: 1, data: new Uint8Array(1 << 20) } as const
    for (let n = 0; n < 65; n++) connection.offer(long)
    assert.match(lines.join('\n'), /^An EVS handle .* pid=4321 unread_events=66 unread_bytes=68157440$/)
    await run(client.run(() => evs_finalize(handle)))
  })
})

describe('messages to EVS groups', () => {
  it('are matched by group names that are compared as if padded with zeros', () => {
    const key = (name: string) => groupKeyOf(new TextEncoder().encode(name))
    assert.equal(key('a\0\0'), key('a'))
    assert.notEqual(key('a\0b'), key('a'))
    assert.equal(key('x'.repeat(33)), undefined)
    const message = { groups: [key('ä')!, key('')!], data: Uint8Array.of(1, 2) }
    assert.deepEqual(decodeEvsMessage(encodeEvsMessage(message)), message)
    assert.equal(decodeEvsMessage(Uint8Array.of(1, 2, 3, 4, 0, 0, 0, 0)), undefined)
  })

  it('are delivered until a group has been left as often as it was joined', () => {
    const joined = new JoinedGroups()
    joined.join(['g', 'g'])
    assert.deepEqual(joined.keys, ['g'])
    const hears = () => joined.hear({ groups: ['f', 'g'], data: new Uint8Array() })
    assert.equal(joined.leave(['g']), undefined)
    assert.ok(hears())
    assert.equal(joined.leave(['g', 'g']), 'g')
    assert.ok(!hears())
  })
})
