// Scenarios for a reconnecting client on a cluster of one node. Each starts with a running daemon.

import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, truncateSync, writeFileSync } from 'node:fs'
import {
  ClosedError,
  ConnectionError,
  ConnectionLostError,
  connect,
  type GroupEvent,
  OwnershipLostError,
  type QuorumTrackEvent,
  ResultUnknownError,
  RevisionUnavailableError,
  replicate,
  supervise,
  type VoteTrackEvent,
  WaitTimeoutError,
} from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { isStopped } from '../processes/stopped.js'
import { exampleOf } from '../tools/page-examples.js'
import { collect, listMachine, nextReconnect, type Site } from './site.js'

function brief(event: GroupEvent): string {
  if (event.type !== 'membership') return event.type === 'ring' ? 'ring' : Buffer.from(event.data).toString()
  return `${event.members.length} ${[...event.left, ...event.joined].map(({ reason }) => reason)}`
}

function isQuorate({ events }: { events: (QuorumTrackEvent | VoteTrackEvent)[] }): boolean | undefined {
  return events.findLast(event => event.type === 'quorum')?.quorate
}

async function freeze(site: Site): Promise<void> {
  site.daemon!.kill('SIGSTOP')
  await eventually('a frozen daemon', () => isStopped(site.daemon!.process.pid!))
}

async function subscriptions(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const plain = await connect()
  const ends: unknown[] = []
  for (const each of [cluster, plain]) each.on('end', error => ends.push([each === plain, error?.name]))
  const group = await cluster.cpg.join('g')
  const left = await cluster.cpg.join('left')
  const channel = await cluster.channel<string>('news')
  await cluster.evs.join(['open'])
  const [events, leftEvents, open] = [collect(group), collect(left), collect(cluster.evs)]
  const news = collect(await channel.subscribe())
  const keys = collect(await cluster.cmap.track('my.', { prefix: true }))
  const stopped = await cluster.cmap.track('my.stopped')
  const quorum = collect(await cluster.quorum.track({ model: 0, current: false }))
  const votes = collect(await cluster.votequorum.track({ current: false }))
  const questions = collect(await cluster.cfg.trackShutdown())
  const iterator = cluster.cmap.keys('runtime.')
  await iterator.next()
  await group.send('before')
  await eventually('the first message', () => events.events.map(brief).includes('before'))

  await freeze(site)
  await group.send('accepted')
  const inFlight = assert.rejects(cluster.cmap.set('my.flight', { type: 'u8', value: 1 }), ConnectionLostError)
  const fromListener = new Promise(resolve => cluster.once('disconnect', () => resolve(group.send('one'))))
  await site.stop('SIGKILL')
  await inFlight
  await eventually('the loss of quorum', () => isQuorate(quorum) === false && isQuorate(votes) === false)
  await eventually('the end of the other handle', () => ends.length > 0)
  assert.deepEqual([cluster.isConnected, cluster.members, ends], [false, [], [[true, 'ConnectionLostError']]])
  await Promise.all([left.leave(), stopped.stop()])
  const waiting = [
    fromListener,
    group.send('two'),
    channel.publish('rain'),
    cluster.evs.multicast('hello'),
    cluster.cmap.set('my.key', { type: 'u8', value: 2 }),
    cluster.cpg.join('late'),
  ]
  cluster.once('reconnect', () => group.send('three'))
  const [{ missed }] = await Promise.all([nextReconnect(cluster), site.start(), ...waiting])
  assert.deepEqual(missed.map(each => Object.values(each).join()).sort(), [
    'channel,news,0',
    'cmap,my.,0',
    'group,corosync-ts evs,0',
    'group,g,1',
    'quorum,,0',
    'shutdown,,0',
    'votequorum,,0',
  ])
  assert.deepEqual([cluster.isConnected, cluster.members], [true, [1]])
  await eventually(
    'the events',
    () =>
      events.events.map(brief).includes('three') &&
      [news, keys].every(each => each.events.length > 0) &&
      open.events.some(({ type }) => type === 'message'),
  )
  const messages = (all: readonly GroupEvent[]): string[] => all.map(brief).filter(text => text !== 'ring')
  assert.deepEqual(messages(events.events), ['1 join', 'before', '0 nodedown', '1 join', 'one', 'two', 'three'])
  assert.deepEqual([messages(leftEvents.events), leftEvents.end], [['1 join', '0 nodedown', '0 leave'], 'done'])
  assert.deepEqual([news.events.map(({ value }) => value), keys.events.map(({ key }) => key)], [['rain'], ['my.key']])
  await eventually('the quorum', () => isQuorate(quorum) && isQuorate(votes))
  // The iterator belongs to the previous daemon.
  await assert.rejects(iterator.next(), ConnectionLostError)

  const shutdown = await connect()
  const refused = assert.rejects(shutdown.cfg.tryShutdown('request'), { code: 'CS_ERR_BUSY' })
  await eventually('the question', () => questions.events.length > 0)
  await questions.events[0]!.reply(false)
  await refused
  await Promise.all([shutdown.close(), plain.close(), cluster.close()])
  await eventually('the streams to end', () => [events, news, keys, quorum, votes].every(({ end }) => end === 'done'))
}

