// The SA Forum calls of the coordination server (spec: sa-calls). test/interop/c-libraries.test.ts uses them from C.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CsError } from '../../../src/base/cs-errors.js'
import { CallSession } from '../../../src/connection/call-protocol/session.js'
import { ClusterError, NoQuorumError, ResultUnknownError } from '../../../src/connection/core/errors.js'
import { processOf } from '../../../src/coordination/claims/tickets.js'
import { FIRST_CONNECTION } from '../../../src/coordination/state-machine/envelope.js'
import * as sa from '../../../src/sa.js'
import { CLIENT_BYTES_MAX, CLIENT_HANDLES_MAX, SaClient } from '../../../src/saforum/common/client.js'
import { saNameLength, saNameOf } from '../../../src/saforum/common/names.js'
import { SaSession } from '../../../src/saforum/common/session.js'
import { PIPELINED_EVENTS_MAX } from '../../../src/saforum/evt/pipeline.js'
import { evtStateOf } from '../../../src/saforum/evt/replica.js'
import { callingProcess } from '../../../src/saforum/fencing/process.js'
import { SA_BULK_CALLS } from '../../../src/saforum/forwarding/bulk-calls.js'
import { lckStateOf } from '../../../src/saforum/lck/replica.js'
import {
  CLIENT_SESSIONS_MAX,
  type SaConnection,
  type SaReply,
} from '../../../src/saforum/server-functions/connection.js'
import { SA_CALLS } from '../../../src/saforum/server-functions/table.js'
import { fakeCluster, quiesce, settled } from '../../support/library/fake-cluster.js'
import { FakeCpg } from '../../support/library/fake-cpg.js'

const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const TIMERS = { version: { ...version, releaseCode: 'A' }, callbacks: ['saTmrTimerExpiredCallback'] }

/** Three nodes, with the clients' connections on the first. */
function start(t: TestContext) {
  const cpg = new FakeCpg()
  const clusters = [1, 2, 3].map(node => fakeCluster(cpg, node).cluster)
  cpg.reconfigure([[1, 2, 3]])
  const connect = (pid: number, node = 1) => {
    const events: unknown[] = []
    const reader = { drained: Promise.resolve() }
    const session = new CallSession({
      cluster: clusters[node - 1]!,
      peer: { pid, uid: 1, gid: 1 },
      connection: FIRST_CONNECTION + pid,
      authorize: service => Promise.reject(new ClusterError(CsError.ACCESS, `no access to ${service}`)),
      drained: () => reader.drained,
      acceptPosts: () => true,
      notify: ({ pending }) => events.push(pending),
    })
    t.after(() => session.close())
    const send = async (name: string, args: Record<string, unknown>) =>
      (await (SA_CALLS[name] ?? SA_BULK_CALLS[name])!(args, {
        session,
        signal: new AbortController().signal,
      })) as SaReply
    const call = (name: string, args: Record<string, unknown>) => settled(cpg, send(name, args))
    return { session, reader, events, send, call }
  }
  const initialize = async (service: string, pid: number, callbacks: string[] = []) => {
    for (const node of [2, 3]) await connect(pid, node).call(`${service}Initialize`, { version })
    const client = connect(pid)
    const { lckHandle, ckptHandle, msgHandle } = await client.call(`${service}Initialize`, { version, callbacks })
    return { ...client, lckHandle, ckptHandle, msgHandle }
  }
  const locker = async (pid: number) => {
    const client = await initialize('saLck', pid)
    const { call, lckHandle } = client
    const lock = async (lockResourceName: string, lockFlags = 0) => {
      const { lockResourceHandle } = await call('saLckResourceOpen', { lckHandle, lockResourceName, resourceFlags: 1 })
      return call('saLckResourceLock', { lockResourceHandle, lockMode: 2, lockFlags, waiterSignal: 0 })
    }
    return { ...client, lock }
  }
  const writer = async (pid: number, creationFlags: number, size = 1) => {
    const client = await initialize('saCkpt', pid, ['saCkptCheckpointSynchronizeCallback'])
    const sizes = { checkpointSize: size, maxSections: 1, maxSectionSize: size, maxSectionIdSize: 1 }
    const { checkpointHandle } = await client.call('saCkptCheckpointOpen', {
      ckptHandle: client.ckptHandle,
      checkpointName: 'a',
      checkpointCreationAttributes: { ...sizes, creationFlags, retentionDuration: sa.SA_TIME_END },
      checkpointOpenFlags: 7,
    })
    const rcOf = async (name: string, args = {}) => (await client.call(name, { checkpointHandle, ...args })).rc
    return { ...client, checkpointHandle, rcOf }
  }
  const subscriber = async (absorbBursts: boolean) => {
    const client = await initialize('saEvt', 1)
    const { call } = client
    const { evtHandle } = await call('saEvtInitialize', {
      version,
      callbacks: ['saEvtEventDeliverCallback'],
      absorbBursts,
    })
    const { channelHandle } = await call('saEvtChannelOpen', { evtHandle, channelName: 'a', channelOpenFlags: 7 })
    await call('saEvtEventSubscribe', { channelHandle, filters: [], subscriptionId: 1 })
    const { eventHandle } = await call('saEvtEventAllocate', { channelHandle })
    return { ...client, evtHandle, channelHandle, eventHandle }
  }
  return { cpg, cluster: clusters[0]!, connect, initialize, locker, writer, subscriber }
}

