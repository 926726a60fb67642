import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ComponentCleanups } from '../../../../../src/library/availability/agent/component-cleanups.js'
import { hostClock } from '../../../../../src/library/availability/agent/host-clock.js'
import { PossibleCopies } from '../../../../../src/library/availability/agent/possible-copies.js'
import { guardUntil } from '../../../../../src/library/availability/agent/process-guard.js'
import type { AmfCommand } from '../../../../../src/library/availability/manager/manager.js'
import { V0_2_LEVEL } from '../../../../../src/library/replication/consensus/features.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'
import { eventually } from '../../../../support/processes/eventually.js'

describe('a failed stop after an untrusted probe', { timeout: 240_000 }, () => {
  for (const command of ['monitor', 'stop']) {
    it(`is reported as a possible copy until the result of the ${command} changes`, async t => {
      const folder = mkdtempSync(join(tmpdir(), 'corosync-copies-'))
      process.env.COROSYNC_AMF_RUN_DIR = folder
      guardUntil('lease', hostClock() + 600_000)
      const lines = `start = /bin/true\nstop = /usr/bin/test -e ${folder}/stop\nmonitor = /usr/bin/test ! -e ${folder}/monitor`
      const side = new ManagerSide(`service = s {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}`, {}, V0_2_LEVEL).start()
      const access = { manager: side.manager, submit: async (each: AmfCommand) => side.submit(1, each), warn: () => {} }
      const copies = new PossibleCopies('n1', access, () => true)
      t.after(() => {
        copies.close()
        guardUntil('lease', undefined)
        rmSync(folder, { recursive: true })
      })
      const cleanups = new ComponentCleanups(access.warn, () => copies)
      const { dn, component } = [...side.manager.catalog!.components.values()][0]!
      await cleanups.probe(dn, component, true)
      assert.deepEqual(cleanups.components, [], 'it is no stray')
      await cleanups.run(dn, true, () => undefined)
      const node = side.manager.state!.nodes.get('safAmfNode=n1')!
      assert.deepEqual([node.copies, cleanups.names], [[dn], []])
      writeFileSync(join(folder, command), '')
      await eventually(() => node.copies === undefined)
    })
  }
})
