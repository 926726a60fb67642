// Changes of the node list with real embedded nodes on loopback addresses: adding, joining, removing and moving nodes.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { configurationText } from '../../src/connection/embedded/node-description.js'
import {
  type Cluster,
  type ClusterMember,
  NotAMemberError,
  replicate,
  restoreBackup,
  startNode,
  WaitTimeoutError,
} from '../../src/index.js'
import { membershipOf } from '../../src/node/membership/lookup.js'
import { addressed, changingCluster, idsOf, KEY, untilVoters } from '../support/library/changing-cluster.js'
import { eventually, WAIT_MS } from '../support/processes/eventually.js'

const ENCRYPTED = { encryption: { key: KEY } }
const CLEAR = { engine: 'dgram' } as const
const REMOVED = { name: 'NotAMemberError', wasRemoved: true, message: /was removed from the cluster/ }
const first = (node: Cluster) => node.map('orders').get('first')
const ordersOf = async (node: Cluster) => Object.fromEntries(await node.map('orders').entries())
const storedAddresses = (node: Cluster) => membershipOf(node).gossip.list.nodes.map(({ address }) => address)
const closeAll = (...nodes: Cluster[]) => Promise.all(nodes.map(node => node.close()))

describe('an encrypted cluster of embedded nodes', { timeout: 240_000, concurrency: 2 }, () => {
  it('admits two new nodes that have the shared key at once, and restarts from the stored node list', async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const founders = await site.found(1, 2, 3)
    const added = await Promise.all([site.join(14), site.join(15, { member: ['127.0.0.99', '127.0.0.3'] })])
    assert.deepEqual(added.map(node => node.nodeId).sort(), [4, 5])
    await untilVoters([1, 2, 3, 4, 5], ...founders, ...added)
    await closeAll(...founders, ...added)

    // The majority needs both added nodes, and they start while no member answers.
    const again = await Promise.all([site.join(14), site.join(15)])
    assert.deepEqual(
      again.map(node => node.nodeId),
      added.map(node => node.nodeId),
    )
    const two = await site.start(2, addressed(1, 2, 3))
    assert.equal(await first(two), 1)
    assert.match(
      site.lines.join('\n'),
      /2: The stored node list \(nodes 1 2 3 4 5\) wins over the given one \(nodes 1 2 3\)/,
    )

    site.wipe(3)
    const three = await site.start(3, addressed(1, 2, 3))
    assert.equal(await first(three), 1)
    assert.deepEqual(idsOf(three), [1, 2, 3, 4, 5])
  })

  it('reports the cause when a new node cannot use its address', async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const [one] = await site.found(1)
    const { editor } = membershipOf(one)
    const checks = t.mock.method(editor, 'checkHostIsFree')
    const stop = new AbortController()
    const joining = assert.rejects(site.join(2, { address: 'localhost', signal: stop.signal }), { name: 'AbortError' })
    await eventually('a repeated request', () => checks.mock.callCount() > 1)
    stop.abort()
    await joining
    await assert.rejects(checks.mock.calls[0]!.result!, /node 1 has the address 127.0.0.1, to which localhost resolves/)
    assert.deepEqual(idsOf(one), [1])

    const other = createSocket('udp4').bind(site.port, '127.0.0.2')
    await once(other, 'listening')
    const message = /cannot open 127.0.0.2 port \d+ \(knet\): Address already in use.* removeNode\(2\)/
    await assert.rejects(site.join(2), { name: 'EngineError', message }).finally(() => other.close())
    await untilVoters([1, 2], one, await site.join(2))
  })

  it('removes a running node, which can return only if it is added again', async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const [one, two, three] = await site.found(1, 2, 3)
    const ended = once(three, 'end')
    await two.removeNode(3)
    assert.ok((await ended)[0] instanceof NotAMemberError)
    await untilVoters([1, 2], one, two)
    await two.removeNode(3)

    const { ring } = one
    await assert.rejects(site.join(3), REMOVED)
    await assert.rejects(site.start(3, addressed(1, 2, 3)), REMOVED)
    await assert.rejects(site.join(23, { nodeId: 3 }), REMOVED)
    assert.deepEqual(one.ring, ring)

    const back = await site.join(3, { rejoin: true })
    await untilVoters([1, 2, 3], one, two, back)
    await Promise.all([one.removeNode(1), back.removeNode(2)])
    await untilVoters([3], back)
    assert.equal(await first(back), 1)
    await assert.rejects(back.removeNode(3), /node 3 is the last voter/)
  })

  it("learns a node's new address even without a majority, and stores it", async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const [one, two, three] = await site.found(1, 2, 3)
    await one.addNode({ nodeId: 9, address: '127.0.0.9', sharedState: false })
    await closeAll(two, three)
    const moved = await site.start(3, [...addressed(1, 2), { nodeId: 3, address: '127.0.0.33' }])
    assert.equal(await first(moved), 1)
    await eventually('the new address', () => storedAddresses(one)[2] === '127.0.0.33')
    assert.equal(one.nodeList()[2]!.address, '127.0.0.33')
  })

  it('learns the new addresses of two nodes that have swapped them', async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const [one] = await site.found(1)
    const joined = [await site.join(2), await site.join(3)]
    await untilVoters([1, 2, 3], one, ...joined)
    await closeAll(...joined)
    const swapped = await Promise.all([site.join(2, { address: '127.0.0.3' }), site.join(3, { address: '127.0.0.2' })])
    await untilVoters([1, 2, 3], one, ...swapped)
    await eventually('the new addresses', () => `${storedAddresses(one)}` === '127.0.0.1,127.0.0.3,127.0.0.2')
    assert.deepEqual(
      one.nodeList().map(({ address }) => address),
      storedAddresses(one),
    )
  })

  it("stops a joining node that has another cluster's data, and leaves that data intact", async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const own = { nodeId: 3, address: '127.0.0.13' }
    const startStray = (...nodes: ClusterMember[]) => site.startIn('stray', 3, [...nodes, own])
    const alone = await startStray()
    await alone.map('orders').set('first', 'stray')
    await alone.map('orders').set('own', true)
    await alone.ready({ waitMs: 60_000 })
    await alone.close()
    const [one, two, three] = await site.found(1, 2, 3)
    await three.close()
    const early: string[] = []
    // The node is refused during its start, or stops soon after.
    const refused = startStray(...addressed(1, 2)).then(async stray => {
      const ended = once(stray, 'end')
      // Until the rings merge, this node is the only voter of its own state.
      await stray
        .map('early')
        .set('write', true)
        .then(
          () => early.push('write'),
          () => {},
        )
      const [error] = await ended
      await assert.rejects(async () => stray.map('orders').set('mistake', true))
      throw error
    })
    await assert.rejects(refused, /two clusters have met/)
    await untilVoters([1, 2, 3], one, two, await site.start(3, addressed(1, 2, 3)))
    assert.deepEqual(await ordersOf(one), { first: 1 })
    assert.equal(await one.map('early').get('write'), undefined)
    const corrected = await startStray()
    await untilVoters([3], corrected)
    assert.deepEqual(await ordersOf(corrected), { first: 'stray', own: true })
    for (const key of early) assert.equal(await corrected.map('early').get(key), true)
  })

  it('stays separate from another cluster when each adds a node of the other', async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const [shop, other] = await Promise.all([site.found(1, 2, 3), site.found(4, 5)])
    await shop[0].addNode(addressed(4)[0]!)
    await other[0].addNode(addressed(1)[0]!)
    const hasNoticed = (id: number) =>
      site.lines.some(line => line.startsWith(`${id}: `) && /another cluster/.test(line))
    await eventually('the reports', () => [1, 4].every(hasNoticed))
    await eventually('two rings', () => `${shop[0].members} ${other[0].members}` === '1,2,3 4,5')
    await Promise.all([shop[1], other[1]].map(node => node.map('orders').set('second', 2)))
    await other[1].removeNode(1)
    await shop[1].removeNode(4)
    await Promise.all([untilVoters([1, 2, 3], ...shop), untilVoters([4, 5], ...other)])
    assert.deepEqual(
      [idsOf(shop[1]), idsOf(other[1])],
      [
        [1, 2, 3],
        [4, 5],
      ],
    )
  })

  it('stays ready with one node, and admits a second node, while another listed node has never started', async t => {
    const site = await changingCluster(t, ENCRYPTED)
    const [one] = await site.found(1)
    await one.addNode(addressed(7)[0]!)
    await eventually('readiness', async () => (await one.health.readiness()).isOk)
    assert.equal(await first(await site.join(2, { nodeId: 2 })), 1)
  })

  it('refuses a node with a wrong key, a duplicate id or the state of another cluster', async t => {
    const [site, other] = [await changingCluster(t, ENCRYPTED), await changingCluster(t, ENCRYPTED)]
    const [[one], [foreign]] = await Promise.all([site.found(1), other.found(1)])
    const wrongKey = { encryption: { key: KEY.replace('b', 'c') }, waitMs: 0 }
    await assert.rejects(
      site.join(2, wrongKey),
      /cannot join the cluster of 127.0.0.1 within 0 ms: no reply; .* same key/,
    )
    const two = await site.join(2)
    await untilVoters([1, 2], one, two)
    await assert.rejects(site.join(3, { nodeId: 2, waitMs: 2000 }), /node 2 is already running at 127.0.0.2/)

    await two.close()
    const stateDir = site.volume(2)
    await assert.rejects(other.join(2, { stateDir }), /its state directory belongs to another cluster. Check member/)
    assert.deepEqual(idsOf(foreign), [1])
    await foreign.addNode({ nodeId: 7, address: '127.0.0.7' })
    await assert.rejects(other.join(2, { stateDir }), /its state directory belongs to another cluster. Check member/)
    assert.deepEqual(idsOf(foreign), [1, 7])
  })
})

