// Scenarios for three nodes. The daemon of node 1 restarts while clients on all nodes keep writing.

import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { type Cluster, ClusterError, connect, OwnershipLostError, replicate, witness } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { collect, listMachine, nextReconnect, type Site } from './site.js'

const RANDOM_KILLS = 15
const WRITE_PAUSE_MS = 50

/** Every client holds a replica of each service, because there may be no coordination server. */
async function useServices(cluster: Cluster): Promise<void> {
  const calls = [() => cluster.locks(), () => cluster.map('m').getEntry('n'), () => cluster.queue('q').deadLetters()]
  await Promise.all(calls.map(call => eventually('a service', () => call().then(() => true, isStarting))))
}

/** A new state has the latest features only when all voters have started. */
function isStarting(error: ClusterError): false {
  return error.code === 'CS_ERR_NOT_SUPPORTED' ? false : isWithoutQuorum(error)
}

function isWithoutQuorum(error: unknown): false {
  if (!(error instanceof ClusterError) || !['CS_ERR_TRY_AGAIN', 'CS_ERR_INTERRUPT'].includes(error.code)) throw error
  return false
}

/** Runs on nodes 2 and 3 until it is killed. It replies to each event of node 1 with its value. */
async function peer(): Promise<void> {
  const cluster = await connect({ memoryOnly: true })
  await cluster.cpg.join('g', { onEvent: () => {} })
  const channel = await cluster.channel<string>('news')
  const news = await channel.subscribe({ filter: (_, { nodeId }) => nodeId === 1 })
  await replicate(cluster, 'witnessed', listMachine(), { quorum: 'majority' })
  const replicas = [
    await replicate(cluster, 'r', listMachine(), { quorum: 'majority' }),
    await replicate(cluster, 'optimistic', listMachine(), { quorum: 0 }),
  ]
  await useServices(cluster)
  const reply = async (): Promise<void> => {
    for await (const { value } of news) await channel.publish(value)
  }
  reply()
  for (let n = 0; ; n++) {
    await cluster.map('m').increment('n').catch(isWithoutQuorum)
    if (cluster.nodeId === 2) for (const replica of replicas) await replica.submit(`peer ${n}`).catch(isWithoutQuorum)
    if (cluster.nodeId === 3) await assert.rejects(replicas[0]!.submit(`refused ${n}`))
    await pause(WRITE_PAUSE_MS)
  }
}

/** Kills daemons at random points of the reconnection, while a client keeps taking a lock. */
async function killAtRandom(site: Site, cluster: Cluster, kills: number): Promise<void> {
  const fences: number[] = []
  let isStopped = false
  const compete = async (): Promise<void> => {
    while (!isStopped) {
      const lock = await cluster.lock('l')
      fences.push(lock.fence)
      await pause(WRITE_PAUSE_MS)
      await lock.release()
    }
  }
  const competing = compete()
  for (let n = 0; n < kills; n++) {
    if (site.hasServer && Math.random() < 0.3) {
      await site.stopServer('SIGKILL')
      await site.startServer()
    } else {
      await site.stop(Math.random() < 0.5 ? 'SIGKILL' : 'SIGTERM')
      await site.start()
    }
    await pause(Math.random() ** 3 * 3000)
  }
  isStopped = true
  await competing
  await useServices(cluster)
  assert.deepEqual(
    fences,
    [...new Set(fences)].sort((a, b) => a - b),
  )
}

