// Hosts that return after they have been replaced, on real nodes.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import type { Cluster } from '../../../../src/index.js'
import { addressed, changingCluster, idsOf, KEY, untilVoters } from '../../../support/library/changing-cluster.js'
import { eventually } from '../../../support/processes/eventually.js'
import { unless } from '../../../support/requirements.js'

const ALL = [1, 2, 3]
const FIRST_LIST = addressed(...ALL)
const SUPERSEDED = {
  name: 'NotAMemberError',
  isSuperseded: true,
  wasRemoved: false,
  message: /another disk has replaced/,
}

/** A node is refused during its start, or stops soon after. */
const refusalOf = (starting: Promise<Cluster>) =>
  starting.then(async node => Promise.reject((await once(node, 'end'))[0]))

/** Node 3 is replaced by a host with the volume 'new'. */
async function replaced(t: TestContext, address: string, encryption: { key: string } | false) {
  const site = await changingCluster(t, { engine: 'dgram', encryption, handOverMs: 0 })
  const [one, two, old] = await site.found(...ALL)
  await old.close()
  const startNew = () => site.startIn('new', 3, [...addressed(1, 2), { nodeId: 3, address }])
  const three = await startNew()
  await untilVoters(ALL, one, two, three)
  await three.map('orders').set('first', 2)
  return { site, one, two, three, startNew }
}

describe('a host that returns with its old disk after being replaced', {
  skip: unless('loopback network'),
  timeout: 180_000,
}, () => {
  it('is refused whether or not its replacement is running, and can rejoin as a new node', async t => {
    const { site, one, two, three, startNew } = await replaced(t, '127.0.0.33', { key: KEY })
    await assert.rejects(refusalOf(site.start(3, FIRST_LIST)), SUPERSEDED)
    await three.close()
    await assert.rejects(refusalOf(site.start(3, FIRST_LIST)), SUPERSEDED)
    await assert.rejects(refusalOf(site.join(3, { nodeId: 3 })), SUPERSEDED)
    const advice = 'Stop that host. To use it again, add it as a new node.'
    assert.deepEqual(
      site.lines.filter(line => line.startsWith('1: Node 3 at 127.0.0.3 is refused')),
      [`1: Node 3 at 127.0.0.3 is refused: another disk has replaced its own. ${advice}`],
    )
    const back = await startNew()
    await untilVoters(ALL, one, two, back)

    site.wipe(3)
    const four = await site.join(3)
    await untilVoters([...ALL, 4], one, two, back, four)
    assert.equal(await four.map('orders').get('first'), 2)
  })

  it('is refused at its old address even after all nodes have stopped, and runs alone only by forced recovery', async t => {
    const { site, one, two, three } = await replaced(t, '127.0.0.3', false)
    await Promise.all([one, two, three].map(node => node.close()))
    const refused = assert.rejects(refusalOf(site.start(3, FIRST_LIST)), SUPERSEDED)
    const member = await site.start(1, FIRST_LIST)
    await refused
    await member.close()

    const alone = await site.start(3, FIRST_LIST)
    await alone.forceRecovery()
    assert.equal(await alone.map('orders').get('first'), 1)
    site.wipe(1)
    assert.equal(await (await site.join(1, { member: '127.0.0.3' })).map('orders').get('first'), 1)
  })
})

const RETIRED = { code: 'CS_ERR_ACCESS', message: /the address 127\.0\.0\.3 is retired for node 3/ }
const thirdOf = (node: Cluster) => node.nodeList()[2]!

function untilRetired(addresses: readonly string[], ...nodes: Cluster[]) {
  const isRetired = (node: Cluster) => `${thirdOf(node).retiredAddresses}` === `${addresses}`
  return eventually(`the retired addresses are ${addresses}`, () => nodes.every(isRetired))
}

