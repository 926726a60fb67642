// What one authenticated client can take from a node, and from its other clients.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { readCredentialFile } from '../../../../src/client/settings.js'
import { CallClient } from '../../../../src/connection/call-protocol/client.js'
import { FrameReader } from '../../../../src/connection/call-protocol/frame-reader.js'
import { CallSession, type CallSessionOptions } from '../../../../src/connection/call-protocol/session.js'
import { ClusterContext } from '../../../../src/connection/core/context.js'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import { describeValue } from '../../../../src/connection/core/validation/arguments.js'
import { CallScheduler, EXECUTING_BYTES_MAX } from '../../../../src/coordination/calls/call-scheduler.js'
import { defineCall } from '../../../../src/coordination/calls/define.js'
import { CallStream } from '../../../../src/coordination/calls/streams.js'
import {
  CONNECTION_CHANNELS_MAX,
  reserveChannel,
  SERVER_CHANNELS_MAX,
} from '../../../../src/coordination/channels/handlers.js'
import {
  ALL_SESSION_TICKETS_MAX,
  SESSION_TICKETS_MAX,
  TicketBook,
} from '../../../../src/coordination/claims/tickets.js'
import { LockKind } from '../../../../src/coordination/locks/kind.js'
import { locksOf } from '../../../../src/coordination/locks/replica.js'
import { acquireCommand } from '../../../../src/coordination/locks/state.js'
import { CREDENTIALS_MAP, clearCommand, expireEntriesCommand } from '../../../../src/coordination/maps/commands.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { takeCommand } from '../../../../src/coordination/queues/commands.js'
import { queuesOf } from '../../../../src/coordination/queues/replica.js'
import { spaceOf } from '../../../../src/coordination/quota/service-space.js'
import { STATE_BYTES_MAX } from '../../../../src/coordination/quota/size-limit.js'
import {
  CLIENT_LEVELS,
  decodeFrame,
  encodeFrame,
  SERVER_VERSION,
} from '../../../../src/coordination/server-connection/server-frames.js'
import { commandLimitOf } from '../../../../src/coordination/service/local-replica.js'
import { LISTENER_CALLS } from '../../../../src/node/access/listener.js'
import { NAME_BYTES_MAX } from '../../../../src/node/access/rules.js'
import { ListeningCluster } from '../../../support/access/listening-cluster.js'
import { eventually } from '../../../support/processes/eventually.js'

const FULL = { code: 'CS_ERR_NO_RESOURCES' }
const DENIED = { code: 'CS_ERR_ACCESS' }
const LARGE = { map: 'm', key: 'k', value: new Uint8Array(EXECUTING_BYTES_MAX) }

async function connected(t: TestContext) {
  const site = await ListeningCluster.start(t)
  await site.listen()
  return { site, node: site.cluster.node(1), client: await site.connect(site.secrets.app) }
}

function sessionIn(context: ClusterContext, id?: string): CallSession {
  return new CallSession({ cluster: { context }, credential: id && { id } } as CallSessionOptions)
}

describe('client sessions', { timeout: 600_000 }, () => {
  const request = { number: 1, mayWait: true, pid: 1, ttlMs: 0 }
  const lock = { ...request, kind: LockKind.LOCK, name: 'l', isShared: false }
  const job = { ...request, queue: 'q' }
  for (const [service, call, args, serviceOf, commandOf] of [
    ['locks', 'lock', lock, locksOf, (number: number) => acquireCommand({ ...lock, number, clock: 0 })],
    ['queues', 'queue', job, queuesOf, (number: number) => takeCommand({ ...job, number, clock: 0 })],
  ] as const) {
    it(`have a limit on open requests to the ${service} service, and keep existing requests when it is reached`, async t => {
      const { site, node, client } = await connected(t)
      await site.run(node.lock('after the pause of grants'))
      await site.run(client.call('session.open', { service, leaseMs: 30_000 }))
      const { machine } = serviceOf(node).replica
      const owner = { nodeId: 0, pid: 1 }
      for (let number = 2; number <= SESSION_TICKETS_MAX; number++) machine.apply(commandOf(number), owner)
      const last = await client.call(`${call}.request`, args, 1)
      await assert.rejects(client.call(`${call}.request`, { ...args, number: 0 }, 2), { ...FULL, applied: 'no' })
      for (const sequence of [1, 3]) assert.deepEqual(await client.call(`${call}.request`, args, sequence), last)
      assert.equal(machine.ticketsOf(owner).length, SESSION_TICKETS_MAX)
      await client.call(
        `${call}.release`,
        call === 'lock' ? { numbers: [1] } : { ends: [{ number: 1, outcome: 'unseen' }] },
      )
      await client.call(`${call}.request`, { ...args, number: 0 }, 4)
    })
  }

  it('share an overall limit on open requests, which does not count clients without a session', () => {
    const book = new TicketBook()
    const owner = { nodeId: 0, pid: 1 }
    const check = (): void => book.checkRoom({ nodeId: 0, pid: 2 }, 'jobs', () => 1)
    book.add({ owner: { nodeId: 1, pid: 1 }, number: 1 })
    for (let number = 0; number < ALL_SESSION_TICKETS_MAX; number++) book.add({ owner, number })
    assert.throws(check, /all sessions together/)
    book.delete({ owner, number: 0 })
    check()
  })

  it('are opened one at a time on a connection', async t => {
    const { site, client } = await connected(t)
    const open = (): Promise<unknown> => client.call('session.open', { service: 'maps', leaseMs: 1000 })
    await Promise.all([open(), assert.rejects(open(), { code: 'CS_ERR_EXIST' })])
    await assert.rejects(open(), { code: 'CS_ERR_EXIST' })
    await site.cluster.advance(4000)
    await open()
  })
})

