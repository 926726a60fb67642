// The Simple Availability Manager under its C names: the codes are those of the C library, which was asked.
import assert from 'node:assert/strict'
import { constants } from 'node:os'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { connect } from '../../../../src/node/startup/connect.js'
import {
  SAM_RECOVERY_POLICY_CMAP,
  SAM_RECOVERY_POLICY_QUORUM_RESTART,
  SAM_RECOVERY_POLICY_RESTART,
} from '../../../../src/saforum/sam/api.js'
import { READY, SingleDaemon } from '../../../support/daemon/single-daemon.js'
import { Child } from '../../../support/processes/child.js'
import { unless } from '../../../support/requirements.js'

const skip = unless('binding')
const PROGRAM = fileURLToPath(new URL('../../../support/saforum/sam-names-process.js', import.meta.url))

describe('the Simple Availability Manager functions (sam.h)', () => {
  it('restart a process with its data, and let it exit after it stops the health checks', async t => {
    const child = new Child(process.execPath, [PROGRAM, `${SAM_RECOVERY_POLICY_RESTART}`])
    t.after(() => child.stop())
    assert.equal((await child.ended).code, 9)
    const lines = child.stdout.trim().split('\n')
    const instances = lines
      .join('\n')
      .split(/^start before initialize .*\n/m)
      .slice(1)
    assert.equal(instances.length, 3, 'the parent, and two children')
    assert.equal(instances[0]!.trim(), 'initialize {"rc":1}\ninitialize twice {"rc":9}')
    assert.deepEqual(instances[2]!.trim().split('\n').slice(2), [
      'register {"instance_id":2,"rc":1}',
      'register twice {"rc":9}',
      'size {"size":16,"rc":1}',
      'data "from the parent+"',
      'send before start {"rc":9}',
      'wrong callback {"rc":7}',
      'no callback yet {"rc":7}',
      'callback {"rc":1}',
      'warn signal {"rc":1}',
      'start {"rc":1}',
      'callback after start {"rc":9}',
      'send {"rc":1}',
      'mark {"rc":7}',
      'stop {"rc":1}',
      'finalize {"rc":1}',
      'size after finalize {"rc":9}',
    ])
  })

  it('integrate a process with the quorum and cmap of the daemon', { skip }, async t => {
    const prefix = `corosync-sam-${process.pid}-`
    const running = await SingleDaemon.start(prefix, { more: 'quorum {\nprovider: corosync_votequorum\n}\n' })
    t.after(() => running.end())
    await running.child.until(READY)
    const policy = SAM_RECOVERY_POLICY_QUORUM_RESTART | SAM_RECOVERY_POLICY_CMAP
    const child = new Child(process.execPath, [PROGRAM, `${policy}`], {
      env: { ...process.env, COROSYNC_IPC_PREFIX: prefix },
    })
    t.after(() => child.stop())
    assert.equal((await child.ended).code, 128 + constants.signals.SIGKILL, child.stdout + child.stderr)
    await using cluster = await connect({ prefix })
    const key = (name: string) => cluster.cmap.get(`resources.process.${child.process.pid}.${name}`)
    assert.deepEqual(await key('state'), { type: 'str', value: 'failed' })
    assert.deepEqual(await key('recovery'), { type: 'str', value: 'restart' })
  })
})
