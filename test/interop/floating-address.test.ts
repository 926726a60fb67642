// docs/how-to/floating-address.md with its own files and commands, Debian's Redis, IPaddr2 and fence_ipmilan; and the
// same service with two_node (docs/how-to/fencing.md).

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { ADDRESS, AGENT_ADDRESS, CLIENT, RedisSite } from '../support/failover/redis-site.js'
import { interopSkip, until } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'

const WAIT_MS = 120_000
const ADDRESS_V6 = 'fd77::100'
const OPTIONS = {
  'three nodes': {
    hasRingNetwork: true,
    address: `address = ${ADDRESS}/24\n}\ncomponent = v6 {\naddress = ${ADDRESS_V6}/64`,
  },
  'quorum device': { address: AGENT_ADDRESS },
}

const logs = (site: RedisSite, node: number, pattern: RegExp) =>
  until(
    `${pattern} on n${node}`,
    WAIT_MS,
    () => pattern.exec(site.host(node).log()) ?? undefined,
    () => site.logs(),
  )

describe("the manual's Redis service with a floating IP address", { skip: interopSkip() }, () => {
  it('is configured in at most 20 lines', () => {
    assert.ok(exampleOf('docs/how-to/floating-address.md', 'service').trim().split('\n').length <= 20)
  })

  for (const kind of ['three nodes', 'quorum device'] as const) {
    describe(kind === 'three nodes' ? 'on three nodes' : 'on two nodes with a quorum device', () => {
      let site: RedisSite
      before(async () => {
        site = await RedisSite.create(kind, OPTIONS[kind])
      })
      after(() => site?.down())

      it('starts and moves with the documented commands', async () => {
        const { stdout, stderr } = await site.runExample(1, 'check')
        assert.doesNotMatch(stdout + stderr, /amf\.conf|amf\.mode/)
        site.start()
        await site.whole()
        const first = await site.serving()
        assert.match((await site.runExample(2, 'status')).stdout, /Instance redis is active on unit redis-n.*PONG\n$/s)
        const moved = await site.runExample(2, 'move')
        assert.match(
          moved.stdout,
          new RegExp(`server of redis-n${first} has stopped.*address of redis-n${first} has stopped`, 's'),
        )
        await logs(site, await site.serving(node => node !== 1), /This node takes over from n/)
      })

      it('keeps its configuration if a new configuration file misspells a resource agent', async () => {
        const script = `sed -E 's/(ocf|address) = .*/ocf = heartbeat:IPAddr2/' /etc/corosync/amf.conf >/run/typo; ! corosync-amf load /run/typo`
        assert.match((await site.sh(1, script)).stderr, /IPAddr2 is not on this host.*nothing has changed/s)
      })

      it('is not restarted by a dry run of a configuration change', async () => {
        await site.whole()
        const active = await site.serving()
        const server = await site.serverOf(active)
        const edit = `sed '/component = server/a env = NEW=1' /etc/corosync/amf.conf >/run/new`
        const { stdout } = await site.sh(1, `${edit}; corosync-amf load --dry-run /run/new`)
        assert.match(stdout, new RegExp(`^To be restarted: server of redis-n${active}\\.$`, 'm'))
        assert.equal(await site.serverOf(active), server)
      })

      it('keeps running while a standby node stops and returns', async () => {
        await site.whole()
        const active = await site.serving()
        const [server, standby] = [await site.serverOf(active), site.nodes.find(node => node !== active)!]
        await site.host(standby).daemon!.stop('SIGTERM', WAIT_MS)
        await logs(site, active, /left cleanly.*Completed service synchronization/s)
        site.startMissing(standby)
        await site.whole()
        assert.equal(await site.serverOf(active), server)
      })

      it('fails over from a partitioned node without fencing', async () => {
        await site.whole()
        const active = await site.serving()
        site.host(active).cut(site.testbed.links - 1)
        await site.serving(node => node !== active)
        site.testbed.healAll()
      })

      if (kind === 'three nodes') {
        it('refuses an address that another host uses, but not because of a stale neighbour cache entry', async () => {
          await site.whole()
          const [v4, v6] = [ADDRESS.replace(/\d+$/, '99'), 'fd77::99']
          const edit = `sed 's/= ${ADDRESS}/= ${v4}/; s/${ADDRESS_V6}/${v6}/' /etc/corosync/amf.conf >/run/new`
          const load = 'corosync-amf load --dry-run /run/new'
          await site.sh(CLIENT, `ip address add ${v4}/24 dev eth0; ip address add ${v6}/64 dev eth0 nodad`)
          const { stderr } = await site.sh(1, `${edit}; ! ${load}`)
          assert.match(stderr, /another host.*\.99 .*another host.*::99 .*nothing has changed/s)
          assert.match((await site.sh(1, load.replace('load', 'load --force'))).stdout, /can be loaded/)
          await site.sh(CLIENT, `ip address del ${v4}/24 dev eth0; ip address del ${v6}/64 dev eth0`)
          await site.sh(
            1,
            `for ip in ${v4} ${v6}; do ip neigh replace $ip dev eth0 lladdr 2:0:0:0:0:1 nud reachable; done`,
          )
          assert.match((await site.sh(1, load)).stdout, /can be loaded/)
        })

        it('makes `corosync-amf load` warn that it stops any manually started copy of a new component', async () => {
          const added =
            'service = b {\nnodes = n1\ncomponent = db {\nstart = /bin/true\nstop = /bin/true\nmonitor = /bin/false\n}\n}'
          const edit = `echo '${added}' | cat /etc/corosync/amf.conf - >/run/new`
          const { stdout } = await site.sh(1, `${edit}; corosync-amf load --dry-run /run/new`)
          assert.match(stdout, /if started by hand: db\.\n.*can be loaded\. This was/)
        })

        it('moves off a node whose network link is down, and repeats its address announcements', async () => {
          await site.whole()
          const active = await site.serving()
          site.host(active).cut()
          const next = await site.serving(node => node !== active)
          await logs(site, active, /cannot be active: interface eth0 has no carrier/)
          site.host(active).heal()
          assert.equal((await site.sh(next, 'cat /proc/sys/net/ipv4/conf/eth0/promote_secondaries')).stdout, '1\n')
          const [{ address: mac }] = JSON.parse((await site.sh(next, 'ip -j link show eth0')).stdout)
          await site.sh(
            CLIENT,
            `for ip in ${ADDRESS} ${ADDRESS_V6}; do ip neigh replace $ip dev eth0 lladdr 2:0:0:0:0:1 nud stale; done
            for ip in ${ADDRESS} ${ADDRESS_V6}; do until ip neigh show $ip | grep -q ${mac}; do sleep 0.1; done; done`,
          )
          assert.doesNotMatch((await site.sh(next, 'ip -6 route')).stdout, /expires/)
        })

        it('has its floating addresses removed from a node whose cluster processes are all frozen', async () => {
          await site.whole()
          const active = await site.serving()
          await site.signal(active, { daemon: 'STOP', agent: 'STOP', guard: 'STOP', keeper: 'STOP' })
          await site.serving(node => node !== active)
          assert.equal((await site.sh(active, `ip address show to ${ADDRESS_V6}`)).stdout, '')
          await site.thaw(active)
        })
      }

      it('can have fencing enabled without a restart, after which a failed node is fenced', async () => {
        await site.whole()
        const active = await site.serving()
        site.describe(site.fencing)
        const server = await site.serverOf(active)
        assert.match((await site.runExample(active, 'load')).stdout, /is in force\. Nothing is restarted/)
        await site.whole()
        assert.equal(await site.serverOf(active), server)
        if (kind === 'three nodes') await site.signal(active, { daemon: 'KILL' })
        else {
          await site.breakStop(active, 'fails')
          await site.sh(active, 'corosync-amf swap --timeout 0 redis')
        }
        await site.serving(node => node !== active)
        assert.deepEqual(site.power.fenced, [active])
        if (kind === 'quorum device') await logs(site, active, /IPaddr2 stop': exit code 1; last output: cannot stop/)
      })

      it('never has its address on two hosts at once', () => assert.deepEqual(site.violations, []))
    })
  }

  describe('on two nodes with two_node set', () => {
    let site: RedisSite
    let active: number
    before(async () => {
      site = await RedisSite.create('two_node')
    })
    after(() => site?.down())

    it('keeps running on the active node while the standby stops or is partitioned', async () => {
      const { stdout, stderr } = await site.runExample(1, 'check')
      assert.match(stdout + stderr, /With two_node, .* no node takes over from n1 or n2 unless it has left cleanly/)
      site.start()
      await site.whole()
      active = await site.serving()
      const server = await site.serverOf(active)
      await site.host(3 - active).daemon!.stop('SIGTERM', WAIT_MS)
      site.startMissing(3 - active)
      await site.whole()
      site.host(3 - active).cut()
      for (const node of site.nodes) await logs(site, node, /is not confirmed to be down/)
      assert.match((await site.sh(3 - active, 'corosync-amf explain redis')).stdout, /confirm-down n/)
      site.host(3 - active).heal()
      await site.whole()
      assert.equal(await site.serverOf(active), server)
    })

    it('fails over from a dead node once fencing succeeds', async () => {
      site.describe(`${site.fencing}fence_delay = 100\n`)
      await site.runExample(active, 'load')
      site.power.isBroken = true
      await site.power.off(active)
      // The first turns are too short for the fence agent, and only the first failure is logged.
      await until('an attempt that ends by itself', WAIT_MS, async () => {
        const { stdout } = await site.sh(3 - active, 'corosync-amf explain redis')
        return /Fencing has failed .*fence_ipmilan': exit code 1; last output: /.exec(stdout) ?? undefined
      })
      assert.deepEqual(site.holders, [])
      site.power.isBroken = false
      await site.serving(node => node !== active)
      assert.deepEqual(site.violations, [])
    })
  })
})
