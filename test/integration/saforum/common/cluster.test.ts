// Services of the SA Forum on a daemon of this host.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SA_AIS_OK } from '../../../../src/saforum/common/ais.js'
import { evs_finalize, evs_initialize, evs_join } from '../../../../src/saforum/evs/api.js'
import { READY, SingleDaemon } from '../../../support/daemon/single-daemon.js'
import { Child } from '../../../support/processes/child.js'
import { eventually } from '../../../support/processes/eventually.js'
import { unless } from '../../../support/requirements.js'

const skip = unless('binding')

const PROGRAM = fileURLToPath(new URL('../../../support/saforum/sa-queue-process.js', import.meta.url))

describe('a client of the SA Forum services', { skip }, () => {
  it('reopens its persistent queue after finalizing the service, and exits when it is done', async t => {
    const prefix = `corosync-sa-queue-${process.pid}-`
    const daemon = await SingleDaemon.start(prefix)
    t.after(() => daemon.end())
    await daemon.child.until(READY)
    const child = new Child(process.execPath, [PROGRAM], { env: { ...process.env, COROSYNC_IPC_PREFIX: prefix } })
    t.after(() => child.stop())
    assert.equal((await child.ended).code, 0, child.stderr)
    assert.equal(child.stdout, 'open 1, finalize 1\n'.repeat(2))
  })

  it('can reinitialize one service after a daemon restart without finalizing the other services first', async t => {
    const prefix = `corosync-sa-${process.pid}-`
    const { COROSYNC_IPC_PREFIX: before } = process.env
    process.env.COROSYNC_IPC_PREFIX = prefix
    t.after(() => {
      if (before === undefined) delete process.env.COROSYNC_IPC_PREFIX
      else process.env.COROSYNC_IPC_PREFIX = before
    })
    const start = async () => {
      const daemon = await SingleDaemon.start(prefix)
      t.after(() => daemon.end())
      await daemon.child.until(READY)
      return daemon
    }
    const first = await start()
    const old = await evs_initialize()
    assert.equal(old.rc, SA_AIS_OK)
    first.child.kill('SIGKILL')
    await first.child.ended
    await start()
    await eventually(async () => (await evs_join(old.handle!, ['g'])).rc !== SA_AIS_OK)
    const next = await evs_initialize()
    assert.equal(next.rc, SA_AIS_OK)
    assert.equal((await evs_join(next.handle!, ['g'])).rc, SA_AIS_OK)
    for (const { handle } of [old, next]) assert.equal((await evs_finalize(handle!)).rc, SA_AIS_OK)
  })
})
