// The checkpoint calls of active processes on a coordination server (spec: sa-calls 12).

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { ClusterError } from '../../../src/connection/core/errors.js'
import { ProcessRoles } from '../../../src/coordination/fencing/process-roles.js'
import * as sa from '../../../src/sa.js'
import { callingProcess } from '../../../src/saforum/fencing/process.js'
import { RoleAnnouncer } from '../../../src/saforum/forwarding/roles.js'
import { SaConnection } from '../../../src/saforum/server-functions/connection.js'
import { role } from '../../support/coordination/roles.js'
import { fakeCluster, settled } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'
import { connectCalls } from '../../support/saforum/server-calls.js'

const { SA_AIS_OK: OK, SA_AIS_ERR_ACCESS: ACCESS } = sa
const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const sectionId = new Uint8Array()
const ATTRIBUTES = {
  ...{ creationFlags: sa.SA_CKPT_WR_ACTIVE_REPLICA, retentionDuration: sa.SA_TIME_END },
  ...{ checkpointSize: 9, maxSections: 1, maxSectionSize: 9, maxSectionIdSize: 1 },
}
const no = async () => false
const unexpected = () => assert.fail('the manager is asked')

async function start(t: TestContext, { isPipelined = false, announces = false }) {
  const cpg = new FakeCpg()
  const clusters = [1, 2, 3].map(node => fakeCluster(cpg, node).cluster)
  cpg.reconfigure([[1, 2, 3]])
  const run = <T>(promise: Promise<T>) => settled(cpg, promise)
  const open = async (cluster: (typeof clusters)[number]) => {
    t.mock.method(cluster.cmap, 'get', async (key: string) =>
      key === 'checkpoint.pipelining' ? { value: 'yes' } : undefined,
    )
    t.mock.method(cluster.context, 'alert', () => {})
    const send = connectCalls(cluster, 7, ({ mark }) => announcer.confirm(mark as string))
    const announcer = new RoleAnnouncer(send)
    t.after(() => send.session.close())
    if (isPipelined) await send('sa.allowPipelinedWrites')
    const { ckptHandle } = await send('saCkptInitialize', { version })
    const { lckHandle } = await send('saLckInitialize', { version })
    const { client } = send.session.state('sa', () => new SaConnection(send.session))
    const roles = announces ? new ProcessRoles() : client.run(callingProcess).roles
    const call = (name: string, args: object) => {
      if (announces) announcer.announce(roles.tenure)
      return send(name, args)
    }
    const opening = { ckptHandle, checkpointName: 'a' }
    const { checkpointHandle } = await call('saCkptCheckpointOpen', {
      ...{ ...opening, checkpointCreationAttributes: ATTRIBUTES, checkpointOpenFlags: 7 },
    })
    return {
      roles,
      lock: async () => {
        const { lockResourceHandle } = await send('saLckResourceOpen', {
          lckHandle,
          lockResourceName: 'a',
          resourceFlags: 1,
        })
        const { lockId } = await send('saLckResourceLock', {
          lockResourceHandle,
          lockMode: 2,
          lockFlags: 0,
          waiterSignal: 0,
        })
        return () => send('saLckResourceUnlock', { lockId })
      },
      unlink: async () => (await call('saCkptCheckpointUnlink', opening)).rc,
      write: async (text: string) =>
        (await call('saCkptSectionOverwrite', { checkpointHandle, sectionId, dataBuffer: Buffer.from(text) })).rc,
      read: async () => {
        const { rc, ioVector } = await call('saCkptCheckpointRead', { checkpointHandle, ioVector: [{ sectionId }] })
        return rc === OK ? `${Buffer.from((ioVector as sa.SaCkptIOVectorElementT[])[0]!.dataBuffer!)}` : rc
      },
    }
  }
  const [one, two, three] = await run(Promise.all([open(clusters[0]!), open(clusters[1]!), open(clusters[2]!)]))
  return { run, one, two, three }
}

for (const [client, announces] of Object.entries({ C: false, 'Node.js': true })) {
  describe(`the checkpoints of an active ${client} program`, () => {
    it("refuse its changes after its successor's first read, but not those of a standby", async t => {
      const { run, one, two, three } = await start(t, { announces })
      one.roles.add(role('a', 5), no)
      assert.equal(await run(one.write('old')), OK)
      two.roles.add(role('b', 9), unexpected)
      assert.equal(await run(two.read()), 'old')
      assert.deepEqual(await run(Promise.all([one.write('late'), one.unlink()])), [ACCESS, ACCESS])
      assert.equal(await run(three.write('standby')), OK)
      assert.equal(await run(two.read()), 'standby')
    })

    it('apply its first write before it releases a lock', async t => {
      const { run, one } = await start(t, { announces })
      const unlock = await run(one.lock())
      one.roles.add(role('a', 5), unexpected)
      const order: string[] = []
      await run(
        Promise.all([one.write('new').then(() => order.push('write')), unlock().then(() => order.push('unlock'))]),
      )
      assert.deepEqual(order, ['write', 'unlock'])
    })

    it('keep its handle valid as a standby, and after a swap back', async t => {
      const { run, one, two } = await start(t, { announces })
      for (const [i, { roles, write }] of [one, two, one].entries()) {
        const active = role(`${i % 2}`, i + 1)
        roles.add(active, unexpected)
        assert.equal(await run(write(`active ${i}`)), OK)
        await run(Promise.resolve(roles.release(active)))
        assert.equal(await run(one.write('standby')), OK)
      }
    })

    it('accept it after a manager has lost its state, once that manager has confirmed its role', async t => {
      const { run, one, two } = await start(t, { announces })
      one.roles.add(role('a', 5), no)
      await run(one.write('old'))
      let isUnknown = true
      two.roles.add(role('b', 1, { origin: 'other' }), async () => {
        if (isUnknown) throw new ClusterError(sa.SA_AIS_ERR_TRY_AGAIN, 'no quorum')
        return true
      })
      assert.equal(await run(two.read()), sa.SA_AIS_ERR_TRY_AGAIN)
      isUnknown = false
      assert.deepEqual([await run(two.write('new')), await run(one.write('late'))], [OK, ACCESS])
    })
  })
}

describe('the pipelined checkpoint writes of an active program', () => {
  it('are committed before a handover, even if it has gained another role meanwhile', async t => {
    const { run, one, two } = await start(t, { isPipelined: true })
    const active = role('a', 5)
    one.roles.add(active, unexpected)
    await run(one.read())
    for (const text of ['first', 'second']) assert.equal(await one.write(text), OK)
    one.roles.add(role('a', 6, { work: 'second' }), unexpected)
    assert.equal(await run(one.write('third')), OK)
    assert.equal(await one.write('last'), OK)
    await run(one.roles.release(active)!)
    two.roles.add(role('b', 9), unexpected)
    assert.equal(await run(two.read()), 'last')
  })

  it("are not applied after its successor's first read", async t => {
    const { run, one, two } = await start(t, { isPipelined: true })
    one.roles.add(role('a', 5), no)
    await run(one.write('old'))
    two.roles.add(role('b', 9), unexpected)
    await run(two.read())
    assert.equal(await one.write('late'), OK)
    assert.equal(await run(one.read()), sa.SA_AIS_ERR_LIBRARY)
    assert.equal(await run(two.read()), 'old')
  })
})