describe('an unencrypted cluster of embedded nodes', { timeout: 240_000, concurrency: 2 }, () => {
  it('can replace a dead node, and admits the replacement only after addNode', async t => {
    const site = await changingCluster(t, CLEAR)
    const [one, two, three] = await site.found(1, 2, 3)
    await three.close()
    await assert.rejects(one.removeNode(2), /without node 2, only 1 of 2 voters would be running.*down: node 3/)
    await assert.rejects(one.addNode({ nodeId: 4, address: '127.0.0.4' }), /with node 4, only 2 of 4 voters/)
    await one.removeNode(3)
    await assert.rejects(site.join(4), /no encryption, so a member must call addNode first/)
    await assert.rejects(site.start(4, addressed(1, 2, 4)), { name: 'NotAMemberError', wasRemoved: false })
    await two.addNode({ nodeId: 4, address: '127.0.0.4', name: 'd' })
    const four = await site.join(4)
    await untilVoters([1, 2, 4], one, two, four)
    assert.deepEqual(four.nodeList().at(-1), { ...addressed(4)[0], name: 'd', isRunning: true, isLeaving: false })

    // Node 3 has missed its removal.
    const { ring } = one
    const returned = site.start(3, addressed(1, 2, 3))
    await assert.rejects(
      returned.then(async node => Promise.reject((await once(node, 'end'))[0])),
      REMOVED,
    )
    assert.deepEqual(one.ring, ring)
  })

  it("accepts a change of a node's address even while the cluster has no majority", async t => {
    const site = await changingCluster(t, CLEAR)
    const [one, two, three] = await site.found(1, 2, 3)
    await assert.rejects(one.setNodeAddress(3, '127.0.0.33'), /node 3 is running at 127.0.0.3; stop it there first/)
    await closeAll(two, three)
    await one.setNodeAddress(3, '127.0.0.33')
    const moved = await site.start(3, [...addressed(1, 2), { nodeId: 3, address: '127.0.0.33' }])
    assert.equal(await first(moved), 1)
    // Node 2 is given the old address of node 3, and learns the new one from node 1.
    await untilVoters([1, 2, 3], one, moved, await site.start(2, addressed(1, 2, 3)))
  })

  it("keeps its in-memory data through a rolling restart that changes one node's address", async t => {
    const site = await changingCluster(t, { ...CLEAR, memoryOnly: true })
    const nodes = await site.found(1, 2, 3)
    const next = [...addressed(1, 2), { nodeId: 3, address: '127.0.0.33' }]
    for (const i of [2, 1, 0]) {
      // Node 3 may need more than the usual second to join from its new address.
      nodes[i]!.context.departure.absentMs = WAIT_MS
      await nodes[i]!.close()
      nodes[i] = await site.start(i + 1, next)
      if (i < 2) assert.equal(await first(nodes[i]!), 1)
    }
  })

  it('prefers the configured node list to the stored list after config_version is raised or a backup is restored', async t => {
    const site = await changingCluster(t, CLEAR)
    const [one] = await site.found(1)
    await one.addNode({ nodeId: 2, address: '127.0.0.2' })
    const backup = join(site.volume('backups'), 'all')
    await one.backup(backup)
    await one.close()
    const overridden = await site.start(1, addressed(1), { totem: { config_version: 2 } })
    assert.equal(await first(overridden), 1)
    assert.deepEqual(idsOf(overridden), [1])
    assert.match(site.lines.join('\n'), /The given node list replaces the stored one \(nodes 1 2\)/)
    await overridden.addNode({ nodeId: 3, address: '127.0.0.3' })
    assert.deepEqual(idsOf(overridden), [1, 3])
    await overridden.close()

    site.wipe(1)
    await restoreBackup(backup, site.describe(1, addressed(1)))
    const restored = await site.start(1, addressed(1))
    await restored.addNode({ nodeId: 5, address: '127.0.0.5' })
    assert.deepEqual(idsOf(restored), [1, 5])
    await restored.close()

    const [folder] = readdirSync(site.volume(1)).filter(name => name.startsWith('services-'))
    writeFileSync(join(site.volume(1), folder!, 'nodes.json'), '{ "format": 1, "nodeId": "one" }')
    await assert.rejects(site.start(1, addressed(1)), /cannot read the node list .*nodes.json: a field is missing/)
  })

  it('removes dead nodes after a forced recovery, and refuses them when they return', async t => {
    const site = await changingCluster(t, CLEAR)
    const [one, two, three] = await site.found(1, 2, 3)
    await closeAll(two, three)
    await eventually('a ring of one', () => one.members.length === 1)
    await one.forceRecovery()
    await Promise.all([one.removeNode(2), one.removeNode(3)])
    assert.deepEqual(idsOf(one), [1])
    assert.equal(await first(one), 1)
  })

  it('refuses to remove a node if a replicated state machine with fixed voters would lose its majority', async t => {
    const site = await changingCluster(t, CLEAR)
    const nodes = await site.found(1, 2)
    const machine = { apply() {}, snapshot: () => 'empty', restore() {} }
    const open = (name: string, followConfiguration: boolean) =>
      Promise.all(nodes.map(node => replicate(node, name, machine, { quorum: 'majority', followConfiguration })))
    const [[fixed], [following]] = await Promise.all([open('fixed', false), open('following', true)])
    await Promise.all([fixed!.submit('a'), following!.submit('a')])
    await assert.rejects(nodes[0].removeNode(2), /the replica 'fixed' has no majority without node 2/)
    await fixed!.removeVoter(2)
    await assert.rejects(nodes[0].removeNode(2, { waitMs: 0 }), WaitTimeoutError)
    await nodes[0].removeNode(2)
    await Promise.all([fixed!.submit('b'), following!.submit('b')])
    assert.deepEqual(following!.voters, [1])
  })

  it('refuses node list changes while a member takes its list from a configuration file', async t => {
    const site = await changingCluster(t, CLEAR)
    const { config, ...options } = site.describe(2, addressed(1, 2))
    const file = join(site.volume(2), 'corosync.conf')
    // The file selects node 1, whose address belongs to an interface of this host.
    writeFileSync(file, configurationText(config))
    const fromFile = await startNode({ ...options, config: file })
    t.after(() => fromFile.close())
    const two = await site.start(2, addressed(1, 2))
    await two.ready()
    await assert.rejects(fromFile.removeNode(2), { code: 'CS_ERR_NOT_SUPPORTED', message: /edit the file/ })
    await assert.rejects(two.addNode(addressed(3)[0]!), /no reply from node 1: it was started from a corosync.conf/)
  })
})