describe('the SA Forum RPC calls of the coordination server', () => {
  it('cover every API function except those that only manage local memory', () => {
    const functions = Object.keys(sa).filter(name => /^(sa(?!Use)[A-Z]|evs_)/.test(name))
    const remote = functions.filter(name => !/^saMsg.*Free$|PatternFree$|^evs_context/.test(name))
    const calls = Object.keys(SA_CALLS).filter(name => !name.startsWith('saAmfA01'))
    assert.deepEqual(calls.sort(), remote.sort())
  })

  it('match the generated C code', async () => {
    const { outdatedFiles } = await import(new URL('../../../../scripts/generate-c.mjs', import.meta.url).href)
    assert.deepEqual([...outdatedFiles().keys()], [], 'run scripts/generate-c.mjs')
  })

  it('fail with the name of any argument that is unknown, missing or of the wrong type', async t => {
    const { send } = start(t).connect(1)
    await assert.rejects(send('saLckFinalize', { handle: 1 }), /lckHandle.*handle/)
    await assert.rejects(send('saLckFinalize', {}), /args\.lckHandle/)
    await assert.rejects(send('evs_join', { handle: 1, groups: [7] }), /args\.groups\[0\]/)
    await assert.rejects(send('evs_initialize', { callbacks: ['__proto__'] }), /evs_deliver_fn/)
  })

  it('refuse access to AMF for a client without that permission', async t => {
    await assert.rejects(start(t).connect(1).send('saAmfInitialize', { version }), /no access to amf/)
  })

  it('distinguish names that are not valid UTF-8', () => {
    const all = [[0xff], [0xfe], [0xef, 0xbf, 0xbd], [0xf4, 0x8f, 0xbb, 0xbf], [0xed, 0xb3, 0xbf]]
    const names = all.map(bytes => Buffer.from(saNameOf(Uint8Array.from(bytes))).toString())
    assert.equal(new Set(names).size, all.length)
    assert.deepEqual(
      names.map(saNameLength),
      all.map(({ length }) => length),
    )
  })
})

