// A switch that drops large packets silently: what the log and corosync-explain say, and that a healthy ring sends no
// probes.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { quickLinks } from '../support/testbed/knet-ring.js'
import { type DaemonKind, SERVICE_TIMERS, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, type RingConfig, until } from '../support/testbed/testbed.js'

const SEEN_MS = 90_000
const tool = (name: string) => fileURLToPath(new URL(`../../../bin/${name}`, import.meta.url))

async function created(t: TestContext, kinds: readonly DaemonKind[], config: Partial<RingConfig>) {
  const cluster = await ServiceCluster.create(kinds, { ...config, totem: SERVICE_TIMERS + (config.totem ?? '') })
  t.after(() => cluster.down())
  return cluster
}

/** Waits until both the log and corosync-explain match. */
async function says(cluster: ServiceCluster, node: number, wanted: RegExp): Promise<void> {
  const log = () => cluster.log(node)
  await until(`node ${node} to log ${wanted}`, SEEN_MS, async () => (wanted.test(log()) ? true : undefined), log)
  let output = ''
  const explains = async () => {
    const args = [tool('corosync-explain'), 'why-not-joining']
    const { stdout, stderr } = await cluster.host(node).run(process.execPath, args, SEEN_MS)
    output = stdout + stderr
    return wanted.test(output) ? true : undefined
  }
  await until(`node ${node} to explain ${wanted}`, SEEN_MS, explains, () => output)
  assert.doesNotMatch(log() + output, /sends nothing/)
}

describe('a switch that silently drops large packets', { skip: interopSkip(), concurrency: true }, () => {
  it('is diagnosed as a path MTU problem at startup, on udpu over IPv6', async t => {
    const cluster = await created(t, ['ours', 'ours'], { ip: 6 })
    cluster.testbed.shrink(1320, 'at the switch')
    for (const node of cluster.nodes) cluster.start(node)
    for (const node of cluster.nodes) await says(cluster, node, /path MTU is 1320 bytes.*totem\.netmtu to 1320 /)
  })

  for (const [title, kinds, config, advice] of [
    ['udp beside a C daemon', ['ours', 'c'], { transport: 'udp' }, 'netmtu to 1083'],
    ['the corosync 1.4 protocol', ['ours', 'ours'], { totem: '  wire: 1.4\n  secauth: off\n' }, 'netmtu to 9\\d\\d'],
    ['knet', ['ours', 'ours'], { transport: 'knet', totem: quickLinks(1) }, 'knet_mtu to 1111'],
  ] as const) {
    it(`is diagnosed as a path MTU problem when the drops begin later, on ${title}`, async t => {
      const cluster = await created(t, kinds, config)
      for (const node of cluster.nodes) cluster.start(node)
      await cluster.settled()
      const host = cluster.host(1)
      assert.match((await host.run('nstat', ['-asz', 'IcmpOutEchos'])).stdout, /IcmpOutEchos +0 /)
      cluster.testbed.shrink(1111, 'at the switch')
      cluster.host(2).spawn(process.execPath, [tool('cpgverify')])
      await says(cluster, 1, new RegExp(`path MTU is 1111 bytes.*totem\\.${advice} `))
    })
  }
})
