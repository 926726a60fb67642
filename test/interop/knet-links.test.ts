// Links of a running ring of C daemons and ours: one of two that is cut, and links, nodes and parameters that a reload
// changes. Nothing of this may change the membership, except where a node comes or goes.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { EditedRing, token, withoutNode } from '../support/testbed/edited-ring.js'
import { dataMtu, linksShown, quickLinks } from '../support/testbed/knet-ring.js'
import { allC, type DaemonKind, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, pause, until } from '../support/testbed/testbed.js'

/** A link is declared dead after 600 ms; the token must survive the loss until then. */
const TIMERS = '  token: 3000\n  token_coefficient: 0\n  consensus: 3600\n'
const MTU = dataMtu({ crypto: 'none', ip: 4 }, 1500)
/** During a link's first nine seconds, libknet waits up to ten times as long before declaring it dead. */
const YOUNG_MS = 9000
const DOWN_MS = 15_000

const kinds: readonly DaemonKind[] = allC(['c', 'ours', 'c', 'ours'])

describe(`the knet links of ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  let ring: EditedRing
  let upAt = 0

  const three = [1, 2, 3]
  const memberships = () => cluster.nodes.map(node => cluster.log(node).match(/A new membership/g)?.length ?? 0)
  const shown = (links: 1 | 2, down: readonly (readonly [number, number])[][] = [], nodes = three) =>
    linksShown(cluster.testbed, { ip: 4, links }, node => ({ mtu: MTU, down: down[node - 1] ?? [] }), DOWN_MS, nodes)
  /** Data packets that a node has sent to another on each link. */
  const sent = async (node: number, to: number) => {
    const { stdout } = await cluster.host(node).run('corosync-cmapctl', ['-m', 'stats', `stats.knet.node${to}.`])
    return [0, 1].map(link => Number(new RegExp(`link${link}.tx_data_packets .*= (\\d+)`).exec(stdout)?.[1]))
  }
  /** Waits until each of these nodes sends data to the other on this link alone. The token takes them in this order. */
  const carriedBy = (...ways: readonly (readonly [from: number, to: number, link: number])[]) =>
    until('data on the expected links', DOWN_MS, async () => {
      const look = () => Promise.all(ways.map(([from, to]) => sent(from, to)))
      const before = await look()
      await pause(1000)
      const after = await look()
      const right = ways.every((way, i) =>
        after[i]!.every((count, link) => count > before[i]![link]! === (link === way[2])),
      )
      return right ? true : undefined
    })

  before(async () => {
    cluster = await ServiceCluster.create(kinds, { transport: 'knet', totem: TIMERS + quickLinks(2) }, { links: 2 })
    ring = new EditedRing(cluster)
    ring.edit(text => withoutNode(text, 4))
    for (const node of three) cluster.start(node)
    await cluster.settled(three)
    await shown(2)
    upAt = performance.now()
  })
  after(() => cluster?.down())

  it('take new priorities and timers from a configuration reload', async () => {
    const before = memberships()
    ring.edit(text =>
      text
        .replace('linknumber: 1\n', '$&    knet_link_priority: 7\n')
        .replaceAll('ping_timeout: 600', 'ping_timeout: 800'),
    )
    assert.equal(await ring.reload(2), 0)
    await ring.expect('runtime.config.totem.interface.1.knet_ping_timeout', '800', three)
    await carriedBy([1, 2, 1], [2, 3, 1], [3, 1, 1])
    assert.deepEqual(memberships(), before)
  })

  it('can be removed and added by a configuration reload', async () => {
    const before = memberships()
    const section = / {2}interface \{\n {4}linknumber: 1\n[^}]*\}\n/
    ring.edit(text => text.replace(/ *ring1_addr: .*\n/g, '').replace(section, ''))
    assert.equal(await ring.reload(1), 0)
    await shown(1)
    ring.edit(text => text.replace(/( *)ring0_addr: 10\.77\.0\.(\d)\n/g, '$&$1ring1_addr: 10.77.1.$2\n'))
    assert.equal(await ring.reload(2), 0)
    await shown(2)
    assert.deepEqual(memberships(), before)
  })

  it('cannot have their addresses changed by a configuration reload', async () => {
    const before = memberships()
    ring.edit(text => text.replace('ring1_addr: 10.77.1.2', 'ring1_addr: 10.77.1.9'))
    for (const node of three) assert.equal(await ring.reload(node), 7, `on node ${node}`)
    await shown(2)
    assert.deepEqual(memberships(), before)
    ring.edit(text => text.replace('ring1_addr: 10.77.1.9', 'ring1_addr: 10.77.1.2'))
    assert.equal(await ring.reload(1), 0)
  })

  it('fail over when one link is cut, and fail back, without a membership change', async () => {
    const before = memberships()
    // Cut sooner, a C daemon would go on sending there for longer than the token lives.
    await pause(upAt + YOUNG_MS - performance.now())
    await carriedBy([1, 2, 0], [2, 3, 0], [3, 1, 0])
    cluster.host(2).cut(0)
    await shown(2, [[[2, 0]], [[1, 0], [3, 0]], [[2, 0]]]) // biome-ignore format: by node
    await carriedBy([1, 2, 1], [2, 3, 1], [3, 1, 0])
    cluster.host(2).heal(0)
    await shown(2)
    await carriedBy([1, 2, 0], [2, 3, 0], [3, 1, 0])
    assert.deepEqual(memberships(), before)
  })

  it('are created when a reload adds a node, and removed when a reload removes the node', async () => {
    const section = '  node {\n    nodeid: 4\n    name: n4\n    ring0_addr: 10.77.0.4\n    ring1_addr: 10.77.1.4\n  }\n'
    ring.edit(text => text.replace(/\}\nquorum/, `${section}$&`))
    assert.equal(await ring.reload(2), 0)
    cluster.start(4)
    await cluster.settled()
    await shown(2, [], cluster.nodes)
    ring.edit(text => withoutNode(text, 4), three)
    assert.equal(await ring.reload(1), 0)
    await cluster.settled(three)
    await shown(2)
  })
})

// C daemons take links down here.
describe('the knet links of our daemons during a timer change', { skip: interopSkip() }, () => {
  let cluster: ServiceCluster
  before(async () => {
    const totem = '  token: 3000\n  token_coefficient: 0\n'
    cluster = await ServiceCluster.form(['ours', 'ours', 'ours'], { transport: 'knet', totem }, { links: 2 })
  })
  after(() => cluster?.down())

  it('stay up when the token timeout becomes much shorter', async () => {
    const ring = new EditedRing(cluster)
    const logged = () => cluster.nodes.map(node => cluster.log(node).match(/A new membership|is down/g)?.length ?? 0)
    const before = logged()
    for (const timeout of ['16000', '3000']) {
      ring.edit(text => token(text, timeout))
      assert.equal(await ring.reload(), 0)
      await ring.expect('runtime.config.totem.token', timeout)
      // Longer than a shorter ping timeout, so that the last answers are old.
      await pause(6000)
    }
    assert.deepEqual(logged(), before)
  })
})