describe('an SA Forum client connection to the coordination server', () => {
  it('cannot use the handles and locks of another connection', async t => {
    const { locker, cluster } = start(t)
    const [owner, other] = [await locker(11), await locker(12)]
    const { lockId } = await owner.lock('a')
    assert.equal((await other.call('saLckResourceUnlock', { lockId })).rc, sa.SA_AIS_ERR_NOT_EXIST)
    assert.equal((await other.call('saLckFinalize', { lckHandle: owner.lckHandle })).rc, sa.SA_AIS_ERR_BAD_HANDLE)
    assert.equal(processOf(lckStateOf(cluster).replica.machine.resource('a')!.exclusive!.open.connection.number), 11)
  })

  it('leaves its orphan-flagged locks held if it just closes, but not if it finalizes the lock service', async t => {
    const { locker } = start(t)
    const [killed, finalized, survivor] = [await locker(1), await locker(2), await locker(3)]
    await killed.lock('orphan', sa.SA_LCK_LOCK_ORPHAN)
    await killed.lock('plain')
    await finalized.lock('finalized', sa.SA_LCK_LOCK_ORPHAN)
    await finalized.call('saLckFinalize', { lckHandle: finalized.lckHandle })
    for (const { session } of [killed, finalized]) session.close()
    assert.equal((await survivor.lock('plain')).lockStatus, sa.SA_LCK_LOCK_GRANTED)
    assert.equal((await survivor.lock('finalized')).lockStatus, sa.SA_LCK_LOCK_GRANTED)
    assert.equal((await survivor.lock('orphan')).lockStatus, sa.SA_LCK_LOCK_ORPHANED)
  })

  it('waits for a lock that another connection holds, unless that would deadlock', async t => {
    const { locker, cpg } = start(t)
    const [first, second] = [await locker(1), await locker(2)]
    await first.lock('a')
    await second.lock('b')
    const requests = [first.lock('b'), second.lock('a')]
    const refused = await Promise.race(requests.map((request, index) => request.then(() => index)))
    assert.equal((await requests[refused]!).lockStatus, sa.SA_LCK_LOCK_DEADLOCK)
    await quiesce(cpg)
    ;[first, second][refused]!.session.close()
    assert.equal((await requests[1 - refused]!).lockStatus, sa.SA_LCK_LOCK_GRANTED)
  })

  it('lets a thread wait for the lock of another thread, but not for its own', async t => {
    const { call, lckHandle } = await start(t).initialize('saLck', 1)
    const lock = async (thread: number) => {
      const { lockResourceHandle } = await call('saLckResourceOpen', {
        lckHandle,
        lockResourceName: 'a',
        resourceFlags: 1,
        thread,
      })
      const request = { lockResourceHandle, lockMode: 2, lockFlags: sa.SA_LCK_LOCK_NO_QUEUE, waiterSignal: 0 }
      return (await call('saLckResourceLock', request)).lockStatus
    }
    assert.deepEqual(
      [await lock(1), await lock(2), await lock(1)],
      [sa.SA_LCK_LOCK_GRANTED, sa.SA_LCK_LOCK_NOT_QUEUED, sa.SA_LCK_LOCK_DEADLOCK],
    )
  })

  it('does not block in an asynchronous message send, and waits for the commit only at dispatch', async t => {
    const { call, send, msgHandle } = await start(t).initialize('saMsg', 1, ['saMsgMessageDeliveredCallback'])
    const message = { type: 0, version: 0, priority: 0, data: new Uint8Array(1) }
    const args = { msgHandle, destination: 'a', message }
    await call('saMsgMessageSend', args)
    t.mock.timers.enable({ apis: ['setTimeout'] })
    await call('saMsgMessageSendAsync', { ...args, invocation: 1, ackFlags: 0 })
    // The ring does not run during `send`.
    await send('saMsgMessageSendAsync', { ...args, invocation: 2, ackFlags: 1 })
    assert.deepEqual((await call('saMsgDispatch', { msgHandle })).args, [2n, sa.SA_AIS_ERR_NOT_EXIST])
    t.mock.timers.reset()
  })

  it('loses its locks in a partition, and can lock again afterwards', async t => {
    const { locker, cpg } = start(t)
    const { lock, call } = await locker(1)
    const { lockId } = await lock('a')
    cpg.reconfigure([[1], [2, 3]])
    await quiesce(cpg)
    assert.equal((await call('saLckResourceUnlock', { lockId })).rc, sa.SA_AIS_ERR_NOT_EXIST)
    cpg.reconfigure([[1, 2, 3]])
    await quiesce(cpg)
    assert.equal((await lock('a')).lockStatus, sa.SA_LCK_LOCK_GRANTED)
  })

  it('owns the active replica of a collocated checkpoint, even with WR_ALL_REPLICAS', async t => {
    const { writer, cpg } = start(t)
    const flags = sa.SA_CKPT_WR_ALL_REPLICAS | sa.SA_CKPT_CHECKPOINT_COLLOCATED
    const { rcOf, session } = await writer(1, flags)
    assert.equal(await rcOf('saCkptActiveReplicaSet'), sa.SA_AIS_OK)
    assert.equal(await rcOf('saCkptCheckpointStatusGet'), sa.SA_AIS_OK)
    assert.equal(await rcOf('saCkptCheckpointSynchronize'), sa.SA_AIS_ERR_BAD_OPERATION)
    session.close()
    await quiesce(cpg)
    assert.equal(await (await writer(2, flags)).rcOf('saCkptCheckpointStatusGet'), sa.SA_AIS_ERR_NOT_EXIST)
  })

  it('leaves its active checkpoint replica in place while another client on the node has it open', async t => {
    const { writer, cpg } = start(t)
    const flags = sa.SA_CKPT_WR_ACTIVE_REPLICA | sa.SA_CKPT_CHECKPOINT_COLLOCATED
    const [first, second] = [await writer(1, flags), await writer(2, flags)]
    await first.rcOf('saCkptActiveReplicaSet')
    first.session.close()
    await quiesce(cpg)
    assert.equal(await second.rcOf('saCkptCheckpointStatusGet'), sa.SA_AIS_OK)
    second.session.close()
    assert.equal(await (await writer(3, flags)).rcOf('saCkptCheckpointStatusGet'), sa.SA_AIS_ERR_NOT_EXIST)
  })

  it('keeps a checkpoint open across a partition', async t => {
    const { writer, cpg } = start(t)
    const { rcOf, call, ckptHandle } = await writer(1, sa.SA_CKPT_WR_ALL_REPLICAS)
    for (const rings of [[[1], [2, 3]], [[1, 2, 3]]]) {
      cpg.reconfigure(rings)
      await quiesce(cpg)
    }
    assert.equal((await call('saCkptCheckpointUnlink', { ckptHandle, checkpointName: 'a' })).rc, sa.SA_AIS_OK)
    assert.equal(await rcOf('saCkptCheckpointStatusGet'), sa.SA_AIS_OK)
  })

  it('is sent at most 4 MiB of read results while the client is not reading from it', async t => {
    const { writer, cpg } = start(t)
    const { rcOf, send, reader, checkpointHandle } = await writer(1, sa.SA_CKPT_WR_ALL_REPLICAS, 1 << 19)
    const sectionId = sa.SA_CKPT_DEFAULT_SECTION_ID
    await rcOf('saCkptSectionOverwrite', { sectionId, dataBuffer: new Uint8Array(1 << 19) })
    let resume = () => {}
    reader.drained = new Promise(resolve => {
      resume = resolve
    })
    const codes: number[] = []
    const read = async () =>
      codes.push((await send('saCkptCheckpointRead', { checkpointHandle, ioVector: [{ sectionId }] })).rc)
    const reads = Array.from({ length: 12 }, read)
    await rcOf('saCkptCheckpointStatusGet')
    assert.equal(codes.length, 8)
    resume()
    await settled(cpg, Promise.all(reads))
    assert.deepEqual(codes, Array(12).fill(sa.SA_AIS_OK))
  })

  it('is sent at most 4 batches of checkpoint sections while the client is not reading from it', async t => {
    const { writer, cpg } = start(t)
    const { rcOf, call, send, reader, checkpointHandle } = await writer(1, sa.SA_CKPT_WR_ALL_REPLICAS)
    const chosen = { checkpointHandle, sectionsChosen: sa.SA_CKPT_SECTIONS_ANY }
    const { sectionIterationHandle } = await call('saCkptSectionIterationInitialize', chosen)
    let resume = () => {}
    reader.drained = new Promise(resolve => {
      resume = resolve
    })
    const codes: number[] = []
    const list = async () =>
      codes.push((await send('sa.sections', { sectionIterationHandle, position: 0, limit: 1 })).rc)
    const lists = Array.from({ length: 6 }, list)
    await rcOf('saCkptCheckpointStatusGet')
    assert.equal(codes.length, 4)
    resume()
    await settled(cpg, Promise.all(lists))
    assert.deepEqual(codes, Array(6).fill(sa.SA_AIS_OK))
  })

  it('may use only a limited amount of server memory for event patterns and filters', async t => {
    const { call, session, channelHandle, eventHandle } = await start(t).subscriber(false)
    const { handles } = session.state<SaConnection>('sa', () => assert.fail()).client
    const filter = new Uint8Array(1000)
    handles.add(CLIENT_BYTES_MAX - filter.length)
    const subscribe = async (subscriptionId: number) =>
      (await call('saEvtEventSubscribe', { channelHandle, filters: [{ filterType: 1, filter }], subscriptionId })).rc
    const set = async () =>
      (await call('saEvtEventAttributesSet', { eventHandle, patternArray: [filter], priority: 0, retentionTime: 0 })).rc
    const onlyFirst = [sa.SA_AIS_OK, sa.SA_AIS_ERR_NO_RESOURCES]
    assert.deepEqual(await Promise.all([subscribe(2), subscribe(3)]), onlyFirst)
    assert.equal(handles.isFull, true)
    await call('saEvtEventUnsubscribe', { channelHandle, subscriptionId: 2 })
    assert.deepEqual([await set(), await set()], onlyFirst)
    await call('saEvtEventFree', { eventHandle })
    assert.equal(handles.isFull, false)
  })

  for (const [absorbBursts, blocking, expected, outcome] of [
    [true, false, 30, 'loses no event of a burst that exceeds its queue if it has set absorbBursts'],
    [false, true, 30, 'loses no event of a burst that exceeds its queue during a blocking dispatch'],
    [false, false, 11, 'loses the events of a burst that exceed its queue by default'],
  ] as const) {
    it(outcome, async t => {
      const { subscriber, cpg, cluster } = start(t)
      // Limits the backlog to 10 events.
      t.mock.method(cluster.cmap, 'get', async () => ({ value: 10 }))
      const { send, evtHandle, eventHandle } = await subscriber(absorbBursts)
      await send('saEvtDispatch', { evtHandle, blocking })
      await settled(cpg, Promise.all(Array.from({ length: 30 }, () => send('saEvtEventPublish', { eventHandle }))))
      let count = 0
      while ((await send('saEvtDispatch', { evtHandle })).callback !== undefined) count++
      assert.equal(count, expected)
    })
  }

  it('gets no synchronize callback after closing the checkpoint', async t => {
    const { writer, cpg } = start(t)
    const { rcOf, call, events, ckptHandle } = await writer(1, sa.SA_CKPT_WR_ACTIVE_REPLICA)
    await call('saCkptSelectionObjectGet', { ckptHandle })
    await rcOf('saCkptCheckpointSynchronizeAsync', { invocation: 1 })
    await quiesce(cpg)
    await Promise.all([rcOf('saCkptCheckpointSynchronizeAsync', { invocation: 2 }), rcOf('saCkptCheckpointClose')])
    await quiesce(cpg)
    assert.deepEqual(await call('saCkptDispatch', { ckptHandle }), { rc: sa.SA_AIS_OK, pending: false })
    assert.deepEqual(events, [true, false])
  })

  it('may pass an empty buffer to track the changes of a queue group', async t => {
    const { call, msgHandle } = await start(t).initialize('saMsg', 1, ['saMsgQueueGroupTrackCallback'])
    const group = { msgHandle, queueGroupName: 'g' }
    await call('saMsgQueueGroupCreate', { ...group, queueGroupPolicy: 1 })
    const track = (trackFlags: number) =>
      call('saMsgQueueGroupTrack', { ...group, trackFlags, notificationBuffer: { numberOfItems: 0 } })
    assert.equal((await track(sa.SA_TRACK_CHANGES)).rc, sa.SA_AIS_OK)
    assert.equal((await track(sa.SA_TRACK_CURRENT)).rc, sa.SA_AIS_ERR_INVALID_PARAM)
  })

  it('has a limited number of sessions', async t => {
    const { send } = start(t).connect(1)
    const all = await Promise.all(
      Array.from({ length: CLIENT_SESSIONS_MAX + 1 }, () => send('saTmrInitialize', TIMERS)),
    )
    assert.deepEqual(
      all.slice(-2).map(({ rc }) => rc),
      [sa.SA_AIS_OK, sa.SA_AIS_ERR_NO_RESOURCES],
    )
    await send('saTmrFinalize', { timerHandle: all[0]!.timerHandle })
    assert.equal((await send('saTmrInitialize', TIMERS)).rc, sa.SA_AIS_OK)
  })

  it('has a limited number of handles', async t => {
    const { send, session } = start(t).connect(1)
    const { timerHandle } = await send('saTmrInitialize', TIMERS)
    const { client } = session.state<SaConnection>('sa', () => assert.fail())
    for (let count = 2; count < CLIENT_HANDLES_MAX; count++) client.handles.add(0)
    const timerAttributes = { type: 2, initialExpirationTime: sa.SA_TIME_ONE_DAY, timerPeriodDuration: 0 }
    const startTimer = () => send('saTmrTimerStart', { timerHandle, timerAttributes })
    const { timerId } = await startTimer()
    assert.equal((await startTimer()).rc, sa.SA_AIS_ERR_NO_RESOURCES)
    await send('saTmrTimerCancel', { timerHandle, timerId })
    assert.equal((await startTimer()).rc, sa.SA_AIS_OK)
  })

  it('is notified at dispatch that callbacks beyond the limit were dropped', async t => {
    const warning = t.mock.method(process, 'emitWarning', () => {})
    const session = new SaSession()
    session.client = new SaClient(start(t).cluster, 42, FIRST_CONNECTION)
    const ran: number[] = []
    for (const number of [1, 2, 3]) session.later(() => ran.push(number), CLIENT_BYTES_MAX / 2)
    assert.equal(await session.dispatch(sa.SA_DISPATCH_ALL), sa.SA_AIS_ERR_LIBRARY)
    assert.deepEqual(ran, [1, 2])
    assert.equal(session.client.callbacks.isFull, false)
    assert.match(`${warning.mock.calls[0]!.arguments[0]}`, /Process 42/)
  })
})