describe('a replaced host that returns with an empty disk', {
  skip: unless('loopback network'),
  timeout: 180_000,
}, () => {
  it('is refused by startNode and joinCluster, until setNodeAddress clears its address', async t => {
    const { site, one, two, three } = await replaced(t, '127.0.0.33', { key: KEY })
    await untilRetired(['127.0.0.3'], one, two, three)
    site.wipe(3)
    await assert.rejects(site.join(3, { nodeId: 3 }), RETIRED)
    await assert.rejects(refusalOf(site.start(3, FIRST_LIST)), { ...RETIRED, name: 'NotAMemberError' })

    await Promise.all([one.close(), three.close()])
    const refused = assert.rejects(refusalOf(site.start(3, FIRST_LIST)), RETIRED)
    const restarted = await site.start(1, FIRST_LIST)
    await refused
    assert.equal(thirdOf(restarted).address, '127.0.0.33')
    assert.equal(site.lines.filter(line => /^2: Node 3 at 127\.0\.0\.3 is refused: .* is retired/.test(line)).length, 1)

    await two.setNodeAddress(3, '127.0.0.3')
    const back = await site.join(3, { nodeId: 3 })
    await untilVoters(ALL, restarted, two, back)
    await untilRetired(['127.0.0.33'], restarted, two, back)
    assert.equal(await back.map('orders').get('first'), 2)
  })

  it('is not confused with the current disk, which has missed the retirement of its address', async t => {
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
    const [one, two, three] = await site.found(...ALL)
    await three.close()
    await one.setNodeAddress(3, '127.0.0.33')
    const back = await site.join(3, { nodeId: 3 })
    await untilVoters(ALL, one, two, back)
    await eventually('node 3 has moved back', () => [one, two].every(node => !thirdOf(node).retiredAddresses))

    await back.close()
    const replacement = await site.join(33, { nodeId: 3 })
    await untilVoters(ALL, one, two, replacement)
    await untilRetired(['127.0.0.3'], one, two, replacement)
  })

  it('is not looked for by a member that restarts, unless its option has changed', async t => {
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
    const [one, two, three] = await site.found(...ALL)
    await three.close()
    await one.setNodeAddress(3, '127.0.0.33')
    const changed = [...addressed(1, 2), { nodeId: 3, address: '127.0.0.34' }]
    let node = one
    for (const expected of ['127.0.0.34', '127.0.0.33']) {
      await node.close()
      node = await site.start(1, changed)
      assert.equal(thirdOf(node).address, expected)
      await eventually('node 1 has a majority', () => node.members.includes(two.nodeId))
    }
  })

  it('is refused under a retired host name, which its replacement does not take', async t => {
    const site = await changingCluster(t, { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 })
    const peers = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.1${nodeId}` }))
    const start = (nodeId: number) =>
      site.start(nodeId, [...peers, { nodeId: 3, address: 'localhost' }], { totem: { ip_version: 'ipv4' } })
    const [one, two, old] = await Promise.all([start(1), start(2), start(3)])
    await untilVoters(ALL, one, two, old)
    await one.map('orders').set('first', 1)
    await old.close()
    const three = await site.join(4, { nodeId: 3, member: '127.0.0.11' })
    await untilVoters(ALL, one, two, three)
    await untilRetired(['localhost'], one, two, three)

    site.wipe(3)
    const retired = { message: /the address localhost is retired for node 3/ }
    await assert.rejects(site.join(3, { nodeId: 3, member: '127.0.0.11', address: '127.0.0.1' }), retired)
    await assert.rejects(refusalOf(start(3)), retired)
  })
})

describe('a node that has moved', { skip: unless('loopback network'), timeout: 180_000 }, () => {
  const COMMON = { engine: 'dgram', encryption: { key: KEY }, handOverMs: 0 } as const

  it('leaves the ids to the options, which may then grow and shrink', async t => {
    const site = await changingCluster(t, COMMON)
    const nodes: Cluster[] = await site.found(...ALL)
    const listOf = (ids: number[]) =>
      addressed(...ids).map(node => (node.nodeId === 3 ? { ...node, address: '127.0.0.33' } : node))
    async function restart(nodeId: number, ids: number[]) {
      await nodes[nodeId - 1]?.close()
      nodes[nodeId - 1] = await site.start(nodeId, listOf(ids))
      assert.deepEqual(idsOf(nodes[nodeId - 1]!), ids)
    }
    await restart(3, ALL)
    await untilRetired(['127.0.0.3'], ...nodes)

    const five = [...ALL, 4, 5]
    for (const nodeId of [4, 5, ...ALL]) await restart(nodeId, five)
    await untilVoters(five, ...nodes)

    await Promise.all(nodes.splice(3).map(node => node.close()))
    for (const nodeId of ALL) await restart(nodeId, ALL)
    await untilVoters(ALL, ...nodes)
    await nodes[0]!.close()
    await eventually('node 1 has left', () => !nodes[1]!.members.includes(1))
    assert.equal(await nodes[1]!.map('orders').get('first'), 1)
    assert.deepEqual(thirdOf(nodes[1]!).retiredAddresses, ['127.0.0.3'])
  })

  it('is stored by a single voter whose second node has yet to start', async t => {
    const site = await changingCluster(t, COMMON)
    const [one] = await site.found(1)
    await one.addNode({ nodeId: 2, address: '127.0.0.22' })
    await one.setNodeAddress(2, '127.0.0.2')
    assert.deepEqual(one.nodeList()[1]?.retiredAddresses, ['127.0.0.22'])
  })

  it('keeps its listed name if it only falls back to its local address', async t => {
    const site = await changingCluster(t, COMMON)
    const peers = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.1${nodeId}` }))
    const list = [...peers, { nodeId: 3, address: 'db3.invalid' }]
    const [one, two] = await Promise.all([site.start(1, list), site.start(2, list)])
    const three = await site.join(3, { nodeId: 3, member: '127.0.0.11', address: undefined as never })
    await untilVoters(ALL, one, two, three)
    await one.addNode({ nodeId: 4, address: '127.0.0.4', sharedState: false })
    await eventually('node 3 has the list', () => idsOf(three).includes(4))
    await three.removeNode(4)
    assert.deepEqual([thirdOf(three).retiredAddresses, thirdOf(one).address], [undefined, 'db3.invalid'])
    assert.ok(site.lines.some(line => /^3: This node runs at .*, but stays listed as db3\.invalid/.test(line)))
  })

  for (const kind of [{ sharedState: false }, { memoryOnly: true }]) {
    it(`may return to an earlier address without a disk, with ${JSON.stringify(kind)}`, async t => {
      const site = await changingCluster(t, COMMON)
      const [one] = await site.found(1, 2)
      for (const host of [3, 33, 3]) {
        const node = await site.join(host, { nodeId: 3, ...kind })
        await eventually(`node 3 is at ${host}`, () => thirdOf(one).address === `127.0.0.${host}`)
        await eventually('node 3 is in the ring', () => one.members.includes(3))
        await node.close()
        site.wipe(host)
      }
    })
  }
})
