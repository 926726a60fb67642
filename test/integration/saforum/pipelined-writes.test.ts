// checkpoint.pipelining (spec: sa-calls 11). As in C, locks and checkpoints have a connection each.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { NoQuorumError, ResultUnknownError } from '../../../src/connection/core/errors.js'
import * as sa from '../../../src/sa.js'
import { WRITE_BATCH_BYTES, WRITE_BATCHES_MAX } from '../../../src/saforum/ckpt/pipeline.js'
import { ckptStateOf } from '../../../src/saforum/ckpt/replica.js'
import { wantedLck } from '../../../src/saforum/lck/replica.js'
import { fakeCluster, quiesce, settled } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'
import { connectCalls } from '../../support/saforum/server-calls.js'

const { SA_AIS_OK: OK, SA_AIS_ERR_LIBRARY: LIBRARY } = sa
const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const sectionId = new Uint8Array()
const SIZES = { checkpointSize: 1, maxSections: 1, maxSectionSize: WRITE_BATCH_BYTES, maxSectionIdSize: 1 }

/** The ring runs only in `run`, so a call that resolves outside of it has not waited for a commit. */
async function start(
  t: TestContext,
  { mode = sa.SA_CKPT_WR_ACTIVE_REPLICA as number, value = 'yes', isOld = false } = {},
) {
  const cpg = new FakeCpg()
  const clusters = [1, 2, 3].map(node => fakeCluster(cpg, node).cluster)
  cpg.reconfigure([[1, 2, 3]])
  t.mock.method(clusters[0]!.cmap, 'get', async (key: string) =>
    key === 'checkpoint.pipelining' ? { value } : undefined,
  )
  const alert = t.mock.method(clusters[0]!.context, 'alert', () => {}).mock
  const run = <T>(promise: Promise<T>) => settled(cpg, promise)
  const connect = (node: number) => {
    const send = connectCalls(clusters[node - 1]!, 7)
    t.after(() => send.session.close())
    return send
  }
  const open = async (node: number) => {
    const [ckpt, lck] = [connect(node), connect(node)]
    if (!isOld) await ckpt('sa.allowPipelinedWrites')
    const { ckptHandle } = await ckpt('saCkptInitialize', { version })
    const { lckHandle } = await lck('saLckInitialize', { version, callbacks: ['saLckResourceUnlockCallback'] })
    const { checkpointHandle } = await ckpt('saCkptCheckpointOpen', {
      ckptHandle,
      checkpointName: 'a',
      checkpointCreationAttributes: { ...SIZES, creationFlags: mode, retentionDuration: sa.SA_TIME_END },
      checkpointOpenFlags: 7,
    })
    const { lockResourceHandle } = await lck('saLckResourceOpen', {
      lckHandle,
      lockResourceName: 'a',
      resourceFlags: 1,
    })
    const rcOf = async (name: string, args = {}) => (await ckpt(name, { checkpointHandle, ...args })).rc
    let lockId: unknown
    return {
      rcOf,
      write: (dataOffset: number, text: string) =>
        rcOf('saCkptCheckpointWrite', { ioVector: [{ sectionId, dataOffset, dataBuffer: Buffer.from(text) }] }),
      overwrite: (text: string) => rcOf('saCkptSectionOverwrite', { sectionId, dataBuffer: Buffer.from(text) }),
      read: async () => {
        const { rc, ioVector } = await ckpt('saCkptCheckpointRead', { checkpointHandle, ioVector: [{ sectionId }] })
        return rc === OK ? `${Buffer.from((ioVector as sa.SaCkptIOVectorElementT[])[0]!.dataBuffer!)}` : rc
      },
      finalize: async () => (await ckpt('saCkptFinalize', { ckptHandle })).rc,
      lock: async () => {
        lockId = (await lck('saLckResourceLock', { lockResourceHandle, lockMode: 2, lockFlags: 0, waiterSignal: 0 }))
          .lockId
        return wantedLck(lockId as bigint)
      },
      release: {
        unlock: () => lck('saLckResourceUnlock', { lockId }),
        'asynchronous unlock': () => lck('saLckResourceUnlockAsync', { lockId, invocation: 0 }),
        close: () => lck('saLckResourceClose', { lockResourceHandle }),
        finalization: () => lck('saLckFinalize', { lckHandle }),
        exit: () => [lck, ckpt].map(({ session }) => session.close()),
      },
    }
  }
  const [writer, other] = await run(Promise.all([open(1), open(2), open(3)]))
  const submit = t.mock.method(ckptStateOf(clusters[0]!).replica, 'submit').mock
  /** Delays the next command until the returned function fails it. */
  const stall = () => {
    let fail!: (error: Error) => void
    const result = new Promise<never>((_, reject) => {
      fail = reject
    })
    submit.mockImplementationOnce(() => result)
    return async (error: Error = new ResultUnknownError('unknown')) => {
      await quiesce(cpg)
      fail(error)
    }
  }
  return { run, open, writer, other, alert, submit, stall }
}

