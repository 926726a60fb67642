// Clients that die at any moment, lack permission, or misbehave: they harm neither the daemon nor other clients, and
// leak nothing. bench/crowd.ts has the long run.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Client, compileClient } from '../support/testbed/clients.js'
import { atRest, holdings, letGo, runCrowd } from '../support/testbed/crowd.js'
import { ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

/** The uid of the user `nobody`, which no uidgid file lists. */
const NOBODY = 65534
const NOBODY_WRAPPER = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']
/**
 * The extra memory that V8 may keep after a later crowd, compared with the first. Leaking 50 connections would take
 * more.
 */
const RESERVE_MB = 64
const CROWD = { steady: 150, victims: 50, kills: 60, ms: 8000, rate: 5, bytes: 200 }

for (const kinds of ringsOfOurs(['ours', 'c'])) {
  describe(`in a cluster of ${ringTitle(kinds)},`, { skip: interopSkip() }, () => {
    it('killing many of 200 clients leaks nothing, and the surviving clients see the same message order', async t => {
      const cluster = await ServiceCluster.form(kinds)
      t.after(() => cluster.down())
      // Warm up first, because compiled code and grown buffers stay allocated.
      await runCrowd(cluster, { ...CROWD, kills: 10, ms: 1000 })
      const before = await atRest(cluster, 1)
      const report = await runCrowd(cluster, CROWD)
      // The C daemon leaks the files of clients that die while they connect.
      const after = kinds[0] === 'ours' ? await letGo(cluster, 1, before) : holdings(cluster, 1)
      t.diagnostic(
        `${report.delivered} messages in ${report.seconds.toFixed(1)} s, ${CROWD.kills} killed; resident ` +
          `${before.residentMb.toFixed(0)} MB before, ${after.residentMb.toFixed(0)} MB after`,
      )
      if (kinds[0] !== 'ours') return
      assert.equal(after.files, 0)
      assert.equal(after.mappings, 0)
      assert.ok(after.residentMb < before.residentMb + RESERVE_MB, `${after.residentMb} MB`)
    })

    it('a client of a non-root user is refused until a cmap key grants access', async t => {
      const cluster = await ServiceCluster.form(kinds.slice(0, 1))
      t.after(() => cluster.down())
      const connect = async () => {
        const client = new Client(cluster.host(1), 'cpg', NOBODY_WRAPPER)
        const line = await client.line('init 0')
        const joined = line.startsWith('INIT rc=1 ') ? await client.line('join g') : ''
        await client.end()
        return [line.replace(/ pid=\d+/, ''), joined]
      }
      assert.deepEqual(await connect(), ['INIT rc=11', ''])
      await cluster.logs(1, new RegExp(`Denied connection attempt from ${NOBODY}:${NOBODY}`))
      await cluster.host(1).run('corosync-cmapctl', ['-s', `uidgid.gid.${NOBODY}`, 'u8', '1'])
      assert.deepEqual(await connect(), ['INIT rc=1', 'JOIN g rc=1'])
      await cluster.host(1).run('corosync-cmapctl', ['-d', `uidgid.gid.${NOBODY}`])
      assert.deepEqual(await connect(), ['INIT rc=11', ''])
    })

    it('a client of a non-root user is admitted if the configuration file lists the user', async t => {
      const cluster = await ServiceCluster.form(kinds.slice(0, 1), { more: `uidgid {\n  uid: ${NOBODY}\n}` })
      t.after(() => cluster.down())
      const client = new Client(cluster.host(1), 'cpg', NOBODY_WRAPPER)
      assert.match(await client.line('init 0'), /^INIT rc=1 /)
      assert.equal(await client.line('join g'), 'JOIN g rc=1')
      await client.waitFor('to be a member', lines => lines.some(line => line.startsWith('CONFCHG')))
    })

    // The C daemon crashes on a truncated file, and on lesser damage.
    if (kinds[0] === 'ours')
      it('a client that corrupts its shared memory is disconnected and logged once', async t => {
        const cluster = await ServiceCluster.form(kinds)
        t.after(() => cluster.down())
        const vandal = compileClient('vandal', ['qb', 'pthread'])
        const [good, far] = [cluster.client(1, 'cpg'), cluster.client(2, 'cpg')]
        for (const client of [good, far]) {
          await client.connect()
          await client.ask('join g')
        }
        await good.waitFor('both to be members', lines => lines.some(line => /members=\[1:\d+:0,2:/.test(line)))
        good.look()
        const before = holdings(cluster, 1)
        const logged = cluster.log(1).length
        for (const way of ['header', 'data', 'truncate', 'requests', 'socket']) {
          // Bytes on the socket are only wake-ups, so their content does not matter.
          const told = way === 'socket' ? 0 : 1
          const since = cluster.log(1).length
          const process = cluster.host(1).spawn(vandal, [way, '1500'])
          await process.exited
          assert.match(process.stdout, /^READY/, `${way}: ${process.stderr}${process.result}`)
          const pid = /READY (\d+)/.exec(process.stdout)![1]
          const lines = () =>
            cluster
              .log(1)
              .slice(since)
              .split('\n')
              .filter(line => line.includes(`Connection of process ${pid} `))
          await until(`a line about the vandal (${way})`, 5000, () => (lines().length >= told ? true : undefined))
          t.diagnostic(`${way}: ${lines()[0]?.replace(/^.*Connection/, 'Connection') ?? 'nothing said'}`)
          assert.equal(await good.line(`mcast after-${way}`), `MCAST after-${way} rc=1`)
          await far.waitFor('a message', all => all.some(line => line.endsWith(`data=after-${way}`)))
          assert.equal(lines().length, told, lines().join('\n'))
        }
        await letGo(cluster, 1, before)
        const since = cluster.log(1).slice(logged)
        assert.doesNotMatch(since, /Token has not been received|A processor failed|A new membership/)
      })
  })
}