async function closing(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 200 })
  const [group, map] = [await cluster.cpg.join('g'), cluster.map('m')]
  const replicaEnds: unknown[] = []
  const replica = await replicate(cluster, 'r', listMachine(), { quorum: 0, onEnd: error => replicaEnds.push(error) })
  const closedEarly = await replicate(cluster, 'early', listMachine(), { quorum: 0 })
  const streams = [collect<unknown>(group), collect(await map.watch()), collect(await cluster.followLeader('e'))]
  await site.stop('SIGTERM')
  await eventually('the outage', () => !cluster.isConnected)
  const calls = (): Promise<unknown>[] => [
    group.send('x'),
    cluster.cpg.join(`g${performance.now()}`),
    cluster.cmap.get('my.key'),
    map.set('k', 1),
    cluster.queue('first use').put(1),
    cluster.lock('l', { waitMs: 0 }),
    replica.submit('x'),
  ]
  const unsent = { name: ConnectionError.name, code: 'CS_ERR_TRY_AGAIN', applied: 'no', message: /within 200 ms/ }
  await Promise.all(calls().map(call => assert.rejects(call, unsent)))
  await assert.rejects(cluster.lock('l', { waitMs: 450 }), WaitTimeoutError)
  await assert.rejects(cluster.lock('l', { signal: AbortSignal.timeout(1) }), { name: 'TimeoutError' })
  await assert.rejects(cluster.ready({ waitMs: 0 }), WaitTimeoutError)
  await closedEarly.close()
  assert.deepEqual([replica.state, closedEarly.state], ['joining', 'closed'])

  const ended = new Promise(resolve => cluster.once('end', resolve))
  const pending = [...calls(), cluster.elect('e'), cluster.queue('q').take(), replica.active()]
  await Promise.all([...pending.map(call => assert.rejects(call, ClosedError)), cluster.close()])
  await eventually('the streams to end', () => streams.every(({ end }) => end === 'done'))
  assert.deepEqual([await ended, replica.state, replicaEnds], [undefined, 'closed', [undefined]])
}

async function identity(site: Site): Promise<void> {
  const changes = [
    ['nodeid: 1', 'nodeid: 2', /as node 2 of the cluster 'testbed', but .* node 1 of the cluster 'testbed'/],
    ['name: testbed', 'name: other', /as node 2 of the cluster 'other', but .* node 2 of the cluster 'testbed'/],
  ] as const
  for (const [from, to, message] of changes) {
    const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
    const ended = new Promise<Error | undefined>(resolve => cluster.once('end', resolve))
    const group = await cluster.cpg.join('g')
    const replica = await replicate(cluster, 'r', listMachine(), { quorum: 0 })
    const streams = [group, await cluster.quorum.track(), await cluster.map('m').watch()].map(collect<unknown>)
    await site.stop('SIGKILL')
    await eventually('the outage', () => !cluster.isConnected)
    const calls = [group.send('x'), cluster.map('m').set('k', 1), replica.submit('x'), cluster.lock('l')]
    const rejected = calls.map(call => assert.rejects(call, { name: ConnectionLostError.name, message }))
    site.edit(from, to)
    await Promise.all([site.start(), ...rejected])
    assert.match(String(await ended), message)
    await eventually('the streams to fail', () => streams.every(({ end }) => message.test(String(end))))
    await assert.rejects(cluster.map('m').get('k'), { message })
    assert.equal(replica.state, 'closed')
    await cluster.close()
  }
}

