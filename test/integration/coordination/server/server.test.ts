// The coordination server, which holds the replicas for the clients on its machine.

import assert from 'node:assert/strict'
import { linkSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { NoQuorumError, QueueFullError } from '../../../../src/connection/core/errors.js'
import type { StateLostEvent } from '../../../../src/connection/core/handle.js'
import { ServerConnection } from '../../../../src/coordination/client-copy/server-connection.js'
import type { Lock } from '../../../../src/coordination/locks/api.js'
import { mapsOf } from '../../../../src/coordination/maps/replica.js'
import { MapTable } from '../../../../src/coordination/maps/state.js'
import { CoordinationServer } from '../../../../src/coordination/server/server.js'
import {
  decodeFrame,
  encodeFrame,
  type ServerFrame,
} from '../../../../src/coordination/server-connection/server-frames.js'
import { askServer } from '../../../../src/coordination/server-connection/server-requests.js'
import { thinServicesOf } from '../../../../src/coordination/service/server-choice.js'
import { type AnyServiceReplica, ServiceReplica } from '../../../../src/coordination/service/service-replica.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'
import { fakeCluster, quiesce, skipIdleTime } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'

async function threeHosts(t: TestContext) {
  const { cpg, shared, run } = await CoordinationServers.start(t)
  // The first start of a service needs all nodes.
  const firsts = [1, 2, 3].map(node => shared.program(node))
  await run(Promise.all(firsts.map(async cluster => [await cluster.locks(), await cluster.map('m').entries()])))
  await run(Promise.all(firsts.map(cluster => cluster.close())))
  const { hosts, log, options } = shared
  const program = (node: number) => shared.program(node)
  return { cpg, hosts, log, options, pathOf: (node: number) => shared.pathOf(node), program, run }
}

// A failed test leaves connections open, and they keep the process.
describe('the coordination server', { timeout: 280_000 }, () => {
  it('does not count a delivery attempt for a job in flight to a client that closes', async t => {
    const { program, run } = await threeHosts(t)
    const [worker, queue] = [program(1), program(2).queue('q')]
    await run(Promise.all([worker.queue('q'), queue, program(3).queue('q')].map(each => each.info())))
    worker.context.departure.handOverMs = 8000
    await run(worker.queue('q').put('x', { maxAttempts: 1 }))
    const taking = assert.rejects(worker.queue('q').take(), { name: 'ClosedError' })
    await run(Promise.all([worker.close(), taking]))
    assert.equal((await run(queue.take({ waitMs: 0 }))).attempts, 1)
  })

  it('keeps the state while no client is connected', async t => {
    const { program, run } = await threeHosts(t)
    const first = program(1)
    await run(first.map('orders').set('4711', { count: 1 }))
    await run(first.close())
    const later = program(2)
    assert.deepEqual(await run(later.map('orders').get('4711')), { count: 1 })
    assert.equal(await run(later.map('orders').compareAndSet('4711', { count: 1 }, { count: 2 })), true)
    await run(later.close())
  })

  it('grants a lock to the next client when its holder exits, and keeps other locks', async t => {
    const { program, run } = await threeHosts(t)
    // Two clients on one machine are separate owners.
    const [a, b, c] = [program(1), program(1), program(2)]
    const kept = await run(b.lock('kept'))
    const held = await run(a.lock('printer'))
    const waiting = [b.lock('printer'), c.lock('printer')]
    const [info] = (await run(c.locks())).filter(({ name }) => name === 'printer')
    assert.deepEqual(
      info!.holders.map(({ nodeId, pid }) => ({ nodeId, pid })),
      [{ nodeId: 1, pid: process.pid }],
    )
    await run(a.close())
    assert.match(`${held.signal.reason}`, /the service of locks is closed/)
    const next = await run(waiting[0]!)
    assert.ok(next.fence > held.fence)
    assert.equal(kept.signal.aborted, false)
    await run(next.release())
    await run((await run(waiting[1]!)).release())
    await run(Promise.all([b.close(), c.close()]))
  })

  it('reports to its clients that a forced recovery has discarded their writes', async t => {
    const { cpg, program, run } = await threeHosts(t)
    const [a, b] = [program(1), program(2)]
    const lost = new Promise<StateLostEvent>(resolve => b.once('stateLost', resolve))
    await run(a.map('m').entries())
    cpg.reconfigure([[1], [2, 3]])
    await run(b.map('m').set('x', 1))
    assert.equal(await run(mapsOf(a).replica.forceQuorum()), true)
    cpg.reconfigure([[1, 2, 3]])
    assert.equal((await run(lost)).service, 'maps')
    assert.equal(await run(b.map('m').get('x')), undefined)
    await run(Promise.all([a.close(), b.close()]))
  })

  it('forwards errors to its clients unchanged', async t => {
    skipIdleTime(t)
    const { cpg, program, run } = await threeHosts(t)
    const a = program(1)
    assert.equal((await run(a.map('m').entries())).size, 0)
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    await assert.rejects(run(a.map('m').set('x', 1)), (error: Error) => {
      assert.ok(error instanceof NoQuorumError)
      assert.equal(error.name, 'NoQuorumError')
      assert.match(error.message, /quorum/)
      return true
    })
    await run(a.close())
  })

  it('notifies its clients and removes its socket when it closes', async t => {
    const { cpg, hosts, pathOf, program, run } = await threeHosts(t)
    const a = program(1)
    const held = await run(a.lock('printer'))
    assert.equal(statSync(pathOf(1)).mode & 0o777, 0o600)
    await run(hosts[0]!.close())
    await quiesce(cpg)
    assert.equal(held.signal.aborted, true)
    assert.match(`${held.signal.reason}`, /the coordination server \(corosync-services\) closed the connection/)
    assert.throws(() => statSync(pathOf(1)), { code: 'ENOENT' })
    await run(a.close())
  })

  it('is replaced by a new server in time for a client that retries as soon as it has lost its lock', async t => {
    const { hosts, options, pathOf, program, run } = await threeHosts(t)
    const a = program(1)
    const held = await run(a.lock('printer'))
    // Simulate the kernel while the old server dies: the client connects, but gets no reply.
    let refusals = 0
    const dying = createServer(socket => {
      socket.destroy()
      if (++refusals === 2) dying.close(() => next.listen())
    })
    await run(new Promise<void>(resolve => dying.listen(pathOf(4), resolve)))
    const next = new CoordinationServer({ ...options[0]!, path: pathOf(4) })
    t.after(() => next.close())
    a.context.serverSocket = pathOf(4)
    const again = new Promise<Lock>((resolve, reject) => {
      held.signal.addEventListener('abort', () => a.lock('printer').then(resolve, reject))
    })
    await run(hosts[0]!.close())
    const lock = await run(again)
    assert.ok(lock.fence > held.fence)
    assert.equal(refusals, 2)
    await run(a.close())
  })

  it('replaces the socket of a killed server, but not a live socket or another file', async t => {
    const { hosts, log, pathOf, run } = await threeHosts(t)
    const options = { mode: 0o600, replicaOf: async () => undefined, log: (line: string) => log.push(line) }
    await assert.rejects(run(new CoordinationServer({ ...options, path: pathOf(1) }).listen()), { code: 'EADDRINUSE' })
    // A hard link to the socket remains when the server removes the original path.
    linkSync(pathOf(1), pathOf(4))
    await run(hosts[0]!.close())
    const next = new CoordinationServer({ ...options, path: pathOf(4) })
    await run(next.listen())
    await run(next.close())
    writeFileSync(pathOf(5), 'mine')
    await assert.rejects(run(new CoordinationServer({ ...options, path: pathOf(5) }).listen()), { code: 'EADDRINUSE' })
    assert.equal(readFileSync(pathOf(5), 'utf8'), 'mine')
  })

  it('does not remove the socket of its successor when it closes', async t => {
    const { options, pathOf, run } = await threeHosts(t)
    const [old, next] = [1, 2].map(() => new CoordinationServer({ ...options[0]!, path: pathOf(4) }))
    await run(old!.listen())
    const ending = old!.close()
    await run(next!.listen())
    t.after(() => next!.close())
    await run(ending)
    assert.ok(statSync(pathOf(4)).isSocket())
  })

  it('does not take over the socket of a server that is too busy to respond', async t => {
    const { options, pathOf, run } = await threeHosts(t)
    const busy = createServer(socket => socket.destroy())
    await run(new Promise<void>(resolve => busy.listen({ path: pathOf(4), backlog: 1 }, resolve)))
    t.after(() => busy.close())
    for (let i = 0; i < 4; i++) connect(pathOf(4)).on('error', () => {})
    await assert.rejects(run(new CoordinationServer({ ...options[0]!, path: pathOf(4) }).listen()), {
      code: 'EADDRINUSE',
    })
  })

  it('reports why a client is incompatible', async t => {
    const { pathOf, program, run } = await threeHosts(t)
    const frames: ServerFrame[] = []
    const other = createServer(socket => {
      socket.on('error', () => {})
      socket.once('data', () => {
        for (const frame of frames) socket.write(encodeFrame(frame))
      })
    })
    await run(new Promise<void>(resolve => other.listen(pathOf(4), resolve)))
    t.after(() => other.close())
    const a = program(1)
    a.context.serverSocket = pathOf(4)
    frames.push({ kind: 'level', level: FEATURE_LEVEL })
    frames.push({ kind: 'welcome', self: { nodeId: 1, pid: 2 ** 31 }, snapshot: new Uint8Array([9, 0, 0, 0]) })
    await assert.rejects(run(a.lock('printer')), /the lock state has format version 9, not 1/)
    await run(a.close())
    const answer = new Promise<string>(resolve => {
      const socket = connect(pathOf(1), () => socket.write(encodeFrame({ kind: 'open', version: 9, service: 'locks' })))
      socket.once('data', bytes => {
        const frame = decodeFrame(bytes.subarray(4))
        resolve(frame?.kind === 'failed' ? frame.error.message : '')
      })
      socket.once('close', () => resolve('nothing'))
    })
    assert.match(await run(answer), /version 9, but the server uses version 1/)
  })

  it('disconnects a client that sends invalid data, and serves the others', async t => {
    const { log, pathOf, program, run } = await threeHosts(t)
    const ended = (bytes: Uint8Array) =>
      new Promise<void>(resolve => {
        const socket: Socket = connect(pathOf(1), () => socket.write(bytes))
        socket.on('error', () => {})
        socket.on('close', () => resolve())
        socket.resume()
      })
    await run(ended(new TextEncoder().encode('GET / HTTP/1.1\r\n\r\n')))
    await run(ended(new Uint8Array([4, 0, 0, 0, 99, 0, 0, 0])))
    await run(ended(new Uint8Array([12, 0, 0, 0, 1, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0])))
    assert.deepEqual(log, [
      'A client was disconnected: a frame of 542393671 bytes is too long.',
      'A client was disconnected: it sent an invalid request.',
      'A client was disconnected: it uses protocol version 9, but the server uses version 1.',
    ])
    const a = program(1)
    await run((await run(a.lock('printer'))).release())
    await run(a.close())
  })

  it('refuses a client before 0.5.0 that keeps a copy, and lets a later one offer its next level', async t => {
    const { pathOf, run } = await threeHosts(t)
    const open = async (service: string) => {
      const reply = await run(askServer(pathOf(1), { kind: 'open', version: 1, service }))
      return reply?.kind === 'failed' ? reply.error.message : 'admitted'
    }
    for (const service of ['maps', 'maps?4', 'maps?7']) assert.match(await open(service), /older than 0\.5\.0; upgrade/)
    for (const service of ['maps?8', `maps?${FEATURE_LEVEL}`]) assert.equal(await open(service), 'admitted')
    assert.match(await open(`maps?${FEATURE_LEVEL + 1}`), /there is no service/)
  })

  it('is refused by its clients while it reports a feature level below 8', async t => {
    const { options, program, run } = await threeHosts(t)
    const level = t.mock.getter(mapsOf(options[0]!.calls!.cluster).replica, 'level', () => 7)
    const [thin, withCopy] = [program(1), program(1)]
    thinServicesOf(withCopy).clear()
    const refusal = {
      code: 'CS_ERR_NOT_SUPPORTED',
      applied: 'no',
      message: /below feature level 8.*--finalize-upgrade/,
    }
    for (const client of [thin, withCopy]) await assert.rejects(run(client.map('m').set('k', 1)), refusal)
    level.mock.restore()
    assert.deepEqual([await run(thin.map('m').increment('k')), await run(withCopy.map('m').increment('k'))], [1, 2])
    await run(Promise.all([thin.close(), withCopy.close()]))
  })

  it('serves other clients while one client overloads it', async t => {
    const { pathOf } = await threeHosts(t)
    const submitted: { connection: number; commit: () => void }[] = []
    const stalled = {
      self: { nodeId: 1, pid: 1 },
      machine: new MapTable(() => {}),
      cluster: fakeCluster(new FakeCpg(), 1).cluster,
      level: FEATURE_LEVEL,
      stateTime: 0,
      violations: { count: 0 },
      now: () => undefined,
      open: async () => {},
      clients: {
        add: () => {},
        remove: () => {},
        submit: (connection: number) =>
          new Promise<void>(resolve => submitted.push({ connection, commit: () => resolve() })),
      },
    }
    const replicaOf = async () => stalled as unknown as AnyServiceReplica
    const host = new CoordinationServer({ path: pathOf(4), mode: 0o600, replicaOf, log: line => assert.fail(line) })
    await host.listen()
    t.after(() => host.close())
    const link = async () => {
      const { cluster } = fakeCluster(new FakeCpg(), 1)
      const events = { welcomed: () => {}, replaced: () => {}, changed: () => {}, ended: () => {} }
      const opened = await ServerConnection.open({
        cluster,
        path: pathOf(4),
        service: 'maps',
        machine: new MapTable(() => {}),
        ...events,
      })
      assert.ok(opened instanceof ServerConnection)
      return opened
    }
    const [greedy, other] = [await link(), await link()]
    const command = new Uint8Array(100)
    for (let n = 0; n < 16_384; n++) greedy.submit(command).catch(() => {})
    await assert.rejects(greedy.submit(command), QueueFullError)
    const connections = () => new Set(submitted.map(({ connection }) => connection))
    while (submitted.length < 4096) await pause(1)
    other.submit(command).catch(() => {})
    while (connections().size < 2) await pause(1)
    // A single read may exceed the limit.
    assert.ok(submitted.length < 8192, `${submitted.length} commands are on their way`)
    for (let done = 0; done < 16_385; done++) {
      while (submitted.length === done) await pause(1)
      submitted[done]!.commit()
    }
  })

  it('gets no more requests from a client that closes its cluster handle while connecting', async t => {
    const { program, run } = await threeHosts(t)
    const [a, b] = [program(1), program(1)]
    const early = assert.rejects(a.lock('printer'), /closed/)
    await run(a.close())
    await run(early)
    await assert.rejects(run(a.lock('printer')), /the cluster is closed/)
    await run((await run(b.lock('printer', { waitMs: WAIT_MS }))).release())
    await run(b.close())
  })

  it('releases the locks of a client that reconnected immediately after a refused connection', async t => {
    const { options, pathOf, program, run } = await threeHosts(t)
    let isReady = false
    const { calls: _, ...older } = options[0]!
    const late = new CoordinationServer({
      ...older,
      path: pathOf(4),
      replicaOf: async service => {
        if (isReady) return options[0]!.replicaOf(service)
        isReady = true
        throw new Error('it is not ready')
      },
    })
    await late.listen()
    t.after(() => late.close())
    const [a, b] = [program(1), program(1)]
    a.context.serverSocket = pathOf(4)
    const again = a.lock('printer').catch(error => {
      assert.match(error.message, /it is not ready/)
      return a.lock('printer')
    })
    await run((await run(again)).release())
    await run((await run(b.lock('printer', { waitMs: WAIT_MS }))).release())
    await run(Promise.all([a.close(), b.close()]))
  })

  it('distinguishes its clients from those of another server on the same machine', async t => {
    const { options, pathOf, program, run } = await threeHosts(t)
    const other = new CoordinationServer({ ...options[0]!, path: pathOf(4) })
    await other.listen()
    t.after(() => other.close())
    const programs = [1, 2, 3, 4].map(() => program(1))
    for (const cluster of programs) cluster.context.serverSocket = pathOf(4)
    programs.push(...[1, 2, 3, 4].map(() => program(1)))
    const locks = await run(Promise.allSettled(programs.map(cluster => cluster.lock('printer', { waitMs: 0 }))))
    assert.equal(locks.filter(({ status }) => status === 'fulfilled').length, 1)
    await run(Promise.all(programs.map(cluster => cluster.close())))
  })

  it('leaks no listeners in its clients when it closes', async t => {
    const { options, pathOf, program, run } = await threeHosts(t)
    const a = program(1)
    a.context.serverSocket = pathOf(4)
    const before = a.listenerCount('end')
    for (let i = 0; i < 3; i++) {
      const host = new CoordinationServer({ ...options[0]!, path: pathOf(4) })
      await host.listen()
      await run(a.locks())
      await run(host.close())
      await run(pause(20))
    }
    await run(eventually(() => a.listenerCount('end') === before))
    await run(a.close())
  })

  it('tries to start a service at most once a second, regardless of the request rate', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    let attempts = 0
    const create = () => {
      attempts++
      return new MapTable(() => {})
    }
    // Without a nodelist, services cannot begin.
    const { cluster } = fakeCluster(new FakeCpg(), 1, { configured: [] })
    const listener = { replaced: () => {}, activeChanged: () => {}, closed: () => {} }
    const replica = new ServiceReplica(cluster, 'maps', create, listener)
    const pass = async () => {
      t.mock.timers.tick(100)
      // An attempt takes several turns to read the configuration.
      for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
    }
    for (let i = 0; i < 5; i++) {
      replica.keepRunning()
      await pass()
    }
    attempts = 0
    for (let i = 0; i < 30; i++) await pass()
    assert.equal(attempts, 3)
    await cluster.close()
  })
})
