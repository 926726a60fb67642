// The two-node file of the manuals of corosync 1.x, with Debian's Pacemaker: it works among our nodes as it is, and
// after the translation for corosync 3. In between, all nodes stop.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Pacemaker } from '../support/testbed/pacemaker.js'
import { ServiceCluster } from '../support/testbed/service-cluster.js'
import { type Host, interopSkip, until } from '../support/testbed/testbed.js'

const COROSYNC = fileURLToPath(new URL('../../../bin/corosync', import.meta.url))
const KEYGEN = `${COROSYNC}-keygen`
const START_MS = 30_000
const TRANSLATE_MS = 20_000

/** `security` holds lines of the totem section. */
function oldFile(host: Host, members: readonly Host[], security: string): string {
  const list = members.map(member => `\t\tmember {\n\t\t\tmemberaddr: ${member.address()}\n\t\t}\n`).join('')
  return `compatibility: whitetank
totem {
	version: 2
	${security}
	threads: 0
	rrp_mode: passive
	transport: udpu
	interface {
		ringnumber: 0
		bindnetaddr: ${host.address()}
		mcastport: 5405
${list}	}
}
logging {
	to_logfile: yes
	logfile: ${host.logFile}
	to_stderr: no
	to_syslog: no
}
service {
	name: pacemaker
	ver: 1
}
`
}

for (const secauth of ['off', 'on by default']) {
  describe(`a cluster with the two-node configuration of corosync 1.x, secauth ${secauth},`, {
    skip: interopSkip(),
  }, () => {
    let cluster: ServiceCluster
    let pacemaker: Pacemaker

    before(async () => {
      cluster = await ServiceCluster.create(['ours', 'ours'])
      pacemaker = new Pacemaker(cluster)
      const key = join(cluster.testbed.directory, 'authkey')
      const security = secauth === 'off' ? 'secauth: off' : `keyfile: ${key}`
      if (secauth !== 'off') assert.equal((await cluster.host(1).run(KEYGEN, ['-k', key])).code, 0)
      for (const host of cluster.testbed.hosts) {
        // Pacemaker calls nodes without a name in the configuration by their host names.
        await host.run('hostname', [`n${host.index}`])
        writeFileSync(host.configFile, oldFile(host, cluster.testbed.hosts, security))
      }
    })
    after(() => cluster?.down())

    const startPacemaker = async () => {
      for (const node of cluster.nodes) await pacemaker.start(node)
      await pacemaker.online(cluster.nodes)
    }

    it('runs and moves a Pacemaker resource over the 1.4 wire protocol', async () => {
      for (const node of cluster.nodes) cluster.start(node)
      await until('a ring of two', START_MS, () =>
        cluster.nodes.every(node => /Sync members\[2\]/.test(cluster.log(node))) ? true : undefined,
      )
      for (const node of cluster.nodes) assert.match(cluster.log(node), /Using the wire protocol of corosync 1\.4/)
      await startPacemaker()
      const where = await pacemaker.runsOn(cluster.nodes)
      await pacemaker.standby(where, true)
      const next = await pacemaker.runsOn(cluster.nodes.filter(node => node !== where))
      assert.notEqual(next, where)
      await pacemaker.standby(where, false)
    })

    it('runs a Pacemaker resource after a full restart on the configuration from `corosync --translate`', async () => {
      for (const node of cluster.nodes) await pacemaker.stop(node)
      for (const node of cluster.nodes) assert.equal(await cluster.stop(node), 0)
      const first = cluster.host(1)
      const { code, stdout, stderr } = await first.run(COROSYNC, ['--translate', '-c', first.configFile], TRANSLATE_MS)
      assert.equal(code, 0, stderr)
      assert.match(stderr, /Node 10\.77\.0\.2: add "name: " and its host name/)
      const complete = stdout.replace(/\t\tnodeid: 2\n/, '\t\tname: n2\n$&')
      for (const host of cluster.testbed.hosts) {
        writeFileSync(host.configFile, complete.replace(first.logFile, host.logFile))
      }
      for (const node of cluster.nodes) cluster.start(node)
      await cluster.settled()
      await startPacemaker()
      const where = await pacemaker.runsOn(cluster.nodes)
      await cluster.killHost(where)
      assert.notEqual(await pacemaker.runsOn(cluster.living, cluster.living[0]!), where)
    })
  })
}
