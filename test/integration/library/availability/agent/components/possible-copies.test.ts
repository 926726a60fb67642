import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { ComponentCleanups } from '../../../../../../src/library/availability/agent/components/component-cleanups.js'
import { PossibleCopies } from '../../../../../../src/library/availability/agent/components/possible-copies.js'
import { guardUntil } from '../../../../../../src/library/availability/agent/guard/process-guard.js'
import { hostClock } from '../../../../../../src/library/availability/agent/processes/host-clock.js'
import type { AmfCommand } from '../../../../../../src/library/availability/manager/manager.js'
import { probeIdOf } from '../../../../../../src/library/availability/manager/model/model-probes.js'
import { V0_2_LEVEL } from '../../../../../../src/library/replication/consensus/feature-rules.js'
import { ManagerSide } from '../../../../../support/availability/manager-side.js'
import { eventually } from '../../../../../support/processes/eventually.js'

/** Probes and stops a component whose stop fails until the file `stop` exists. */
async function probed(t: TestContext, monitorIn: (folder: string) => string, stopArguments = '') {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-copies-'))
  process.env.COROSYNC_AMF_RUN_DIR = folder
  guardUntil('lease', hostClock() + 600_000)
  const lines = `start = /bin/true\nstop = /usr/bin/test -e ${folder}/stop ${stopArguments}\nmonitor = ${monitorIn(folder)}`
  const side = new ManagerSide(`service = s {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}`, {}, V0_2_LEVEL).start()
  const access = { manager: side.manager, submit: async (each: AmfCommand) => side.submit(1, each), warn: () => {} }
  const copies = new PossibleCopies('n1', access, () => true, 20)
  t.after(() => {
    copies.close()
    guardUntil('lease', undefined)
    rmSync(folder, { recursive: true, maxRetries: 3 })
  })
  const cleanups = new ComponentCleanups(access.warn, () => copies)
  const { dn, component } = [...side.manager.catalog!.components.values()][0]!
  const unit = { components: [{ address: { ip: '192.0.2.1' } }] } as never
  const probe = async (): Promise<void> => {
    if ((await cleanups.probe(dn, component, true, unit)) === undefined) return
    assert.deepEqual(cleanups.components, [], 'it is no stray')
    await cleanups.run(dn, true, () => undefined)
  }
  await probe()
  return { folder, dn, side, copies, cleanups, probe, node: side.manager.state!.nodes.get('safAmfNode=n1')! }
}

function script(folder: string, text: string): string {
  writeFileSync(join(folder, 'script'), `cd ${folder}; echo >>runs; ${text}`)
  return `/bin/sh ${folder}/script`
}

describe('a failed stop after an untrusted probe', { timeout: 240_000 }, () => {
  for (const command of ['monitor', 'stop']) {
    it(`is reported as a possible copy until the result of the ${command} changes`, async t => {
      const { folder, dn, node, cleanups } = await probed(t, folder => `/usr/bin/test ! -e ${folder}/monitor`)
      assert.deepEqual([node.copies, cleanups.names], [[dn], []])
      writeFileSync(join(folder, command), '')
      await eventually(() => node.copies === undefined)
    })
  }

  it('is reported until three failures in a row, of which an unclear result is none', async t => {
    const text = 'case $(wc -l <runs) in 1) ;; 4) kill -9 $$;; *) exit 1;; esac'
    const { folder, node } = await probed(t, folder => script(folder, text))
    await eventually(() => node.copies === undefined)
    assert.equal(readFileSync(join(folder, 'runs')).length, 7)
  })

  it('is ignored if the monitor is /bin/true', async t => {
    assert.deepEqual((await probed(t, () => '/bin/true')).copies.names, [])
  })

  it('is ignored if the monitor names the floating address, and not run if the stop command does too', async t => {
    const monitor = (folder: string): string => `${script(folder, '')} 192.0.2.1:80`
    assert.deepEqual((await probed(t, monitor)).copies.names, [])
    assert.ok(!existsSync(join((await probed(t, monitor, '-a 192.0.2.1')).folder, 'runs')))
  })

  it('ends with the active component, if the monitor is unclear from then on', async t => {
    const { side, node } = await probed(t, folder => script(folder, '[ $(wc -l <runs) = 1 ] || kill -9 $$'))
    assert.ok(node.copies)
    side.submit(1, { do: 'administer', operation: 'lock', name: 'safSi=s,safApp=s' })
    side.obey()
    await eventually(() => node.copies === undefined)
  })

  it('is still reported after an unclear probe', async t => {
    const { dn, copies, probe } = await probed(t, folder => script(folder, '[ $(wc -l <runs) = 1 ] || kill -9 $$'))
    await probe()
    assert.deepEqual(copies.names, [dn])
  })
})

describe('the probe of a new model', () => {
  it('is reported only when it is complete', async t => {
    const { side, dn, copies, node } = await probed(t, () => '/bin/false')
    side.join(1, { probed: 'older' })
    copies.report()
    assert.deepEqual(node.unprobed, [dn])
    copies.probeId = probeIdOf(side.manager.state!)
    copies.report()
    await eventually(() => node.unprobed?.length === 0)
  })

  it('reports a copy until its monitor fails, even after a successful stop', async t => {
    const { folder, side, dn, copies, node } = await probed(t, folder => script(folder, 'touch stop; test ! -e gone'))
    side.join(1, { probed: 'older' })
    copies.probeId = probeIdOf(side.manager.state!)
    copies.report()
    await eventually(() => node.lingering?.[0] === dn)
    copies.probeId = probeIdOf(side.manager.state!)
    copies.report()
    writeFileSync(join(folder, 'gone'), '')
    await eventually(() => node.lingering === undefined)
  })
})
