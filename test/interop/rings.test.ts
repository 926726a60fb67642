// Two of our daemons on rings of the older generations, from their files to their tools: messages, a cable that is
// taken out and put back, the verdict and its end as corosync-cfgtool shows them.

import assert from 'node:assert/strict'
import { copyFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { converged, createCluster, type Peer } from '../support/testbed/peers.js'
import { type Host, interopSkip, type Testbed, until } from '../support/testbed/testbed.js'

const CFGTOOL = fileURLToPath(new URL('../../../bin/corosync-cfgtool', import.meta.url))
const KEY = fileURLToPath(new URL('../../../test/data/captures/legacy-testkey.authkey', import.meta.url))
const VERDICT_MS = 30_000

interface Rings {
  readonly wire: '1.4' | '2.4'
  readonly transport: 'udp' | 'udpu'
  readonly mode: 'passive' | 'active'
  readonly security: string
}

/** A configuration in the style of the 1.x manuals, without a nodelist. */
function configuration(testbed: Testbed, host: Host, { wire, transport, mode, security }: Rings): string {
  const rings = [0, 1].map(ring => {
    const members = testbed.hosts.map(other => `member {\n memberaddr: ${other.address(ring)}\n }\n`)
    const group = transport === 'udp' ? `mcastaddr: 239.192.77.${ring + 1}\n` : members.join('')
    return `interface {\n ringnumber: ${ring}\n bindnetaddr: 10.77.${ring}.0\n mcastport: 5405\n ${group}}\n`
  })
  return (
    `totem {\n version: 2\n wire: ${wire}\n token: 500\n nodeid: ${host.index}\n transport: ${transport}\n` +
    ` keyfile: ${join(testbed.directory, 'authkey')}\n ${security}\n rrp_mode: ${mode}\n rrp_problem_count_threshold: 3\n` +
    `${rings.join('')}}\nsystem {\n sched_rr: no\n}\n` +
    `logging {\n to_stderr: no\n to_syslog: no\n to_logfile: yes\n logfile: ${host.logFile}\n}\n`
  )
}

for (const rings of [
  { wire: '1.4', transport: 'udp', mode: 'passive', security: 'secauth: off' },
  { wire: '1.4', transport: 'udpu', mode: 'active', security: 'secauth: on' },
  { wire: '2.4', transport: 'udpu', mode: 'passive', security: 'secauth: on' },
] as const) {
  const name = `two ${rings.mode} redundant rings (corosync ${rings.wire} protocol, ${rings.transport}, ${rings.security})`
  describe(name, { skip: interopSkip(), timeout: 180_000 }, () => {
    let testbed: Testbed
    let peers: Peer[]

    const status = async (host: Host) => {
      const { code, stdout } = await host.run(process.execPath, [CFGTOOL, '-s'])
      return { code, faulty: stdout.includes('FAULTY'), stdout }
    }
    const everybody = (what: string, faulty: boolean) =>
      until(what, VERDICT_MS, async () => {
        const seen = await Promise.all(testbed.hosts.map(status))
        return seen.every(each => each.faulty === faulty) ? seen : undefined
      })
    const talk = async () => {
      const group = 'rings'
      const reports = await Promise.all(peers.map(peer => peer.flood({ group, bytes: 3000, count: 300, members: 2 })))
      for (const { delivered, errors } of reports) assert.deepEqual([delivered >= 300, errors], [true, 0])
    }

    before(async () => {
      ;({ testbed, peers } = await createCluster(['daemon', 'daemon'], { links: 2, record: false }))
      copyFileSync(KEY, join(testbed.directory, 'authkey'))
      for (const host of testbed.hosts) {
        writeFileSync(host.configFile, configuration(testbed, host, rings))
        host.network('ip', ['route', 'add', '239.192.77.2/32', 'dev', 'eth1'])
      }
      for (const peer of peers) peer.start()
      await converged(peers, [1, 2])
    })
    after(() => testbed?.down())

    it('deliver messages', talk)

    it('continue when one ring is cut, and report it as FAULTY', async () => {
      testbed.host(2).cut(1)
      await talk()
      const seen = await everybody('the verdict of both nodes', true)
      assert.deepEqual(
        seen.map(({ code }) => code),
        rings.wire === '1.4' ? [0, 0] : [1, 1],
      )
      assert.match(seen[0]!.stdout, /RING ID 1\n\tid\t= 10\.77\.1\.1\n\tstatus\t= Marking .*ringid 1 .* FAULTY\n/)
      await talk()
      await converged(peers, [1, 2])
    })

    it('are both used again after the cut ring is repaired', async () => {
      testbed.host(2).heal(1)
      await everybody('the recovery', false)
      await talk()
      assert.match(testbed.host(1).log(), /Automatically recovered ring 1/)
    })

    it('are re-enabled on all nodes by corosync-cfgtool -r on one node', async () => {
      testbed.host(1).cut(1)
      await talk()
      await everybody('the verdict', true)
      testbed.host(1).heal(1)
      const { code, stdout } = await testbed.host(1).run(process.execPath, [CFGTOOL, '-r'])
      assert.deepEqual([code, stdout], [0, 'Re-enabling all failed rings.\n'])
      await everybody('rings without faults', false)
    })
  })
}
