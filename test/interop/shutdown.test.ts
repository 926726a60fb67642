// Administrative shutdown of nodes (negotiated, immediate, or from another node) on rings of C daemons and ours.
// Clients are C programs on the stock library. tools.test.ts checks the tools' output.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { Client } from '../support/testbed/clients.js'
import { ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

/** Node 1 is the one whose shutdown is voted on. */
const RINGS = ringsOfOurs(['ours', 'ours', 'ours'], ['ours', 'c', 'c'])
const SETTLE_MS = 20_000
/** cfg.shutdown_timeout: long enough to see that nothing comes before it. */
const VOTE_MS = 1500
const TIMED_OUT = ['SHUTDOWN 0 rc=10']

async function tracker(cluster: ServiceCluster, answer: '0' | '1' | 'none'): Promise<Client> {
  const client = cluster.client(1, 'cfg')
  await client.connect()
  assert.equal(await client.line('track'), 'TRACK rc=1')
  await client.ask(`answer ${answer}`)
  client.look()
  return client
}

for (const kinds of RINGS) {
  describe(`an administrator's request to shut down a node, on ${ringTitle(kinds)},`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let requester: Client
    before(async () => {
      cluster = await ServiceCluster.form(kinds)
      requester = cluster.client(1, 'cfg')
      await requester.connect()
      await cluster.host(1).run('corosync-cmapctl', ['-s', 'cfg.shutdown_timeout', 'u32', String(VOTE_MS)])
    })
    after(() => cluster?.down())

    it('is cancelled if one client vetoes it', async () => {
      const voters = [await tracker(cluster, '1'), await tracker(cluster, '0')]
      assert.equal(await requester.line('shutdown 0'), 'SHUTDOWN 0 rc=10')
      for (const voter of voters) await voter.waitFor('a vote', lines => lines.some(line => line.startsWith('REPLY')))
      assert.deepEqual(
        voters.map(voter => voter.look()[0]),
        ['SHUTDOWN_ASKED flags=0', 'SHUTDOWN_ASKED flags=0'],
      )
      for (const voter of voters) await voter.end()
    })

    it('is cancelled if a client does not reply within the timeout set in cmap', async () => {
      const silent = await tracker(cluster, 'none')
      const began = performance.now()
      assert.deepEqual(await requester.ask('shutdown 0'), TIMED_OUT)
      const took = performance.now() - began
      assert.ok(took > VOTE_MS - 50 && took < VOTE_MS + 2000, `${took} ms`)
      await silent.end()
    })

    it('is refused while another shutdown request is pending', async () => {
      const silent = await tracker(cluster, 'none')
      const second = cluster.client(1, 'cfg')
      await second.connect()
      const answer = requester.ask('shutdown 0')
      await silent.waitFor('the question', lines => lines.includes('SHUTDOWN_ASKED flags=0'))
      assert.equal(await second.line('shutdown 0'), 'SHUTDOWN 0 rc=14')
      assert.deepEqual(await answer, TIMED_OUT)
      await second.end()
      await silent.end()
    })

    it('fails if it asks to kill a node that is not a member', async () => {
      assert.equal(await requester.line('kill 77 because'), 'KILL 77 rc=12')
    })

    it("with the 'regardless' flag makes the node leave cleanly despite a veto", async () => {
      const voter = await tracker(cluster, '0')
      // The connection may close before the reply arrives, as with the C daemon.
      const [answer] = await requester.ask('shutdown 1')
      assert.match(answer ?? '', /^SHUTDOWN 1 rc=[129]$/)
      assert.equal(await cluster.daemon(1).exited, 0)
      assert.ok(voter.look().includes('SHUTDOWN_ASKED flags=1'))
      await cluster.settled([2, 3])
      assert.match(cluster.log(2), /\[CFG *\] Node 1 was shut down by sysadmin/)
      // The node announced its departure, so no timeout was needed.
      assert.match(cluster.log(2), /A new membership \(\S+\) was formed\. Members left: 1/)
      assert.doesNotMatch(cluster.log(2), /Failed to receive the leave message\. failed: 1/)
      assert.equal(existsSync(join(cluster.host(1).directory, 'run', 'corosync.pid')), false)
      await voter.end()
      await requester.end()
    })

    it('makes the daemon exit at once, without a clean leave, if it is a kill request from another node', async () => {
      cluster.start(1)
      await cluster.settled()
      const killer = cluster.client(2, 'cfg')
      await killer.connect()
      assert.equal(await killer.line('kill 1 because'), 'KILL 1 rc=1')
      assert.equal(await cluster.daemon(1).exited, 255)
      await until('the reason', SETTLE_MS, () =>
        /\[CFG *\] Killed by node 2 : because/.test(cluster.log(1)) ? true : undefined,
      )
      assert.match(cluster.log(1), /error +\[MAIN *\] Corosync Cluster Engine exiting with status -1 at /)
      await cluster.settled([2, 3])
      assert.match(cluster.log(2), /Failed to receive the leave message\. failed: 1/)
      // As with the C daemon, an immediate exit leaves the pid file behind.
      assert.equal(existsSync(join(cluster.host(1).directory, 'run', 'corosync.pid')), true)
      await killer.end()
    })

    it('leaves a killed daemon able to restart despite leftover files, and then to stop cleanly', async () => {
      cluster.start(1)
      await cluster.settled()
      assert.equal(await cluster.stop(1), 0)
      await cluster.settled([2, 3])
    })

    it('succeeds if the only client that has not replied dies', async () => {
      cluster.start(1)
      await cluster.settled()
      // At the timeout, a missing reply would cancel the request.
      await cluster.host(1).run('corosync-cmapctl', ['-s', 'cfg.shutdown_timeout', 'u32', String(SETTLE_MS)])
      const [administrator, going] = [cluster.client(1, 'cfg'), await tracker(cluster, 'none')]
      await administrator.connect()
      const answer = administrator.ask('shutdown 0')
      await going.waitFor('the question', lines => lines.includes('SHUTDOWN_ASKED flags=0'))
      await going.kill()
      assert.match((await answer)[0] ?? '', /^SHUTDOWN 0 rc=[129]$/)
      assert.equal(await cluster.daemon(1).exited, 0)
      await cluster.settled([2, 3])
      await administrator.end()
    })
  })
}