describe('a network client', { timeout: 600_000 }, () => {
  it('may neither exceed the name length limit nor force a recovery of the availability manager', async t => {
    const { site, client } = await connected(t)
    const name = 'é'.repeat(NAME_BYTES_MAX / 2)
    await client.call('election.leader', { name })
    await assert.rejects(client.call('lock.request', { name: `${name}x` }), /at most 1024 bytes/)
    const admin = await site.connect(site.secrets.admin)
    assert.deepEqual(await site.run(admin.call('cluster.forceRecovery')), { services: [], omitted: ['amf'] })
  })

  it('can connect and check that a service is available while writes are throttled', async t => {
    const { site, node } = await connected(t)
    await node.map('m').set('k', 1)
    t.mock.method(spaceOf(node).services.get('maps')!.admission, 'submit', () => new Promise(() => {}))
    const client = await site.run(site.connect(site.secrets.app))
    await client.call('service.probe', { service: 'maps' })
  })

  it('does not disable the limit on pending commands for the application that embeds the server', async t => {
    const { node, client } = await connected(t)
    commandLimitOf(node).max = 10
    await Promise.all(Array.from({ length: 20 }, () => client.call('map.increment', { map: 'm', key: 'k' })))
    await assert.rejects(Promise.all(Array.from({ length: 20 }, () => node.map('m').increment('k'))), {
      name: 'QueueFullError',
    })
  })

  it('cannot reset its limit on concurrently executing calls by reconnecting', async () => {
    const context = new ClusterContext()
    const started: string[] = []
    const ends: (() => void)[] = []
    for (const id of ['a', 'a', 'b', 'a']) {
      const share = CallScheduler.of(sessionIn(context, id))
      share.execute({
        work: () => started.push(id) && new Promise<void>(end => ends.push(end)),
        bytes: EXECUTING_BYTES_MAX,
      })
      share.close()
    }
    const last = CallScheduler.of(sessionIn(context, 'a')).execute({ work: () => started.push('last'), bytes: 1 })
    assert.deepEqual(started, ['a', 'b'])
    ends[0]!()
    assert.equal(await last, 3)
  })

  for (const isPartitioned of [false, true]) {
    it(`has its queued calls dropped once its credential is revoked${isPartitioned ? ', even if its server is partitioned' : ''}`, async t => {
      const site = await ListeningCluster.start(t, 3)
      const ends: (() => void)[] = []
      const optional = { map: () => {}, key: () => {}, value: () => {} }
      const slow = defineCall<typeof LARGE>('map.set', {
        optional,
        run: () => new Promise<void>(end => ends.push(end)),
      })
      for (const nodeId of [1, 3]) await site.listen({ table: { ...LISTENER_CALLS, ...slow } }, nodeId)
      const [admin, client] = [await site.connect(site.secrets.admin), await site.connect(site.secrets.app, 3)]
      Promise.allSettled([client.call('map.set', LARGE), client.call('map.set', LARGE)])
      await client.call('service.probe', { service: 'maps' })
      client.socket.allowHalfOpen = true
      t.after(() => client.socket.destroy())
      if (isPartitioned) await site.cluster.partition([3])
      await site.run(admin.call('credential.revoke', { name: 'app' }))
      ends[0]!()
      await admin.call('ping')
      assert.equal(ends.length, 1)
    })
  }

  it('can have its credential revoked even when the replicated state is at its size limit', async t => {
    const { site, node, client } = await connected(t)
    Object.assign(mapsOf(node).replica.machine.stored, { bytes: STATE_BYTES_MAX })
    await assert.rejects(client.call('map.increment', { map: 'm', key: 'k' }), FULL)
    await site.run((await site.connect(site.secrets.admin)).call('credential.revoke', { name: 'app' }))
  })

  it('can open a limited number of channels, per connection and per server', async t => {
    const { node, client } = await connected(t)
    const { handle } = await client.call('channel.open', { name: '0' })
    let session = sessionIn(node.context, 'a')
    for (let i = 1; i < SERVER_CHANNELS_MAX; i++) {
      if (i % CONNECTION_CHANNELS_MAX === 0) session = sessionIn(node.context, 'a')
      reserveChannel(session, `${i}`)
    }
    assert.throws(() => reserveChannel(session, '1'), /a client may have at most 1024/)
    reserveChannel(sessionIn(node.context), 'on a Unix socket')
    await assert.rejects(client.call('channel.open', { name: 'new' }), FULL)
    await client.call('channel.open', { name: '1' })
    await client.call('close', { handle })
    await client.call('channel.open', { name: 'new' })
  })

  it('loses subscriptions that buffer too many live events while waiting for retained events', async t => {
    const { node } = await connected(t)
    const channel = await node.channel('c')
    const create = CallStream.creator(sessionIn(node.context))
    const overflow = t.mock.method(CallStream.prototype, 'overflow')
    for (let i = 0; i < 300; i++) channel.subscribeWith(create, { retained: true }, () => new Promise(() => {}))
    await channel.publish('x'.repeat(500_000))
    await eventually(() => overflow.mock.callCount() > 0)
  })

  it('gets error messages of bounded length that never contain its access token', async () => {
    await assert.rejects(readCredentialFile(`cst_${'x'.repeat(43)}`), {
      message: 'the credential file must be a path, not a token',
    })
    assert.match(describeValue({ constructor: { name: `\n${'x'.repeat(99)}` } }), /^an object \(\\x0ax{39}\.\.\.\)$/)
  })
})

