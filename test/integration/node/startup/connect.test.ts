// Clients of our daemon on this machine's loopback, found by a prefix: as an ordinary user, too.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, before, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import {
  AlreadyJoinedError,
  ClosedError,
  type Cluster,
  ConnectionError,
  ConnectionLostError,
  connect,
  type Group,
  replicate,
  type SafeGroupEvent,
  SlowConsumerError,
} from '../../../../src/index.js'
import { READY, SingleDaemon } from '../../../support/daemon/single-daemon.js'
import { serviceChecks } from '../../../support/library/service-checks.js'
import type { Child } from '../../../support/processes/child.js'
import { isStopped } from '../../../support/processes/stopped.js'
import { unless } from '../../../support/requirements.js'

const skip = unless('binding')
const prefix = `corosync-connect-${process.pid}-`

describe('a client whose daemon is killed', { skip }, () => {
  it('fails every pending call with ConnectionLostError', async () => {
    const running = await SingleDaemon.start(`${prefix}killed-`)
    const daemon = running.child
    try {
      await daemon.until(READY)
      const cluster = await connect({ prefix: `${prefix}killed-` })
      const group = await cluster.cpg.join('g')
      await group.send('a', { safe: true })
      daemon.kill('SIGSTOP')
      // Until it has stopped, the daemon could still reply.
      while (!isStopped(daemon.process.pid!)) await pause(1)
      const sends = ['b', 'c'].map(text => assert.rejects(group.send(text, { safe: true }), ConnectionLostError))
      const leaving = assert.rejects(group.leave(), ConnectionLostError)
      daemon.kill('SIGKILL')
      await Promise.all([...sends, leaving])
      await cluster.close()
    } finally {
      await running.end()
    }
  })
})

