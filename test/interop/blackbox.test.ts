// Flight data in both directions: Debian's corosync-blackbox reads what our daemon records, while it runs and after a
// crash, and ours reads what the C daemon records. Both use libqb's file format.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { withoutLeftovers } from '../support/captures/flight-samples.js'
import { daemonRings, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const OURS = fileURLToPath(new URL('../../../bin/corosync-blackbox', import.meta.url))
const EXPLAIN = fileURLToPath(new URL('../../../bin/corosync-explain', import.meta.url))
const WRITTEN_MS = 5000
const EXPLAINED_MS = 10_000

for (const kinds of daemonRings(['ours', 'ours'])) {
  describe(`the flight recorder data of ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    const theirTool = () => cluster.host(1).run('corosync-blackbox', [])
    /** The explanation appears both as readable text and as machine-readable chunks. */
    const EXPLAINED =
      /notice {2}.{19} totem\(0\):15: Membership explained: node 2 stopped without leaving.*\ntrace {3}.{19} corosync-membership\/1\(1\):15: \{"schema"/

    before(async () => {
      cluster = await ServiceCluster.form(kinds)
    })
    after(() => cluster?.down())

    it("is printed by Debian's corosync-blackbox, including the state dump that the tool requests", async () => {
      await until('the state in the record', WRITTEN_MS, async () => {
        const { code, stdout } = await theirTool()
        assert.equal(code, 0)
        assert.match(stdout, /^Dumping the contents of \/var\/lib\/corosync\/fdata\nRingbuffer: \n/)
        assert.match(stdout, /\nnotice {2}.{19} daemon\(0\):8: Corosync Cluster Engine 3\.1\.7 starting up /)
        assert.match(stdout, /\ndebug {3}.{19} totem\(0\):15: entering OPERATIONAL state/)
        return /State of the engine\. ring=.* state=operational members=1 2 /.test(stdout) ? true : undefined
      })
    })

    for (const signal of ['SIGSEGV', 'SIGKILL'] as const) {
      it(`still explains a membership change after the daemon has died of ${signal}`, async () => {
        await cluster.stop(2, 'SIGKILL')
        await cluster.settled([1])
        await until('the explanation', EXPLAINED_MS, async () =>
          EXPLAINED.test((await cluster.host(1).run('qb-blackbox', ['/var/lib/corosync/fdata'])).stdout)
            ? true
            : undefined,
        )
        await cluster.stop(1, signal)
        assert.match((await theirTool()).stdout, EXPLAINED)
        const ours = await cluster.host(1).run(process.execPath, [OURS, '--json'])
        const { membership } = JSON.parse(ours.stdout)
        assert.match(membership.at(-1).summary, /^node 2 stopped without leaving/)
        assert.deepEqual(membership.at(-1).after.members, [1])
        const why = await cluster.host(1).run(process.execPath, [EXPLAIN, 'membership', '-n', '1'])
        assert.equal(why.code, 0)
        assert.match(why.stdout, /^\S+ \S+ {2}Node 2 stopped without leaving.*\n {2}members 1, before 1 2\n/)
        assert.match(
          why.stderr,
          /^corosync-explain: the daemon is not responding; these are the last records that it wrote, until /,
        )
        for (const node of cluster.nodes) cluster.start(node)
        await cluster.settled()
      })
    }
  })
}

for (const kinds of daemonRings(['c'], ['ours'])) {
  describe(`our corosync-blackbox with ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    before(async () => {
      cluster = await ServiceCluster.form(kinds)
    })
    after(() => cluster?.down())

    it('triggers a flight data dump, and prints the same text as qb-blackbox', async () => {
      const ours = await cluster.host(1).run(process.execPath, [OURS])
      const theirs = await cluster.host(1).run('qb-blackbox', ['/var/lib/corosync/fdata'])
      assert.equal(ours.code, 0)
      assert.equal(ours.stderr, '')
      assert.equal(ours.stdout, withoutLeftovers(theirs.stdout))
      const asked = kinds[0] === 'c' ? /cmap_lib_init_fn/ : /State of the process\. uptime_s=/
      assert.match(ours.stdout.split('\n').slice(-4).join('\n'), asked)
    })
  })
}
