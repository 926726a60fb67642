// Events that share a call, and events that the server pushes, over TLS.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CsError } from '../../../src/base/cs-errors.js'
import { OwnershipPeriods } from '../../../src/client/ownership-periods.js'
import { BATCH_BYTES_MAX } from '../../../src/client/publish-batcher.js'
import { type ClientEvent, connect } from '../../../src/client.js'
import { CallClient } from '../../../src/connection/call-protocol/client.js'
import type { CallMessage } from '../../../src/connection/call-protocol/messages.js'
import type { CallTable } from '../../../src/connection/call-protocol/session.js'
import { ClusterError, ConnectionLostError, withFate } from '../../../src/connection/core/errors.js'
import { Group } from '../../../src/connection/core/group.js'
import { ITEM_OVERHEAD_BYTES } from '../../../src/coordination/calls/long-results.js'
import { PUSHED_EVENT_BYTES_MAX } from '../../../src/coordination/calls/streams.js'
import { BATCH_EVENTS_MAX } from '../../../src/coordination/channels/batches.js'
import { CredentialStore } from '../../../src/node/access/credential-store.js'
import { LISTENER_CALLS } from '../../../src/node/access/listener.js'
import { ListeningCluster } from '../../support/access/listening-cluster.js'
import { eventually } from '../../support/processes/eventually.js'

const numbers = (length: number) => Array.from({ length }, (_, i) => i)

/** The server records its calls. While `isOld` is set, it has only the arguments of 0.5.0. */
async function served(t: TestContext) {
  const site = await ListeningCluster.start(t)
  const server = { isOld: false, sizes: [] as number[], reads: 0, notify: (_: { event: string } & CallMessage) => {} }
  const table: CallTable = {
    ...LISTENER_CALLS,
    'channel.open'(args, call) {
      server.notify = call.session.notify
      return LISTENER_CALLS['channel.open']!(args, call)
    },
    'channel.publish'(args, call) {
      assert.ok(!server.isOld || args.values === undefined)
      server.sizes.push((args.values as unknown[] | undefined)?.length ?? 1)
      return LISTENER_CALLS['channel.publish']!(args, call)
    },
    next(args, call) {
      assert.ok(!server.isOld || args.push === undefined)
      server.reads++
      return LISTENER_CALLS.next!(args, call)
    },
  }
  const listener = await site.listen({ table })
  const servers = listener.reading.address
  const open = async () => {
    const client = await connect({ servers, credentialFile: site.secrets.app.file, log: () => {} })
    t.after(() => client.close())
    return client
  }
  const client = await open()
  const channel = await client.channel<unknown>('c')
  const seen: ClientEvent<unknown>[] = []
  const onGap = t.mock.fn()
  const events = await channel.subscribe({ onGap, filter: (_, event) => seen.push(event as never) < 0 })
  const received = async (count: number) => {
    await eventually(() => seen.length >= count)
    return seen.splice(0).map(({ value }) => value)
  }
  return { site, server, open, client, channel, events, onGap, received }
}