describe('an unprivileged user of a shared socket', { timeout: 600_000 }, () => {
  it('cannot modify the stored client credentials through any write call', async t => {
    const site = await ListeningCluster.start(t)
    const socket = join(site.folder, 'socket')
    let isAdministrator = false
    const authorize = async (_: unknown, service: string): Promise<void> => {
      if (service === 'credentials' && !isAdministrator) throw new ClusterError(CsError.ACCESS, 'denied')
    }
    await site.listen({ sharedSocket: { mode: 0o600, hasSessions: false, authorize, log: () => {} } }, 1, { socket })
    const client = new CallClient(socket)
    const map = CREDENTIALS_MAP
    const at = { map, key: 'list' }
    await client.call('service.attach', { service: 'maps' })
    for (const [call, args] of [
      ['map.set', { ...at, value: '1' }],
      ['map.swap', { ...at, version: 0 }],
      ['map.delete', at],
      ['map.increment', at],
      ['map.clear', { map }],
      ['map.transaction', { map, writes: [{ key: 'list', value: '1' }] }],
      ['service.submit', { command: clearCommand(map) }],
      ['service.submit', { command: expireEntriesCommand([{ ...at, version: 1 }]) }],
    ] as const)
      await assert.rejects(client.call(call, args), DENIED)

    const older = connect(socket).on('error', () => {})
    const frames = new FrameReader(1 << 20)
    const received: ReturnType<typeof decodeFrame>[] = []
    older.on('data', chunk => received.push(...Array.from(frames.take(chunk), bytes => decodeFrame(bytes))))
    older.write(encodeFrame({ kind: 'open', version: SERVER_VERSION, service: `maps?${CLIENT_LEVELS[0]}` }))
    await once(older, 'data')
    older.write(encodeFrame({ kind: 'submit', number: 1, command: clearCommand(map) }))
    await eventually(() => received.some(frame => frame?.kind === 'failed' && /denied/.test(frame.error.message)))

    isAdministrator = true
    await client.call('map.clear', { map })
  })
})