describe('pipelined SA Forum checkpoint writes', () => {
  it('share one commit, keep their order, and are applied before a later read', async t => {
    const { run, writer, submit } = await start(t, { mode: sa.SA_CKPT_WR_ACTIVE_REPLICA_WEAK })
    for (const text of ['first', 'second', 'abc']) assert.equal(await writer.overwrite(text), OK)
    for (const at of [1, 2, 3]) assert.equal(await writer.write(at, `${at}.`), OK)
    assert.equal(await run(writer.read()), 'a123.')
    assert.equal(submit.callCount(), 2)
  })

  for (const [condition, options] of [
    ['the checkpoint is created with SA_CKPT_WR_ALL_REPLICAS', { mode: sa.SA_CKPT_WR_ALL_REPLICAS }],
    ['pipelining is switched off', { value: 'no' }],
    ['the client library has not enabled them', { isOld: true }],
  ] as const) {
    it(`are not used if ${condition}`, async t => {
      const { writer, stall } = await start(t, options)
      stall()()
      assert.equal(await writer.write(0, 'a'), sa.SA_AIS_ERR_INTERRUPT)
    })
  }

  it('return a predictable error from the write call that causes it', async t => {
    const { run, writer } = await start(t)
    await writer.write(0, 'a')
    assert.equal(await run(writer.write(WRITE_BATCH_BYTES, 'b')), sa.SA_AIS_ERR_INVALID_PARAM)
    assert.equal(await run(writer.read()), 'a')
  })

  it('wait when the backlog is full', async t => {
    const { run, writer, stall } = await start(t)
    const [fail, text] = [stall(), 'a'.repeat(WRITE_BATCH_BYTES / 2)]
    for (let i = 0; i < WRITE_BATCHES_MAX; i++) assert.equal(await writer.write(0, text), OK)
    const waiting = writer.write(0, text)
    await fail()
    assert.equal(await run(waiting), LIBRARY)
  })

  it('keep their order when they are retried', async t => {
    const { run, writer, stall } = await start(t)
    const fail = stall()
    for (const text of ['aa', 'b']) await writer.write(0, text)
    await fail(new NoQuorumError(1, 2))
    assert.equal(await run(writer.read()), 'ba')
  })

  it('succeed even if the check that the writer holds its lock fails once with an unknown result', async t => {
    const { run, writer } = await start(t)
    const { owner } = (await run(writer.lock())).state
    t.mock.method(owner, 'submit').mock.mockImplementationOnce(() => Promise.reject(new ResultUnknownError('unknown')))
    assert.equal(await writer.write(0, 'a'), OK)
    assert.equal(await run(writer.read()), 'a')
  })

  it('are committed even if the client makes no further call', async t => {
    const { run, writer, other } = await start(t)
    for (const at of [0, 1]) await writer.write(at, 'a')
    while ((await run(other.read())) !== 'aa') t.signal.throwIfAborted()
  })

  it('stop at the first failure, and report it until the client finalizes', async t => {
    const { run, open, writer, other, stall, alert } = await start(t)
    const sibling = await run(open(1))
    const fail = stall()
    for (const at of [0, 1]) assert.equal(await writer.write(at, 'a'), OK)
    const calls = [writer.rcOf('saCkptCheckpointSynchronize'), writer.read()]
    await fail()
    assert.deepEqual(await run(Promise.all(calls)), [LIBRARY, LIBRARY])
    assert.equal(await run(sibling.write(0, 'b')), LIBRARY)
    assert.equal(await run(writer.rcOf('saCkptCheckpointClose')), LIBRARY)
    assert.equal(await run(writer.finalize()), LIBRARY)
    assert.equal(await run(other.read()), '')
    assert.match(`${alert.calls.at(-1)?.arguments}`, /writes may be lost.*pid=7/)
    await sibling.write(0, 'c')
    assert.equal(await run(sibling.read()), 'c')
  })

  for (const release of ['unlock', 'asynchronous unlock', 'close', 'finalization', 'exit'] as const) {
    it(`are visible to the next lock holder after the writer's ${release}`, async t => {
      const { run, writer, other } = await start(t)
      await run(writer.lock())
      const reading = other.lock().then(other.read)
      for (const text of 'abc') assert.deepEqual([await writer.overwrite(text), await writer.write(1, text)], [OK, OK])
      // The time limit of an exit must not depend on the speed of this machine.
      t.mock.timers.enable({ apis: ['setTimeout'] })
      writer.release[release]()
      t.mock.timers.reset()
      assert.equal(await run(reading), 'cc')
    })
  }

  for (const release of ['unlock', 'close', 'finalization'] as const) {
    it(`report a failed write in the result of the ${release} call, which still releases the writer's lock`, async t => {
      const { run, writer, other, stall } = await start(t)
      await run(
        writer
          .lock()
          .then(() => writer.write(0, 'a'))
          .then(writer.read),
      )
      const fail = stall()
      await writer.write(0, 'b')
      const releasing = writer.release[release]()
      await fail()
      assert.equal((await run(releasing)).rc, sa.SA_AIS_ERR_FAILED_OPERATION)
      assert.equal(await run(other.lock().then(other.read)), 'a')
    })
  }

  it('are refused once the writer has lost its lock, even if they are already queued', async t => {
    const { run, writer, other } = await start(t)
    const lock = await run(writer.lock())
    assert.equal(await writer.write(0, 'a'), OK)
    lock.opened.user.held.lose(lock)
    assert.equal(await writer.write(0, 'b'), sa.SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await run(writer.release.close())).rc, sa.SA_AIS_ERR_FAILED_OPERATION)
    assert.equal(await run(writer.finalize()), LIBRARY)
    assert.equal(await run(other.read()), '')
  })
})