describe('concurrent publications of a network client', { timeout: 120_000 }, () => {
  it('share calls up to a number of events and a size, and arrive in order', async t => {
    const { server, channel, received } = await served(t)
    const large = 'x'.repeat(BATCH_BYTES_MAX)
    const values = [...numbers(BATCH_EVENTS_MAX + 2), large, 'last']
    await Promise.all(values.map(value => channel.publish(value)))
    assert.deepEqual(await received(values.length), values)
    assert.deepEqual(server.sizes, [BATCH_EVENTS_MAX, 2, 1, 1])
  })

  it('keep their order across handles and options, and fail separately if a value is invalid', async t => {
    const { server, client, channel, received } = await served(t)
    const other = await client.channel('c')
    server.notify({ event: 'limits', maxRequestBytes: 2 * BATCH_BYTES_MAX })
    await client.channel('after the limits')
    const changing = [3]
    const calls = [
      channel.publish(0),
      assert.rejects(channel.publish(1n), /BigInt/),
      channel.publish(1, { signal: new AbortController().signal }),
      other.publish(2),
      channel.publish(changing),
      assert.rejects(channel.publish('x'.repeat(2 * BATCH_BYTES_MAX)), { code: 'CS_ERR_TOO_BIG' }),
      channel.publish(4),
    ]
    changing.pop()
    await Promise.all(calls)
    assert.deepEqual(await received(5), [0, 1, 2, [3], 4])
  })

  it('are completed if the channel or the client closes in the same tick', async t => {
    const { open, received } = await served(t)
    const client = await open()
    const [first, second] = [await client.channel('c'), await client.channel('c')]
    await Promise.all([first.publish(0), first.publish(1), first.close()])
    await Promise.all([second.publish(2), second.publish(3), client.close()])
    assert.deepEqual(await received(4), numbers(4))
    await assert.rejects(first.publish(4), { name: 'ClosedError', applied: 'no' })
  })

  it('are given up if the client loses a lock later in the same tick', async t => {
    const review = t.mock.method(OwnershipPeriods.prototype, 'review')
    const { client, channel, received } = await served(t)
    await client.map('m').set('k', 1)
    const periods = review.mock.calls.at(-1)!.this as OwnershipPeriods
    const outdated = channel.publish('outdated')
    periods.end(new ClusterError(CsError.TRY_AGAIN, 'the lease has ended'))
    const later = channel.publish('later')
    await assert.rejects(outdated, { message: /the lease has ended/, applied: 'no' })
    await later
    assert.deepEqual(await received(1), ['later'])
  })

  it('are not repeated if the ring has accepted only some of them', async t => {
    const { channel, received } = await served(t)
    const refusal = withFate(new ConnectionLostError('the daemon has exited'), 'no')
    t.mock.method(Group.prototype, 'send').mock.mockImplementationOnce(() => Promise.reject(refusal))
    await Promise.all([0, 1].map(value => assert.rejects(channel.publish(value), { applied: 'unknown' })))
    await channel.publish(2)
    assert.deepEqual(await received(2), [1, 2])
  })

  it('report that none was sent if the ring has refused all', async t => {
    const { channel } = await served(t)
    const refusal = withFate(new ClusterError(CsError.QUEUE_FULL, 'full'), 'no')
    t.mock.method(Group.prototype, 'send', () => Promise.reject(refusal))
    await Promise.all([0, 1].map(value => assert.rejects(channel.publish(value), { applied: 'no' })))
  })

  it('use a call each after a move to a server of the previous release', async t => {
    const { server, channel, onGap, received } = await served(t)
    server.isOld = true
    const { send } = CallClient.prototype
    t.mock.method(CallClient.prototype, 'send', function (this: CallClient, request: never) {
      this.ready.then(hello => delete hello.sharesFrames)
      return send.call(this, request)
    })
    server.notify({ event: 'closing' })
    await eventually(() => onGap.mock.callCount() > 0)
    await Promise.all(numbers(3).map(value => channel.publish(value)))
    assert.deepEqual(await received(3), numbers(3))
    assert.deepEqual(server.sizes, [1, 1, 1])
  })

  it('are refused by the server if their list is invalid', async t => {
    const { site } = await served(t)
    const client = await site.connect(site.secrets.app)
    const { handle } = await client.call('channel.open', { name: 'c' })
    for (const [args, message] of [
      [{}, /needs the argument 'value' or 'values'/],
      [{ values: [] }, /values must be a list of 1 to 256 values/],
      [{ values: numbers(BATCH_EVENTS_MAX + 1).map(String) }, /values must be a list of 1 to 256 values/],
      [{ values: ['1', 2] }, /each of values must be a byte string or text/],
      [{ values: ['1'], value: '1' }, /neither 'value' nor 'retainMs'/],
      [{ values: ['1'], retainMs: 1 }, /neither 'value' nor 'retainMs'/],
    ] as const)
      await assert.rejects(client.call('channel.publish', { handle, ...args }), message)
  })
})

describe('pushed events', { timeout: 120_000 }, () => {
  /** A client that calls `next` only once. */
  async function readingOnce(t: TestContext) {
    const { site, channel } = await served(t)
    const client = await site.connect(site.secrets.app)
    const opened = await client.call('channel.open', { name: 'c' })
    const stream = await client.call('channel.subscribe', { handle: opened.handle })
    const reply = client.call<{ events: unknown[] }>('next', { ...stream, push: true })
    await client.call('ping')
    const pushes = () => client.events.filter(event => event === 'events').length
    return { site, channel, client, stream, reply, pushes }
  }

  it('need few calls, arrive in order, and can be read after the subscription has stopped', async t => {
    const { server, client } = await served(t)
    const channel = await client.channel('d')
    const events = await channel.subscribe()
    for (const value of numbers(200)) await channel.publish(value)
    await events.stop()
    const values: unknown[] = []
    for await (const { value } of events) values.push(value)
    assert.deepEqual(values, numbers(200))
    assert.ok(server.reads < 10, `${server.reads} calls`)
  })

  it('end at a limit for each call, after which the server keeps them', async t => {
    const { channel, client, stream, reply, pushes } = await readingOnce(t)
    const value = 'x'.repeat(PUSHED_EVENT_BYTES_MAX / 4 - ITEM_OVERHEAD_BYTES - 2)
    for (const _ of numbers(7)) await channel.publish(value)
    assert.equal((await reply).events.length, 1)
    assert.equal((await client.call<{ events: unknown[] }>('next', stream)).events.length, 2)
    assert.equal(pushes(), 4)
  })

  it('end while the server cannot rule out that the credential is revoked', async t => {
    const { site, reply, pushes } = await readingOnce(t)
    const channel = await site.cluster.node(1).channel('c')
    t.mock.getter(CredentialStore.prototype, 'isFresh', () => false)
    await channel.publish(1)
    let isAnswered = false
    reply.then(
      () => {
        isAnswered = true
      },
      () => {},
    )
    await eventually(() => isAnswered || pushes() > 0)
    assert.equal(pushes(), 0)
  })
})
