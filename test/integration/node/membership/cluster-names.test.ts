// Embedded nodes with different cluster names at the same addresses, and the steps that rename a cluster.

import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import type { Cluster, NodeDescription, StartOptions } from '../../../../src/index.js'
import { addressed, changingCluster, KEY, untilVoters } from '../../../support/library/changing-cluster.js'
import { eventually } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

const ALL = [1, 2, 3]
const LIST = addressed(...ALL)
const TEST = { clusterName: 'test' }
const NO_NAME = { clusterName: undefined as never }
const skip = unless('loopback network')

/** A node is refused during its start, or stops soon after. */
const refusalOf = (starting: Promise<Cluster>) =>
  starting.then(async node => Promise.reject((await once(node, 'end'))[0]))

/** Nodes 1 and 2 run, and node 3 has stopped. `rings` has the members of each later ring of node 1. */
async function withoutThree(t: TestContext, options: Partial<StartOptions>, fields: Partial<NodeDescription> = {}) {
  const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram', ...options })
  const [one, two, three] = (await Promise.all(ALL.map(id => site.start(id, LIST, fields)))) as Cluster[]
  await untilVoters(ALL, one!, two!, three!)
  await one!.map('orders').set('first', 1)
  await three!.close()
  await eventually('node 3 has left', () => one!.members.length === 2)
  const rings: string[] = []
  one!.on('ring', ({ members }) => rings.push(`${members}`))
  const checkReturn = async () => {
    assert.deepEqual(rings, [])
    const real = await site.start(3, LIST, fields)
    await untilVoters(ALL, one!, two!, real)
    assert.equal(await real.map('orders').get('first'), 1)
  }
  return { site, one: one!, checkReturn }
}

describe('a node with another cluster name', { skip, timeout: 120_000 }, () => {
  for (const [what, options, needs] of [
    ['without encryption', {}, false],
    ['with the same key, on the native engine', { encryption: { key: KEY }, engine: 'native' }, unless('binding')],
  ] as const) {
    it(`is refused at the address of a stopped node, ${what}`, { skip: needs }, async t => {
      const { site, checkReturn } = await withoutThree(t, options)
      await assert.rejects(refusalOf(site.startIn('stray', 3, LIST, TEST)), {
        name: 'NotAMemberError',
        message: /has the clusterName 'shop', but this node has the clusterName 'test'/,
      })
      await checkReturn()
    })
  }

  it('stops if it has started first, and the cluster starts without it', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram' })
    const stray = await site.startIn('stray', 3, LIST, TEST)
    const ended = once(stray, 'end')
    const [one, two] = [await site.start(1, LIST), await site.start(2, LIST)]
    assert.match((await ended)[0].message, /has the clusterName 'shop'/)
    assert.deepEqual(stray.members, [3])
    await untilVoters(ALL, one, two, await site.start(3, LIST))
  })

  it('forms no ring with a majority that it cannot stop, whatever its id', async t => {
    const { site, one, checkReturn } = await withoutThree(t, {})
    const list = [{ nodeId: 7, address: '127.0.0.3' }, ...addressed(1, 5)]
    const stray = await site.startIn('stray', 7, list, TEST)
    await eventually(() => site.lines.some(line => /^1: Node 3 belongs to another cluster/.test(line)))
    await one.map('orders').set('second', 2)
    assert.deepEqual(stray.members, [7])
    await stray.close()
    await checkReturn()
  })

  it('gives a node of joinCluster neither its name nor its list, until the folder of that node is renamed', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram', encryption: { key: KEY } })
    const [one] = await site.found(1)
    const two = await site.join(2)
    await untilVoters([1, 2], one, two)
    await Promise.all([one.close(), two.close()])
    const stray = await site.startIn('stray', 1, [...addressed(1), { ...LIST[1]!, sharedState: false }], TEST)
    await assert.rejects(
      refusalOf(site.join(2)),
      /has the clusterName 'test', but this node has the clusterName 'shop'/,
    )
    await stray.close()

    for (const id of [1, 2])
      renameSync(join(site.volume(id), `services-shop-${id}`), join(site.volume(id), `services-test-${id}`))
    await site.start(1, addressed(1), TEST)
    assert.equal(await (await site.join(2)).map('orders').get('first'), 1)
  })

  it('does not continue alone where its quorum settings would allow that', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram' })
    const quorum = { provider: 'corosync_votequorum', two_node: 1, wait_for_all: 0, shared_state: 'follow' }
    const pair = addressed(1, 2)
    const [one, two] = await Promise.all([site.start(1, pair, { quorum }), site.start(2, pair, { quorum })])
    await Promise.all([one.ready(), two.ready()])
    await two.close()
    // A supervisor restarts it for longer than a node with another name may stay.
    for (const until = performance.now() + 2500; performance.now() < until; )
      await assert.rejects(refusalOf(site.startIn('renamed', 2, pair, { quorum, ...TEST })), /stop all its nodes first/)
    await one.map('orders').set('first', 1)

    // This one needs no peer, so it stays.
    const ended = once(one, 'end')
    await site.startIn('single', 2, [{ ...pair[0]!, sharedState: false }, pair[1]!], TEST)
    assert.match((await ended)[0].message, /node 2 at 127\.0\.0\.2 has the clusterName 'test'/)
  })
})