/** Without a server, this process has the only copy of each state. */
async function onlyCopy(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000, memoryOnly: true })
  const lost: string[] = []
  cluster.on('stateLost', ({ service }) => lost.push(service))
  const map = cluster.map<number>('m')
  await map.set('k', 1)
  const watch = await map.watch()
  const [changes, exact] = [collect(watch), collect(await map.watch('', { afterRevision: watch.revision }))]
  const options = {
    disk: { quorum: 'majority', directory: mkdtempSync('/run/replica-'), fsync: true },
    memory: { quorum: 'majority' },
    optimistic: { quorum: 0 },
  } as const
  const replicas = []
  for (const [name, each] of Object.entries(options)) {
    const machine = listMachine()
    const replica = await replicate(cluster, name, machine, each)
    await replica.submit('a')
    replicas.push({ machine, replica })
  }
  await freeze(site)
  const inFlight = replicas.map(({ replica }) => assert.rejects(replica.submit('never'), ResultUnknownError))
  const reads = [map.get('k'), ...replicas.map(({ replica }) => replica.sync())]
  await Promise.all([site.stop('SIGKILL'), ...inFlight])
  await Promise.all([
    site.start(),
    ...reads,
    ...replicas.flatMap(({ replica }) => [replica.submit('b'), replica.active()]),
  ])
  for (const { machine } of replicas) assert.deepEqual(machine.list, ['a', 'b'])
  await eventually('the resync', () => changes.events.length > 0 && exact.end !== undefined)
  assert.deepEqual(
    changes.events.map(({ key, value, before, isResync }) => [key, value, before, isResync]),
    [['k', undefined, 1, true]],
  )
  assert.ok(exact.end instanceof RevisionUnavailableError)
  assert.deepEqual(lost.sort(), ['maps', 'memory', 'optimistic'])
  await assert.rejects(cluster.availability({ node: 'n1' }), { code: 'CS_ERR_NOT_SUPPORTED', message: /reconnect/ })
  await cluster.close()
}

async function serverOnly(site: Site): Promise<void> {
  await site.startServer()
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const events: string[] = []
  for (const name of ['disconnect', 'stateLost', 'end'] as const) cluster.on(name, () => events.push(name))
  const [map, queue] = [cluster.map<number>('m'), cluster.queue<string>('q')]
  const changes = collect(await map.watch())
  const exact = collect(await map.watch('', { requireQuorum: true }))
  const code = exampleOf('docs/reference/coordination.md', 'register')
  const { register } = await import(`data:text/javascript,${encodeURIComponent(code)}`)
  const registry = cluster.map('registry')
  const registering = register(registry, 'me', 1)
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    await eventually('the registration', () => registry.has('me'))
    const { version } = (await registry.getEntry('me'))!
    const lock = await cluster.lock('l')
    const [waiter, job] = [cluster.lock('l'), queue.take()]
    await map.set('mine', 1, { ephemeral: true })
    await queue.info()
    let inFlight: Promise<void> | undefined
    let reading = Promise.resolve(false)
    if (signal === 'SIGKILL') {
      site.server!.kill('SIGSTOP')
      await eventually('a frozen server', () => isStopped(site.server!.process.pid!))
      inFlight = assert.rejects(map.increment('n'), { name: ResultUnknownError.name, applied: 'unknown' })
      reading = map.has('none')
    }
    await site.stopServer(signal)
    await inFlight
    await eventually('the loss of the lock', () => lock.signal.reason instanceof OwnershipLostError)
    await assert.rejects(cluster.ready({ waitMs: 0 }), /is not running/)
    await Promise.all([map.increment('n'), queue.put(signal), site.startServer()])
    assert.deepEqual([(await job).value, await reading], [signal, false])
    assert.ok((await waiter).fence > lock.fence)
    await eventually('a new registration', async () => ((await registry.getEntry('me'))?.version ?? 0) > version)
    await Promise.all([(await job).done(), (await waiter).release()])
    assert.deepEqual(
      new Set((await cluster.cpg.processes()).map(({ pid }) => pid)),
      new Set([site.server!.process.pid]),
    )
  }
  await eventually('all changes', () => changes.events.length >= 6)
  const valuesOf = (name: string): unknown[] => changes.events.filter(({ key }) => key === name).map(each => each.value)
  assert.deepEqual(
    [valuesOf('n'), valuesOf('mine')],
    [
      [1, 2],
      [1, undefined, 1, undefined],
    ],
  )
  assert.deepEqual([changes.events.some(({ isResync }) => isResync), events], [false, []])
  assert.equal((exact.end as Error).name, 'NoQuorumError')
  await Promise.all([cluster.close(), registering])
}

/** A listener of `disconnect` sees the same state as later code. */
async function listener(site: Site): Promise<void> {
  await site.startServer()
  const cluster = await connect({ reconnect: true, timeoutMs: Number.POSITIVE_INFINITY })
  const lock = await cluster.lock('l')
  await cluster.health.readiness()
  const seen = new Promise(resolve =>
    cluster.once('disconnect', () => resolve(Promise.all([lock.signal.aborted, lock.release()]))),
  )
  // A frozen server cannot report the loss first.
  site.server!.kill('SIGSTOP')
  site.daemon!.kill('SIGKILL')
  assert.deepEqual(await seen, [true, undefined])
  await Promise.all([site.daemon!.ended, site.stopServer('SIGKILL')])
  const [{ missed }] = await Promise.all([nextReconnect(cluster), site.start()])
  assert.deepEqual(missed, [])
  await cluster.close()
}