describe('a client of a daemon', { skip }, () => {
  let running: SingleDaemon
  let daemon: Child
  let cluster: Cluster

  before(async () => {
    running = await SingleDaemon.start(prefix, {
      totem: 'cluster_name: connected',
      more: 'quorum {\nprovider: corosync_votequorum\n}\n',
    })
    daemon = running.child
    // Do not wait for the startup to finish: a client that connects meanwhile is asked to retry.
    await daemon.until(/Initializing IPC on votequorum|server name: votequorum|Completed/)
    cluster = await connect({ prefix })
  })
  after(async () => {
    await cluster?.close()
    await running?.end()
  })

  it('knows its node id and the current ring as soon as it has connected', async () => {
    await daemon.until(READY)
    assert.deepEqual([cluster.nodeId, cluster.nodes, cluster.members], [7, [7], [7]])
    assert.equal(cluster.engine, 'daemon')
    assert.deepEqual(await cluster.cmap.get('totem.cluster_name'), { type: 'str', value: 'connected' })
  })

  const CHECK_TITLES: Record<string, string> = {
    values: 'sets, reads and deletes cmap values',
    counting: 'increments and decrements cmap counters',
    mistakes: 'gets the right error codes for invalid cmap calls',
    iteration: 'iterates over the cmap keys with a given prefix',
    tracking: 'is notified of changes to the cmap keys that it tracks',
    quorum: 'receives quorum notifications',
  }
  for (const [name, check] of Object.entries(serviceChecks)) it(CHECK_TITLES[name] ?? name, () => check(cluster))

  it('receives the joins, leaves and messages of CPG group members', async () => {
    const group = await cluster.cpg.join('g')
    assert.deepEqual(group.members, [group.self])
    assert.deepEqual(await cluster.cpg.members('g'), [group.self])
    const other = await connect({ prefix })
    await assert.rejects(other.cpg.join('g'), AlreadyJoinedError)
    await other.close()
    await group.send('hello')
    for await (const event of group) {
      if (event.type !== 'message') continue
      assert.equal(Buffer.from(event.data).toString(), 'hello')
      break
    }
    await group.leave()
    assert.deepEqual(await cluster.cpg.members('g'), [])
    const again = await cluster.cpg.join('g')
    await again.leave()
  })

  it('receives events with safe delivery', async () => {
    const group = await cluster.cpg.join('careful', { delivery: 'safe' })
    const sizes = [1, 3_000_000, 2]
    for (const size of sizes) await group.send(new Uint8Array(size))
    const events: SafeGroupEvent[] = []
    for await (const event of group) {
      events.push(event)
      if (event.type === 'message' && events.length === sizes.length + 2) break
    }
    assert.deepEqual(
      events.map(event => (event.type === 'message' ? event.data.length : event.type)),
      ['membership', 'ring', ...sizes],
    )
    await group.leave()
  })

  it('gets acknowledgements of its safe messages, even if it reads no events', async () => {
    for (const delivery of ['agreed', 'safe'] as const) {
      const group = await cluster.cpg.join('answered', { delivery: delivery as 'safe' })
      // The first send checks whether the daemon supports safe sends; the following ones keep their order.
      const sizes = [1, 2, 3_000_000, 3, 2_000_000, 4, 5]
      await Promise.all(sizes.map((size, i) => group.send(new Uint8Array(size), { safe: i % 3 < 2 })))
      const last = Promise.all([group.send('last', { safe: true }), group.leave()])
      const received: number[] = []
      for await (const event of group) if (event.type === 'message') received.push(event.data.length)
      await last
      assert.deepEqual(received, [...sizes, 4])
    }
  })

  it('delivers fragmented messages in order with other messages', async () => {
    const group = await cluster.cpg.join('pieces')
    const sizes = [1, 3_000_000, 2, 1_047_552, 1_047_553, 3]
    const sending = Promise.all(sizes.map(size => group.send(new Uint8Array(size).fill(size & 0xff))))
    const received: number[] = []
    for await (const event of group) {
      if (event.type === 'message' && received.push(event.data.length) === sizes.length) break
    }
    await sending
    assert.deepEqual(received, sizes)
    await group.leave()
  })

  it('is not treated as a slow consumer if it reads each message at once, whatever its size', async () => {
    const limited = await connect({ prefix, maxQueuedBytes: 100_000 })
    const taken: number[] = []
    const ends: (Error | undefined)[] = []
    const group = await limited.cpg.join('long', {
      onEvent: event => event.type === 'message' && taken.push(event.data.length),
      onEnd: error => ends.push(error),
    })
    const sizes = [90_000, 100_001, 1_000_000, 10_000_000]
    for (const size of sizes) await group.send(new Uint8Array(size))
    while (taken.length < sizes.length && ends.length === 0) await new Promise(resolve => setImmediate(resolve))
    assert.deepEqual([taken, ends], [sizes, []])
    await limited.close()
  })

  it('loses its CPG membership when its unread data exceeds the limit by more than one message', async () => {
    const limited = await connect({ prefix, maxQueuedBytes: 100_000 })
    const group = await limited.cpg.join('slow')
    const sending = (async () => {
      for (;;) await group.send(new Uint8Array(60_000))
    })()
    await assert.rejects(sending, SlowConsumerError)
    const taken: string[] = []
    await assert.rejects(async () => {
      for await (const event of group) taken.push(event.type)
    }, SlowConsumerError)
    assert.ok(taken.filter(type => type === 'message').length >= 2, taken.join())
    await limited.close()
  })

  it('can run a replicated state machine', async () => {
    let sum = 0
    const replica = await replicate(
      cluster,
      'sum',
      {
        apply: command => {
          sum += command.length
          return sum
        },
        snapshot: () => Buffer.from(String(sum)),
        restore: bytes => {
          sum = Number(Buffer.from(bytes).toString())
        },
      },
      { quorum: 0 },
    )
    await replica.active()
    assert.deepEqual(await Promise.all([1, 2, 3].map(n => replica.submit(new Uint8Array(n)))), [1, 3, 6])
    await replica.close()
  })

  it('leaves its groups and rejects further calls when it closes', async () => {
    const other = await connect({ prefix })
    const group = await other.cpg.join('closing')
    const ended = (async () => {
      for await (const event of group) assert.notEqual(event.type, 'message')
    })()
    await other.close()
    await ended
    assert.deepEqual(await cluster.cpg.members('closing'), [])
    await assert.rejects(group.send('x'), ClosedError)
    await assert.rejects(other.cmap.get('totem.version'), ClosedError)
    await assert.rejects(other.cpg.join('closing'), ClosedError)
  })

  it("fails to connect if it uses a socket name other than the daemon's", async () => {
    await assert.rejects(connect({ prefix: `${prefix}none-`, timeoutMs: 100 }), ConnectionError)
    await assert.rejects(connect({ sockets: running.folder, timeoutMs: 100 }), (error: unknown) => {
      assert.ok(error instanceof ConnectionError)
      assert.equal(error.code, 'CS_ERR_NOT_EXIST')
      return true
    })
  })

  it('gets ConnectionLostError when the daemon exits', async () => {
    const group: Group = await cluster.cpg.join('last')
    const ended = once(cluster, 'end')
    const iteration = assert.rejects(async () => {
      for await (const event of group) assert.notEqual(event.type, 'message')
    }, ConnectionLostError)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    const [error] = await ended
    assert.ok(error instanceof ConnectionLostError, String(error))
    await iteration
    await assert.rejects(cluster.cpg.join('other'), ConnectionLostError)
    await assert.rejects(cluster.quorum.isQuorate(), ConnectionLostError)
  })
})