describe('a node without a cluster name', { skip, timeout: 120_000 }, () => {
  it('joins a named cluster, and returns to it after a restart', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram' })
    const [one, two, three] = await Promise.all([
      site.start(1, LIST),
      site.start(2, LIST),
      site.start(3, LIST, NO_NAME),
    ])
    await untilVoters(ALL, one, two, three)
    await three.close()
    await one.map('orders').set('first', 1)
    assert.equal(await (await site.start(3, LIST, NO_NAME)).map('orders').get('first'), 1)
  })

  it('does not take the place of a named node', async t => {
    const { site, checkReturn } = await withoutThree(t, {})
    await assert.rejects(refusalOf(site.startIn('stray', 3, LIST, NO_NAME)), /this node has no clusterName/)
    await checkReturn()
  })

  it('does not lose its place to a named node', async t => {
    const { site, checkReturn } = await withoutThree(t, {}, NO_NAME)
    await assert.rejects(refusalOf(site.startIn('stray', 3, LIST, TEST)), /has no clusterName/)
    await checkReturn()
  })

  it('stays with the first named cluster that it has met', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram', memoryOnly: true })
    const [one, two] = await Promise.all([site.start(1, LIST), site.start(2, LIST, NO_NAME)])
    await eventually('a ring of two', () => one.members.length === 2)
    await one.close()
    const stray = await site.start(3, LIST, TEST)
    await eventually(() => site.lines.some(line => /^2: Node 3 belongs to another cluster/.test(line)))
    await eventually(() => site.lines.some(line => /^3: Node 2 belongs to another cluster/.test(line)))
    assert.deepEqual([stray.members, two.members.includes(3)], [[3], false])
  })
})

describe('a cluster that gets a name or another port', { skip, timeout: 120_000 }, () => {
  const commandIn = (message: string, program: string) =>
    new RegExp(`${program} [^.]*?'[^']+'( '[^']+')?`).exec(message)![0]

  for (const change of ['name', 'port'] as const) {
    it(`keeps its data after the step that the error names for a new ${change}`, async t => {
      const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram', encryption: { key: KEY } })
      const founders = await Promise.all([1, 2].map(id => site.start(id, addressed(1, 2), NO_NAME)))
      await untilVoters([1, 2], ...founders)
      const before = [...founders, await site.join(3)]
      await untilVoters(ALL, ...before)
      await before[0]!.map('orders').set('first', 1)
      await Promise.all(before.map(node => node.close()))

      const fields = change === 'name' ? TEST : { ...NO_NAME, port: await freePort() }
      const port = 'port' in fields ? fields.port : site.port
      const start = (id: number) => (id === 3 ? site.join(3, { port }) : site.start(id, addressed(1, 2), fields))
      const after: Cluster[] = []
      for (const id of ALL) {
        const folders = () => readdirSync(site.volume(id)).filter(name => name.startsWith('services-'))
        const [old] = folders()
        const error = await start(id).then(
          () => assert.fail('it has started'),
          (cause: Error) => cause,
        )
        assert.match(
          error.message,
          new RegExp(`state in \\S+/${old}, but .* selects \\S+/services-(test|port-${port})-${id},`),
        )
        assert.deepEqual(folders(), [old])
        execSync(commandIn(error.message, 'mv'))
        after.push(await start(id))
      }
      await untilVoters(ALL, ...after)
      assert.equal(await after[2]!.map('orders').get('first'), 1)

      // Every node has stored the new settings.
      await Promise.all(after.map(node => node.close()))
      const again = await Promise.all(ALL.map(id => site.join(id, { port: undefined as never, member: '127.0.0.9' })))
      assert.equal(await again[0]!.map('orders').get('first'), 1)
    })
  }

  it('does not leave the node list of a node without a vote behind', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram', encryption: { key: KEY } })
    const one = await site.start(1, addressed(1), NO_NAME)
    await untilVoters([1], one)
    const two = await site.join(2, { sharedState: false })
    await Promise.all([one.close(), two.close()])
    renameSync(join(site.volume(1), `services-port-${site.port}-1`), join(site.volume(1), 'services-test-1'))
    await site.start(1, addressed(1), TEST)
    const error = await site.join(2, { sharedState: false }).then(
      () => assert.fail('it has started'),
      (cause: Error) => cause,
    )
    execSync(commandIn(error.message, 'mv'))
    await (await site.join(2, { sharedState: false })).close()
    assert.equal((await site.join(2, { sharedState: false })).nodeId, 2)
  })

  it('starts empty beside the old state once its folder has been created', async t => {
    const site = await changingCluster(t, { handOverMs: 0, engine: 'dgram' })
    const [old] = await site.found(1)
    await old.close()
    const error = await site.start(1, addressed(1), TEST).then(
      () => assert.fail('it has started'),
      (cause: Error) => cause,
    )
    execSync(commandIn(error.message, 'mkdir'))
    const second = await site.start(1, addressed(1), TEST)
    assert.equal(await second.map('orders').get('first'), undefined)
    await second.close()
    assert.equal(await (await site.start(1, addressed(1))).map('orders').get('first'), 1)
  })
})