async function restarts(site: Site, kills = 0): Promise<void> {
  const cluster = await connect({ reconnect: true, timeoutMs: 60_000, memoryOnly: true })
  const lost: unknown[] = []
  cluster.on('stateLost', event => lost.push(event))
  const group = await cluster.cpg.join('g', { onEvent: () => {} })
  const channel = await cluster.channel<string>('news')
  const replies = collect(await channel.subscribe({ filter: (_, { nodeId }) => nodeId !== 1 }))
  const [machine, optimisticMachine] = [listMachine(), listMachine()]
  const states: string[] = []
  const replica = await replicate(cluster, 'r', machine, { quorum: 'majority', onChange: state => states.push(state) })
  const optimistic = await replicate(cluster, 'optimistic', optimisticMachine, { quorum: 0 })
  const third = await witness(cluster, 'witnessed')
  await Promise.all([useServices(cluster), replica.active(), third.active()])
  await cluster.ready()
  await eventually('the peers', () => group.members.length === 3 && optimisticMachine.list.length > 0)
  const [map, queue] = [cluster.map<number>('m'), cluster.queue<string>('q')]
  const watch = await map.watch('n')
  const [changes, leaders] = [collect(watch), collect(await cluster.followLeader('e'))]

  // Each outcome of a write tells whether it was applied.
  const count = { acknowledged: 0, unknown: 0, isStopped: false }
  const write = async (): Promise<void> => {
    while (!count.isStopped) {
      try {
        await map.increment('own')
        count.acknowledged++
      } catch (error) {
        assert.ok((error as ClusterError).applied !== undefined, String(error))
        if ((error as ClusterError).applied !== 'no') count.unknown++
      }
      await pause(WRITE_PAUSE_MS)
    }
  }
  const writing = write()

  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const [lock, lead] = [await cluster.lock('l'), await cluster.elect('e')]
    await queue.put(signal)
    const job = await queue.take()
    const waiting = [cluster.lock('l'), cluster.elect('e'), queue.take()] as const
    await site.stop(signal)
    await eventually('the losses', () => [lock, lead, job].every(each => each.signal.aborted))
    await eventually('the outage', () => !cluster.isConnected && group.members.length === 0)
    assert.ok(lock.signal.reason instanceof OwnershipLostError)
    await assert.rejects(job.done(), OwnershipLostError)
    assert.deepEqual([leaders.events.at(-1), replica.state], [{ leader: undefined }, 'joining'])
    const calls = [channel.publish(signal), replica.submit(signal), optimistic.submit(signal), third.active()]
    const [{ missed }] = await Promise.all([nextReconnect(cluster), site.start(), ...calls])
    assert.deepEqual(missed.filter(({ kind }) => kind !== 'cmap' && kind !== 'quorum').length, 2)

    const [nextLock, nextLead, nextJob] = await Promise.all(waiting)
    assert.ok(nextLock.fence > lock.fence)
    assert.deepEqual([nextJob.value, nextJob.attempts], [signal, 2])
    await eventually('the new leader', () => {
      nextLead.signal.throwIfAborted()
      return leaders.events.at(-1)?.leader?.term === nextLead.term
    })
    await eventually('both replies', () => replies.events.filter(({ value }) => value === signal).length === 2)
    assert.equal(group.members.length, 3)
    await Promise.all([nextLock.release(), nextLead.resign(), nextJob.done()])
  }

  if (kills > 0) await killAtRandom(site, cluster, kills)
  await Promise.all([replica.active().then(() => replica.sync()), optimistic.active(), third.active()])
  count.isStopped = true
  await writing
  const own = (await map.get('own'))!
  assert.ok(own >= count.acknowledged && own <= count.acknowledged + count.unknown, JSON.stringify({ own, count }))
  const last = (await map.get('n'))!
  await eventually('the watch', () => changes.events.at(-1)!.value! >= last)
  const first = watch.entries.get('n') ?? 0
  assert.deepEqual(
    changes.events.map(({ value, isResync }) => [value, isResync]),
    changes.events.map((_, index) => [first + index + 1, false]),
  )
  for (const { list } of [machine, optimisticMachine]) {
    assert.equal(new Set(list).size, list.length, 'a command was applied twice')
    assert.deepEqual(
      list.filter(command => command.startsWith('SIG')),
      ['SIGTERM', 'SIGKILL'],
    )
  }
  assert.equal((await replica.verify()).compared.length, 3)
  assert.deepEqual([lost, states.includes('closed'), replica.index], [[], false, machine.list.length])
  await cluster.close()
}

export const THREE_NODES = { peer, restarts, kills: (site: Site) => restarts(site, RANDOM_KILLS) }
