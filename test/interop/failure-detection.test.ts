// Evidence instead of timeouts on real hosts, with C daemons in the ring. The token timeout is longer than any wait of
// these tests, so a ring without the lost node shows that evidence has decided. `npm run bench notice` has the times.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cryptoLines, writeKey } from '../support/testbed/knet-ring.js'
import { type DaemonKind, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, pause, type RingConfig, until } from '../support/testbed/testbed.js'

const EXPLAIN = fileURLToPath(new URL('../../../bin/corosync-explain', import.meta.url))
const TIMERS = '  token: 120000\n  token_retransmit: 100\n'
const DETECTORS = '  remove_dead_daemons: yes\n  remove_silent_hosts: yes\n'
/** Twice the time after which a silent host is removed. */
const STAYS_MS = 3000
const KINDS: readonly DaemonKind[] = ['c', 'ours', 'c', 'ours']

const RINGS: readonly (readonly [name: string, config: Omit<RingConfig, 'totem'>])[] = [
  ['udpu', { transport: 'udpu' }],
  ['udpu on IPv6', { transport: 'udpu', ip: 6 }],
  ['udp', { transport: 'udp' }],
  ['two links of encrypted knet', { transport: 'knet' }],
]

const DEFAULT_KINDS: readonly DaemonKind[] = ['ours', 'ours', 'c', 'ours']

/** Links that come up soon, and that no busy machine takes down. */
function knetLines(keyFile: string): string {
  const link = (number: number) =>
    `  interface {\n    linknumber: ${number}\n    knet_ping_interval: 200\n    knet_ping_timeout: 20000\n  }\n`
  return cryptoLines('aes256/sha256', writeKey(keyFile, 1)) + link(0) + link(1)
}

async function formRing(
  kinds: readonly DaemonKind[],
  config: Omit<RingConfig, 'totem'>,
  lines: string,
  created: (cluster: ServiceCluster) => void,
) {
  const isKnet = config.transport === 'knet'
  const cluster = await ServiceCluster.create(kinds, {}, { links: isKnet ? 2 : 1 })
  created(cluster)
  const totem = (node: number) => lines + (isKnet ? knetLines(join(cluster.host(node).directory, 'authkey')) : '')
  cluster.testbed.configure({ ...config, totem })
  // Daemons that start at the same moment may wait for consensus.
  for (const node of cluster.nodes) {
    cluster.start(node)
    await cluster.settled(cluster.nodes.slice(0, node))
  }
}

for (const [name, config] of RINGS) {
  describe(`killed daemons with default settings over ${name}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    before(() =>
      formRing(DEFAULT_KINDS, config, TIMERS, created => {
        cluster = created
      }),
    )
    after(() => cluster?.down())

    it('differ from one that stops, whose leave message names the run id that a C daemon has forwarded', async () => {
      await cluster.stop(2, 'SIGTERM')
      await cluster.settled([1, 3, 4])
      // Node 1 gets the first copy. If node 2 is then preempted, the others may form the ring before they get theirs.
      assert.doesNotMatch(cluster.log(1), /Failed to receive the leave message/)
      await cluster.logs(1, /node 2 left cleanly/)
      cluster.start(2)
      await cluster.settled([1, 2, 3, 4])
    })

    it('are removed from the ring as soon as their host reports their exit, unless that would cost quorum', async () => {
      await cluster.stop(4, 'SIGKILL')
      await cluster.settled([1, 2, 3])
      assert.match(cluster.log(1), /its host sent a death notice\. failed=4/)
      assert.doesNotMatch(cluster.log(3), /bad magic|too short|Invalid packet/)
      await cluster.stop(2, 'SIGKILL')
      await until(
        'the notice of node 2',
        30_000,
        () => /node 2 has exited\. It stays a member/.test(cluster.log(1)) || undefined,
      )
      assert.doesNotMatch(cluster.log(1), /non-primary/)
    })
  })

  describe(`a ring of our daemons and C daemons over ${name}`, { skip: interopSkip() }, () => {
    const isKnet = config.transport === 'knet'
    const links = isKnet ? [0, 1] : [0]
    let cluster: ServiceCluster

    before(() =>
      formRing(KINDS, config, TIMERS + DETECTORS, created => {
        cluster = created
      }),
    )
    after(() => cluster?.down())

    const rings = () => cluster.log(2).match(/A new membership/g)?.length
    const explains = (nodes: readonly number[], wanted: RegExp) => {
      let said: string[] = []
      const ask = async () => {
        const runs = nodes.map(node => cluster.host(node).run(process.execPath, [EXPLAIN, 'membership', '-n', '1']))
        said = (await Promise.all(runs)).map(({ stdout }) => stdout)
        return said.some(text => wanted.test(text)) || undefined
      }
      return until(`node ${nodes.join(' or ')} to say ${wanted}`, 30_000, ask, () => said.join('\n'), 200)
    }

    it('keeps a frozen daemon as a member, because its host still answers probes', async () => {
      const before = rings()
      cluster.daemon(4).signal('SIGSTOP')
      await pause(STAYS_MS)
      cluster.daemon(4).signal('SIGCONT')
      await cluster.settled()
      assert.equal(rings(), before, cluster.log(2))
    })

    if (isKnet) {
      it('keeps a daemon as a member when its firewall rejects packets on one link', async () => {
        const before = rings()
        const chain = 'chain input { type filter hook input priority 0; iifname eth0 udp dport 5405 reject; }'
        cluster.host(3).network('nft', ['-f', '-'], `table inet wall { ${chain}; }\n`)
        await until('the link to go down', 30_000, () => /host: 3 link: 0 is down/.test(cluster.log(2)) || undefined)
        await pause(STAYS_MS)
        cluster.host(3).network('nft', ['delete', 'table', 'inet', 'wall'])
        // The next test expects a refusal on both links, which only a link that is up can report.
        const isBack = /host: 3 link: 0 is down[\s\S]*host: 3 link: 0 is up/
        await until('the link to come up', 30_000, () => isBack.test(cluster.log(2)) || undefined)
        assert.equal(rings(), before, cluster.log(2))
      })
    }

    it('removes a killed C daemon before the token timeout, and reports why', async () => {
      await cluster.stop(3, 'SIGKILL')
      await cluster.settled([1, 2, 4])
      // Either neighbour may decide. If its join is late, the other one follows the C daemon's, which has no evidence.
      await explains([2, 4], /Node 3 stopped without leaving the ring[\s\S]*packets are refused by the host of node 3/)
    })

    it('removes an unplugged host before the token timeout, and reports why', async () => {
      for (const link of links) cluster.host(4).cut(link)
      await cluster.settled([1, 2])
      await explains([2], /Node 4 is unreachable[\s\S]*no answer for a second from the host of node 4/)
    })
  })
}
