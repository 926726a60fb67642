// Rings of two of our nodes and a real openais as node 3. The cases of a ring build on each other.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { CLibraries, printed, startServerOn } from '../support/saforum/c-programs.js'
import { createLegacyRing, legacySkip } from '../support/testbed/legacy-peers.js'
import { compileForOpenais, openaisSkip, startOpenais } from '../support/testbed/openais-peers.js'
import { converged, type Peer } from '../support/testbed/peers.js'
import { type HostProcess, type Testbed, until } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'

const SOURCE = 'test/support/saforum/c/beside-openais.c'
const LIBRARIES = ['-lSaCkpt', '-lSaEvt', '-lSaLck', '-lcpg']
const NODE_CLIENT = fileURLToPath(new URL('../support/saforum/checkpoint-process.js', import.meta.url))
const REFUSED = 'ckpt=6 evt=6 lck=6 granted=0'
const GRANTED = 'ckpt=1 evt=1 lck=1 granted=1'
const LISTED = '3:ckpt,evt,lck,msg'

const directory = mkdtempSync(join(tmpdir(), 'openais-'))
after(() => rmSync(directory, { recursive: true }))
let ourClient = ''

for (const version of ['0.80', '1.1'] as const) {
  for (const secauth of ['off', 'on']) {
    describe(`a ring of our nodes and an openais ${version} node, with secauth ${secauth},`, {
      skip: openaisSkip(version) || legacySkip('1.4'),
    }, () => {
      const theirClient = join(directory, version)
      let testbed: Testbed
      let peers: Peer[]
      let server: HostProcess
      let members: HostProcess[]

      const client = (node: number, ...args: string[]): HostProcess =>
        testbed.host(node).spawn(node === 3 ? theirClient : ourClient, args)

      async function results(node: number): Promise<string> {
        const running = client(node, 'sa')
        const [line] = await printed(running, /ckpt.*granted=\d/)
        if (node !== 3) await running.stop()
        return line
      }

      async function lists(node: number, text: string): Promise<void> {
        const host = testbed.host(node)
        const matches = async (): Promise<true | undefined> =>
          [...(await host.cmap('runtime.openais.')).values()].join(' ') === `${text} 0` || undefined
        await until(`node ${node} to list ${text}`, 30_000, matches, () => host.log().slice(-2000), 200)
      }

      async function nodeClientResult(): Promise<string> {
        const running = testbed.host(1).spawn(process.execPath, [NODE_CLIENT])
        running.child.stdin!.write('write text\n')
        const [line] = await printed(running, /.+(?=\n)/)
        await running.stop()
        return line
      }

      before(async () => {
        ourClient ||= await (await new CLibraries(directory, ['-O0']).install()).compile(SOURCE, ...LIBRARIES)
        compileForOpenais(version, SOURCE, theirClient, LIBRARIES)
        const ring = { transport: 'udp', totem: `  secauth: ${secauth}\n` } as const
        ;({ testbed, peers } = await createLegacyRing('1.4', ['ours', 'ours', 'legacy'], ring))
        for (const peer of peers.slice(0, 2)) peer.start()
        startOpenais(testbed.host(3), version)
      })
      after(() => testbed?.down())

      it('forms and completes service synchronisation', async () => {
        await converged(peers.slice(0, 2), [1, 2, 3])
        for (const node of [1, 2]) await lists(node, LISTED)
      })

      it('delivers the CPG messages of all nodes in the same order everywhere', async () => {
        members = [1, 2, 3].map(node => client(node, 'cpg', '20'))
        const orders = await Promise.all(members.map(each => printed(each, /received 60 order \d+\n/)))
        assert.equal(new Set(orders.flat()).size, 1)
        assert.doesNotMatch(peers[0]!.log(), /with secauth/)
      })

      it('reports a crashed node to the CPG clients of openais', async () => {
        await peers[1]!.kill()
        await printed(members[2]!, /received 60.*members 2/s)
      })

      it('refuses lock requests on our nodes while a client of openais holds the lock', async () => {
        assert.equal(await nodeClientResult(), 'error 6')
        assert.equal(await results(3), GRANTED)
        server = await startServerOn(testbed.host(1))
        assert.equal(await results(1), REFUSED)
        assert.equal(await nodeClientResult(), 'error 6')
        assert.match(server.stdout + server.stderr, /lck returns TRY_AGAIN: it shares no state with openais on node 3/)
      })

      it('keeps refusing lock requests on our node after the openais node is partitioned and our node restarts', async () => {
        testbed.host(3).cut()
        await server.stop('SIGKILL')
        await peers[0]!.kill()
        peers[0]!.start()
        await lists(1, LISTED)
        server = await startServerOn(testbed.host(1))
        assert.equal(await results(1), REFUSED)
      })

      it('grants locks on our node after an administrator tells it to forget the absent openais node', async () => {
        await testbed.host(1).run('sh', ['-ec', exampleOf('docs/how-to/migrate.md', 'forget')])
        await lists(1, 'none')
        assert.equal(await results(1), GRANTED)
      })

      it('refuses lock requests on our node again when a forgotten openais node rejoins', async () => {
        await peers[2]!.kill()
        testbed.host(3).heal()
        startOpenais(testbed.host(3), version)
        await lists(1, LISTED)
        assert.equal(await results(1), REFUSED)
      })

      it('grants locks on our node once the openais node rejoins as plain corosync 1.4, without openais', async () => {
        await peers[2]!.kill()
        peers[2]!.start()
        await lists(1, 'none')
        assert.equal(await results(1), GRANTED)
      })
    })
  }
}
