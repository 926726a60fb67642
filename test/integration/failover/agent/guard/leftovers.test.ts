// What a dead agent has left is cleaned up without a quorum and without a model, even if its guard is frozen.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { ComponentCleanups } from '../../../../../src/failover/agent/components/component-cleanups.js'
import {
  cleanUpLeftovers,
  cleanUpUnknownHolds,
  hasRunRecords,
} from '../../../../../src/failover/agent/guard/leftovers.js'
import { NO_GUARD, writeRunRecord } from '../../../../../src/failover/agent/guard/run-records.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { IdleReporter } from '../../../../../src/failover/agent/idle-reporter.js'
import { readProcess } from '../../../../../src/failover/agent/processes/process-table.js'
import { STATES } from '../../../../support/availability/component-states.js'
import { recordScript } from '../../../../support/availability/record-script.js'
import { Child } from '../../../../support/processes/child.js'
import { eventually } from '../../../../support/processes/eventually.js'

describe('components that a dead agent left running', { timeout: 240_000 }, () => {
  it("are cleaned up after that agent's frozen guard process is killed", async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-leftovers-'))
    const [address, run] = [join(folder, 'address'), join(folder, 'run')]
    process.env.COROSYNC_AMF_RUN_DIR = run
    process.env.COROSYNC_IPC_PREFIX = ''
    writeFileSync(address, '')
    const command = { path: '/bin/rm', arguments: [address], environment: {}, timeoutMs: 60_000 }
    const cleanup = JSON.stringify({ component: 'c', unit: 'u', command, isStopCommand: true, state: STATES.running })
    const write = `writeRunRecord(host, openRunFolder(host) + '/daemon+n1+1.json', ${cleanup}, []); console.log(process.pid)`
    const script = recordScript(`${write}; process.kill(process.pid, 'SIGSTOP')`)
    const guard = new Child('setsid', [process.execPath, '-e', script])
    t.after(() => {
      guard.kill('SIGKILL')
      rmSync(folder, { recursive: true })
    })
    await guard.until(/\d+\n/)
    await eventually(() => readProcess(SYSTEM_HOST, Number(guard.stdout))?.isStopped)
    await cleanUpLeftovers(SYSTEM_HOST, { engine: 'daemon' } as never, new ComponentCleanups(SYSTEM_HOST, () => {}))
    await eventually(() => readdirSync(run).length === 0)
    assert.deepEqual([(await guard.ended).signal, existsSync(address)], ['SIGKILL', false])
  })
})

describe('a voting node that the availability model does not list', { timeout: 240_000 }, () => {
  const cluster = { engine: 'daemon' } as never
  let folder: string
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-leftovers-'))
    Object.assign(process.env, { COROSYNC_AMF_RUN_DIR: folder, COROSYNC_IPC_PREFIX: '' })
  })
  afterEach(() => rmSync(folder, { recursive: true }))

  it('gracefully stops a leftover component once the cluster no longer has it in maintenance mode', async t => {
    const script = 'trap "sleep 0.2; exit 7" TERM; echo $$; while :; do sleep 0.05; done'
    const server = new Child('setsid', ['sh', '-c', script])
    t.after(() => server.kill('SIGKILL'))
    await server.until(/\d+\n/)
    const pid = Number(server.stdout)
    writeRunRecord(
      SYSTEM_HOST,
      join(folder, 'daemon+n2+1.json'),
      { component: 'c', unit: 'u', isStopCommand: false, state: STATES.held, graceMs: 60_000, held: { pid } },
      [{ pid, startTime: readProcess(SYSTEM_HOST, pid)!.startTime }],
      NO_GUARD,
    )
    const cleanups = new ComponentCleanups(SYSTEM_HOST, () => {})
    await cleanUpLeftovers(SYSTEM_HOST, cluster, cleanups)
    await cleanUpUnknownHolds(SYSTEM_HOST, cluster, cleanups, async () => undefined)
    await cleanUpUnknownHolds(SYSTEM_HOST, cluster, cleanups, async () => ({ isComponentHeld: () => true }))
    assert.equal(cleanups.heldRecords().length, 1)
    await cleanUpUnknownHolds(SYSTEM_HOST, cluster, cleanups, async () => ({ isComponentHeld: () => false }))
    assert.equal((await server.ended).code, 7)
    await eventually(async () => !(await hasRunRecords(SYSTEM_HOST, cluster)))
  })

  async function reportOf(isHeld: boolean, replicas: readonly number[], recordPath?: string): Promise<string> {
    const own = { lastNodeId: 2, bootId: SYSTEM_HOST.bootId, quorum: 'split', recordPath }
    const output: string[] = []
    const replica = {
      cluster: { engine: 'daemon', nodeId: 2, context: { log: (_: string, line: string) => output.push(line) } },
      machine: {
        state: {
          nodes: new Map<string, object>([
            ['n1', { awaitedVoters: { guard: 'g', ids: [2] } }],
            ['n2', own],
          ]),
        },
      },
      driver: { presence: { members: replicas.map(nodeId => ({ nodeId })) } },
      clients: { replica: {} },
      isActive: true,
      isHeld,
    }
    new IdleReporter(SYSTEM_HOST, replica as never, async command => output.push(command.do)).review()
    await new Promise(setImmediate)
    return output.join()
  }

  it('reports that it runs no component from its agent or sole replica, not from a tool beside them', async () => {
    assert.equal(await reportOf(true, [1, 2, 2]), 'idle')
    assert.equal(await reportOf(false, [1, 2]), 'idle')
    assert.equal(await reportOf(false, [1, 2, 2]), '')
  })

  it("reads the records of running components in its agent's folder, even after a merge and a restart", async () => {
    const other = mkdtempSync(join(folder, 'other-'))
    writeFileSync(join(other, 'daemon+n2+1.json'), '')
    assert.match(await reportOf(true, [1, 2], join(other, 'daemon+n2+')), /a component may still run here/)
    assert.match(await reportOf(true, [1, 2]), /a component may still run here/)
    rmSync(join(other, 'daemon+n2+1.json'))
    assert.equal(await reportOf(true, [1, 2]), 'idle')
    rmSync(other, { recursive: true })
    rmSync(/cannot read the run records.*delete (\S+)\.$/.exec(await reportOf(true, [1, 2]))![1]!)
    assert.equal(await reportOf(true, [1, 2]), 'idle')
  })

  it('logs an invalid record of a running component, and does not claim to run no components', async () => {
    for (const text of ['{"vers', '{"version":2}']) {
      writeFileSync(join(folder, 'daemon+n2+1.json'), text)
      assert.match(await reportOf(true, [1, 2]), /^Another node cannot start services.*1\.json is not a valid.*it\.$/)
    }
  })
})