describe('pipelined SA Forum event publish calls', () => {
  /** A publisher with an open window. `publish` takes the position in it, and `seen` returns those of a subscriber. */
  async function pipelined(t: TestContext) {
    const { cpg, cluster, subscriber } = start(t)
    const reader = await subscriber(false)
    t.mock.method(cluster.cmap, 'get', async (key: string) =>
      key === 'event.pipelining' ? { value: 'yes' } : undefined,
    )
    const alert = t.mock.method(cluster.context, 'alert', () => {})
    const { call, send, evtHandle, eventHandle } = await subscriber(true)
    await call('sa.read', { handle: evtHandle, bytes: 0 })
    const event = { eventHandle, eventData: new Uint8Array(1) }
    const reserve = () => call('sa.pipeline', { ...event, reserve: 4 })
    const first = (await reserve()).eventId as bigint
    const publish = async (at: number) => (await send('sa.pipeline', { ...event, eventId: first + BigInt(at) })).rc
    const seen = async () => {
      const { callbacks } = await reader.call('sa.take', { service: 'saEvt', handle: reader.evtHandle, limit: 9 })
      return (callbacks as { event: { id: bigint } }[]).map(({ event }) => Number(event.id - first))
    }
    const failWith = (error: Error) =>
      t.mock.method(evtStateOf(cluster).replica, 'submit', () => Promise.reject(error)).mock
    const finalize = async () => (await call('saEvtFinalize', { evtHandle })).rc
    return { cpg, alert, reserve, publish, seen, failWith, finalize }
  }

  it("wait for a majority of nodes, and the client's send window is not renewed meanwhile", async t => {
    const { reserve, publish, seen, failWith, finalize } = await pipelined(t)
    const failure = failWith(new NoQuorumError(1, 2))
    for (const at of [1, 2]) assert.equal(await publish(at), sa.SA_AIS_OK)
    assert.equal((await reserve()).rc, sa.SA_AIS_ERR_TRY_AGAIN)
    failure.restore()
    assert.equal(await finalize(), sa.SA_AIS_OK)
    assert.deepEqual(await seen(), [0, 1, 2])
  })

  it('make saEvtFinalize fail if no majority of nodes can commit them', async t => {
    const { alert, publish, failWith, finalize } = await pipelined(t)
    failWith(new NoQuorumError(1, 2))
    await publish(1)
    assert.equal(await finalize(), sa.SA_AIS_ERR_LIBRARY)
    assert.match(`${alert.mock.calls.at(-1)?.arguments}`, /events may be lost/)
  })

  it('stop after a call whose outcome is unknown, so that subscribers see no gap', async t => {
    const { cpg, publish, seen, failWith, finalize } = await pipelined(t)
    const failure = failWith(new ResultUnknownError('unknown'))
    await publish(1)
    failure.restore()
    await publish(2)
    await quiesce(cpg)
    assert.deepEqual([await publish(3), await finalize()], [sa.SA_AIS_ERR_LIBRARY, sa.SA_AIS_ERR_LIBRARY])
    assert.deepEqual(await seen(), [0])
  })

  it('end the session of a client that ignores its send window', async t => {
    const { publish } = await pipelined(t)
    const codes = await Promise.all(Array.from({ length: PIPELINED_EVENTS_MAX + 2 }, () => publish(1)))
    assert.equal(codes.indexOf(sa.SA_AIS_ERR_LIBRARY), PIPELINED_EVENTS_MAX + 1)
  })
})

describe('a process name that an SA Forum client reports to the server', () => {
  it("gives no access to another connection's handles", async t => {
    const { connect } = start(t)
    const [owner, other] = [connect(0), connect(0)]
    for (const { call } of [owner, other]) await call('sa.identify', { process: 'same' })
    const { lckHandle } = await owner.call('saLckInitialize', { version })
    assert.equal((await other.call('saLckFinalize', { lckHandle })).rc, sa.SA_AIS_ERR_BAD_HANDLE)
    assert.equal((await owner.call('saLckFinalize', { lckHandle })).rc, sa.SA_AIS_OK)
  })

  it('makes two connections count as one process only if the names match and neither has a pid', () => {
    const { cluster } = fakeCluster(new FakeCpg(), 1)
    let connection = 0
    const processFor = (pid: number, processName?: string) =>
      Object.assign(new SaClient(cluster, pid, ++connection), { processName }).run(callingProcess)
    assert.notEqual(processFor(0), processFor(0, 'connection 1'))
    assert.notEqual(processFor(7, '7'), processFor(0, '7'))
    assert.equal(processFor(0, 'a'), processFor(0, 'a'))
  })
})
