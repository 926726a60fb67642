// Our programs that load and check groups, and those for people who come from 1.x, on daemons of either kind: several
// at once, on two nodes.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { daemonRings, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

const BIN = fileURLToPath(new URL('../../../bin/', import.meta.url))
const MESSAGES = 50
const START_MS = 20_000

for (const kinds of daemonRings(['ours', 'ours'], ['c', 'c'])) {
  describe(`among our command-line tools, run against ${ringTitle(kinds)},`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster

    const start = (node: number, name: string, ...args: string[]): HostProcess =>
      cluster.host(node).spawn(process.execPath, [`${BIN}${name}`, ...args])
    async function run(name: string, ...args: string[]): Promise<string> {
      const program = start(1, name, ...args)
      program.child.stdin!.end()
      assert.equal(await program.exited, 0, program.stderr)
      return program.stdout
    }

    before(async () => {
      cluster = await ServiceCluster.form(kinds, { transport: 'knet' }, { links: 2 })
    })
    after(() => cluster?.down())

    it("cpgverify verifies another node's messages while it sends its own", async () => {
      const file = join(cluster.host(2).directory, 'run', 'verified')
      const other = cluster.host(2).spawn('sh', ['-c', `exec ${process.execPath} ${BIN}cpgverify >/run/verified`])
      const seen = () => (existsSync(file) ? readFileSync(file, 'latin1') : '')
      await until('the other to send', START_MS, () => (seen().includes('HASH') ? true : undefined))
      const own = await run('cpgverify', '-i', String(MESSAGES))
      assert.ok(own.split('HASH').length - 1 > MESSAGES, `only its own messages:\n${own}`)
      // Each sender numbers its own messages, so the last number must appear twice.
      const last = new RegExp(`message +${MESSAGES - 1}'`, 'g')
      await until('what both have sent', START_MS, () => (seen().match(last)?.length === 2 ? true : undefined))
      assert.equal(other.running, true, other.stderr)
      await other.stop()
      assert.doesNotMatch(own + seen(), /incorrect/)
    })

    it('cpgbench and evsbench print a result for every benchmark round', async () => {
      const rounds = (text: string) => text.match(/^ *\d+ (?:messages received|Writes) /gm)?.length
      assert.equal(rounds(await run('cpgbench', '-t', '0.1')), 7)
      assert.equal(rounds(await run('evsbench', '-t', '0.01')), 50)
    })

    it('corosync-objctl writes keys that corosync-cmapctl shows', async () => {
      const watching = start(1, 'corosync-objctl', '-t', 'old')
      await until('it to watch', START_MS, () => (watching.stdout.includes('finish') ? true : undefined))
      await run('corosync-objctl', '-n', 'old.style.key=value')
      assert.equal(await run('corosync-objctl', 'old'), 'old.style.key=value\n')
      const { stdout } = await cluster.host(1).run('corosync-cmapctl', ['old.'])
      assert.equal(stdout, 'old.style.key (str) = value\n')
      await run('corosync-objctl', '-w', 'totem.token=2000')
      assert.match(await run('corosync-cmapctl', '-g', 'totem.token'), /^totem\.token \(u32\) = 2000$/m)
      await run('corosync-objctl', '-d', 'old')
      assert.equal(await run('corosync-objctl', 'old'), '')
      watching.child.stdin!.write('q\n')
      assert.equal(await watching.exited, 0)
      const changes = ['key_changed> old.style.key=value', 'key_changed> old.style.key=']
      assert.equal(watching.stdout, `${['Type "q" to finish', ...changes].join('\n')}\n`)
    })

    it('corosync-cfgtool -r reports links that are still down', async () => {
      await cluster.links(1, 'n3', 'n3')
      assert.equal(await run('corosync-cfgtool', '-r'), 'Re-enabling all failed rings.\n')
      cluster.host(2).cut(1)
      await cluster.links(1, 'n3', 'n1')
      const failed = start(1, 'corosync-cfgtool', '-r')
      assert.equal(await failed.exited, 1)
      assert.match(failed.stderr, /^Link 1 to node 2 is still down; .*\n$/)
    })
  })
}
