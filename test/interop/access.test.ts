// Access control through uidgid.d, reloaded while the daemon runs. Tests unprivileged clients of C daemons and ours.
// Access through the configuration map and corosync.conf is in hardening.test.ts.

import assert from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Client } from '../support/testbed/clients.js'
import { ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** The uid of the user `nobody`, which no uidgid file lists. */
const NOBODY = 65534
const REFUSED = 'INIT rc=11'
const ADMITTED = 'INIT rc=1'

for (const kinds of ringsOfOurs(['ours'])) {
  describe(`access control by files in uidgid.d, on ${ringTitle(kinds)},`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster
    let file: string

    async function connects(ids: { readonly uid: number; readonly gid: number }): Promise<string> {
      const wrapper = ['setpriv', `--reuid=${ids.uid}`, `--regid=${ids.gid}`, '--clear-groups']
      const client = new Client(cluster.host(1), 'cpg', wrapper)
      try {
        return (await client.line('init 0')).replace(/ pid=\d+/, '')
      } finally {
        await client.end()
      }
    }

    async function reload(): Promise<void> {
      const { code, stdout, stderr } = await cluster.host(1).run('corosync-cfgtool', ['-R'])
      assert.equal(code, 0, stdout + stderr)
    }

    const everybody = { uid: NOBODY, gid: NOBODY }
    before(async () => {
      cluster = await ServiceCluster.form(kinds)
      const folder = join(dirname(cluster.host(1).configFile), 'uidgid.d')
      mkdirSync(folder)
      file = join(folder, 'nobody')
    })
    after(() => cluster?.down())

    it('refuses a user that no file lists', async () => {
      assert.equal(await connects(everybody), REFUSED)
    })

    it('admits a listed user after a reload', async () => {
      writeFileSync(file, `uidgid {\n  uid: ${NOBODY}\n}\n`)
      assert.equal(await connects(everybody), REFUSED)
      await reload()
      assert.equal(await connects(everybody), ADMITTED)
      assert.equal(await connects({ uid: NOBODY, gid: NOBODY - 1 }), ADMITTED)
      assert.equal(await connects({ uid: NOBODY - 1, gid: NOBODY }), REFUSED)
    })

    it('admits the users of a listed group, and refuses a user that is no longer listed', async () => {
      writeFileSync(file, `uidgid {\n  gid: ${NOBODY}\n}\n`)
      await reload()
      assert.equal(await connects({ uid: NOBODY - 1, gid: NOBODY }), ADMITTED)
      assert.equal(await connects({ uid: NOBODY, gid: NOBODY - 1 }), REFUSED)
    })

    it('keeps existing connections after a file is removed, and refuses new ones', async () => {
      const wrapper = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']
      const early = new Client(cluster.host(1), 'cpg', wrapper)
      assert.match(await early.line('init 0'), /^INIT rc=1 /)
      rmSync(file)
      await reload()
      assert.equal(await early.line('join g'), 'JOIN g rc=1')
      assert.equal(await connects(everybody), REFUSED)
      await early.end()
    })
  })
}
