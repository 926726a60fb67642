// A rolling upgrade of the files in which the previous release lets the SA Forum services continue on both sides of a
// partition. Its nodes follow the quorum, while upgraded ones need a majority or the primary component.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { PREVIOUS_RELEASE, previousBuild, RELEASES, THIS_BUILD } from '../support/releases/release.js'
import { CheckpointSite, writeOldFiles } from '../support/testbed/checkpoint-site.js'
import { SERVICE_TIMERS, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

const NETWORK = 'ringnumber: 0\nbindnetaddr: 10.77.0.0'
const MEMBERS = [1, 2].map(node => `member {\nmemberaddr: 10.77.0.${node}\n}`).join('\n')
const HOLD = `max_feature_level: ${RELEASES[PREVIOUS_RELEASE].level}`
const FILES = [
  { title: 'a nodelist with two_node', count: 2, totem: undefined },
  { title: 'a list of two members', count: 2, totem: `transport: udpu\ninterface {\n${NETWORK}\n${MEMBERS}\n}` },
  { title: 'the multicast file of 1.x', count: 3, totem: `interface {\n${NETWORK}\nmcastaddr: 226.94.1.1\n}` },
]

describe(`an upgrade from ${PREVIOUS_RELEASE}`, { skip: interopSkip() }, () => {
  for (const { title, count, totem } of FILES) {
    it(`keeps the checkpoints and the exclusive lock with ${title}, and ends its splits`, async t => {
      const cluster = await ServiceCluster.create(
        new Array(count).fill('ours'),
        totem ? {} : { quorum: `two_node: 1\n${HOLD}` },
      )
      t.after(() => cluster.down())
      if (totem) writeOldFiles(cluster, node => `nodeid: ${node}\n${totem}`, `quorum {\n${HOLD}\n}`)
      // A token that is lost on a busy machine would end the lock.
      for (const { configFile } of cluster.testbed.hosts)
        writeFileSync(configFile, readFileSync(configFile, 'utf8').replace(SERVICE_TIMERS, 'token: 3000\n'))
      const site = new CheckpointSite(cluster)
      const { nodes } = cluster
      const holder = count
      let text = 'old'
      async function write(node: number, next: string): Promise<void> {
        await site.write(node, next)
        text = next
      }
      async function allHaveText(): Promise<void> {
        await cluster.settled()
        for (const node of nodes) await site.ready(node)
        for (const node of nodes) assert.equal(await site.read(node), text)
      }
      async function restart(node: number, build: string): Promise<void> {
        await site.shutDown(node)
        site.builds.set(node, build)
        await site.boot(node)
        await allHaveText()
        await write(node, `${text}.${node}`)
      }
      async function cutOff(node: number): Promise<void> {
        const others = nodes.filter(other => other !== node)
        cluster.partition([node], others)
        await Promise.all([cluster.settled([node]), cluster.settled(others)])
        assert.match(await site.ask(node, 'write lost'), /^error [56]$/)
        assert.match(await site.ask(node, 'lock'), /^error [56]$/)
      }

      const previous = previousBuild(PREVIOUS_RELEASE)
      for (const node of nodes) site.builds.set(node, previous)
      await site.boot(...nodes)
      await cluster.settled()
      for (const node of nodes) await site.ready(node)
      await write(1, 'old')
      await site.lock(holder)
      await restart(1, THIS_BUILD)
      // With a nodelist, both releases need a majority for locks, so the restart has ended the lock.
      assert.match(await site.ask(holder, 'dispatch'), totem ? /^ok$/ : /^error/)
      assert.equal(await site.tryLock(1), totem ? 'busy' : 'granted')

      await cutOff(1)
      await write(holder, 'without-1')
      cluster.heal()
      await allHaveText()

      await restart(1, previous)
      for (const node of nodes) await restart(node, THIS_BUILD)
      await site.lock(1)
      assert.equal(await site.tryLock(holder), 'busy')
      await cutOff(holder)
      if (count === 3) {
        await write(1, 'without-3')
        assert.equal(await site.ask(1, 'dispatch'), 'ok')
      } else {
        assert.match(await site.ask(1, 'write lost'), /^error [56]$/)
        await site.logs(1, /A lone node of two waits.*"vsftype: none"/)
        await site.clientWarns(1, /this node is alone. A lone node of two waits/)
      }
      cluster.heal()
      await allHaveText()
      for (const node of nodes) assert.doesNotMatch(site.log(node), /has discarded/)
    })
  }
})