/** Daemons die before the client has resumed. It is still one outage. */
async function flapping(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const seen: string[] = []
  for (const name of ['disconnect', 'reconnect'] as const) cluster.on(name, () => seen.push(name))
  const group = await cluster.cpg.join('g')
  const [events, keys] = [collect(group), collect(await cluster.cmap.track('my.key'))]
  await site.stop('SIGKILL')
  await eventually('the outage', () => !cluster.isConnected)
  const waiting = [group.send('x'), cluster.cmap.set('my.key', { type: 'u8', value: 1 })]
  cluster.once('ring', () => site.daemon!.kill('SIGKILL'))
  await site.spawnDaemon().ended
  const [{ missed }] = await Promise.all([nextReconnect(cluster), site.start(), ...waiting])
  await eventually('the events', () => events.events.map(brief).includes('x') && keys.events.length > 0)
  assert.deepEqual([seen, missed.length, keys.events.length], [['disconnect', 'reconnect'], 2, 1])
  await cluster.close()
}

/** A supervised process stops with the quorum, and the next daemon's watchdog gets its keys. */
async function supervision(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const { cmap, quorum } = cluster
  const reasons: string[] = []
  writeFileSync('/run/idle.js', 'setInterval(() => {}, 1000)')
  const service = await supervise('/run/idle.js', [], {
    cmap,
    quorum,
    intervalMs: 0,
    onWarning: ({ reason }) => reasons.push(reason),
  })
  await eventually('the process', () => service.pid)
  const { pid } = service
  await site.stop('SIGKILL')
  await eventually('the process to stop', () => service.pid !== pid)
  await site.start()
  await eventually('the next process', () => service.pid)
  await eventually('its keys', () => cmap.get(`resources.process.${process.pid}.recovery`))
  assert.deepEqual(reasons, ['quorum'])
  await service.stop()
  await cluster.close()
}

/** The daemon keeps running, and closes one connection because its shared memory is damaged. */
async function oneConnection(): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000 })
  const files = (): string[] => readdirSync('/dev/shm', { recursive: true, encoding: 'utf8' })
  const intact = await cluster.cpg.join('intact')
  const replica = await replicate(cluster, 'r', listMachine(), { quorum: 0 })
  const before = files()
  const group = await cluster.cpg.join('g')
  const [events, intactEvents] = [collect(group), collect(intact)]
  const reconnected = nextReconnect(cluster)
  const states = new Promise(resolve =>
    cluster.once('disconnect', () => resolve(Promise.all([replica.state, replica.active().then(() => replica.state)]))),
  )
  truncateSync(`/dev/shm/${files().find(name => !before.includes(name) && /event.*data$/.test(name))}`)
  await group.send('lost')
  assert.deepEqual((await reconnected).missed, [{ kind: 'group', name: 'g', unconfirmedSends: 1 }])
  assert.deepEqual(await states, ['joining', 'active'])
  await Promise.all([group.send('x'), intact.send('x'), replica.submit('x')])
  await eventually('the messages', () => [events, intactEvents].every(each => each.events.map(brief).includes('x')))
  assert.ok(!intactEvents.events.map(brief).includes('0 nodedown'))
  await cluster.close()
}

/** The next daemon lacks safe delivery and votequorum. Only these subscriptions end. */
async function downgrade(site: Site): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 1000 })
  const safe = collect(await cluster.cpg.join('safe', { delivery: 'safe' }))
  const votes = collect(await cluster.votequorum.track())
  const group = await cluster.cpg.join('g')
  await site.stop('SIGTERM')
  site.edit('provider: corosync_votequorum', '')
  const [{ missed }] = await Promise.all([nextReconnect(cluster), site.startDaemon('c')])
  assert.deepEqual(missed, [{ kind: 'group', name: 'g', unconfirmedSends: 0 }])
  assert.match(String(safe.end), /rejoining 'safe'.*safe delivery/)
  assert.ok(votes.end instanceof ConnectionError)
  await group.send('x')
  await cluster.close()
}

export const ONE_NODE = {
  subscriptions,
  closing,
  identity,
  onlyCopy,
  serverOnly,
  listener,
  flapping,
  supervision,
  oneConnection,
  downgrade,
}
