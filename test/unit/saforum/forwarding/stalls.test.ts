// corosync-ts/sa while its connection to the coordination server is stalled (spec: sa-calls 7). The client's timers
// run on a manual clock.

import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { it, mock, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SYSTEM_TIMERS } from '../../../../src/connection/core/timers.js'
import * as sa from '../../../../src/sa.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const TIMEOUT = { rc: sa.SA_AIS_ERR_TIMEOUT }
const QUEUE = { creationFlags: sa.SA_MSG_QUEUE_PERSISTENT, size: [9], retentionTime: 0n }
const MESSAGE = { type: 5, version: 0, priority: 0, data: Uint8Array.of(1) }

interface Stall {
  socket(): Socket
  /** Fires the client's pending timers, `rounds` times. */
  fire(rounds: number): void
  /** Later initializations use the server's own process. */
  useServer(): void
}

function scenario(service: string, steps: (stall: Stall) => Promise<void>) {
  return async (t: TestContext) => {
    const { shared, run } = await CoordinationServers.start(t)
    await run(Promise.all(shared.options.map(async ({ replicaOf }) => (await replicaOf(service))!.sync())))
    const cluster = shared.program(1)
    t.after(() => cluster.close())
    const due = new Set<() => void>()
    const after = (_: number, act: () => void) => {
      const timer = { cancel: () => due.delete(act), unref: () => timer }
      due.add(act)
      return timer
    }
    Object.assign(cluster.context, { timers: { ...SYSTEM_TIMERS, after } })
    const connect = t.mock.method(Socket.prototype, 'connect')
    sa.saUseCluster(cluster)
    await run(
      steps({
        socket: () => connect.mock.calls[0]!.this as Socket,
        fire: rounds => {
          for (let round = 0; round < rounds; round++) for (const act of [...due]) if (due.delete(act)) act()
        },
        useServer: () => sa.saUseCluster(shared.options[0]!.calls!.cluster),
      }),
    )
  }
}

async function leaveReplyUnread(socket: Socket) {
  socket.pause()
  // A paused client reads nothing, so watch the server write the reply.
  const write = mock.method(Socket.prototype, 'write')
  while (!write.mock.calls.some(call => String(call.arguments[0]).includes('"result"'))) await nextTurn()
  write.mock.restore()
}

async function openQueue() {
  const { msgHandle = 0n } = await sa.saMsgInitialize({}, VERSION)
  for (;;) {
    const { rc, queueHandle = 0n } = await sa.saMsgQueueOpen(msgHandle, 'a', QUEUE, sa.SA_MSG_QUEUE_CREATE)
    if (rc !== sa.SA_AIS_ERR_BUSY) return { msgHandle, queueHandle }
  }
}

async function locker() {
  const { lckHandle = 0n } = await sa.saLckInitialize({}, VERSION)
  const { lockResourceHandle = 0n } = await sa.saLckResourceOpen(lckHandle, 'a', sa.SA_LCK_RESOURCE_CREATE)
  const lock = (timeout?: bigint) => sa.saLckResourceLock(lockResourceHandle, sa.SA_LCK_EX_LOCK_MODE, 0, 0n, timeout)
  return { lckHandle, lock }
}

it(
  'an SA Forum message is redelivered if its client dies before reading it from the server connection',
  scenario('sa messages', async ({ socket, useServer }) => {
    const { msgHandle, queueHandle } = await openQueue()
    await sa.saMsgMessageSend(msgHandle, 'a', MESSAGE)
    sa.saMsgMessageGet(queueHandle)
    await leaveReplyUnread(socket())
    useServer()
    // Finalizing submits all acknowledgements that are due.
    await sa.saMsgFinalize((await sa.saMsgInitialize({}, VERSION)).msgHandle!)
    socket().destroy()
    assert.equal((await sa.saMsgMessageGet((await openQueue()).queueHandle, 0n)).message?.type, 5)
  }),
)

it(
  'an SA Forum client requeues a message that arrives after the receive timed out, and then gets it once',
  scenario('sa messages', async ({ socket, fire }) => {
    const { msgHandle, queueHandle } = await openQueue()
    await sa.saMsgMessageSend(msgHandle, 'a', MESSAGE)
    const getting = sa.saMsgMessageGet(queueHandle, sa.SA_TIME_ONE_HOUR)
    await leaveReplyUnread(socket())
    fire(2)
    assert.deepEqual(await getting, TIMEOUT)
    socket().resume()
    assert.equal((await sa.saMsgMessageGet(queueHandle)).message?.type, 5)
    await sa.saMsgFinalize(msgHandle)
    assert.deepEqual(await sa.saMsgMessageGet((await openQueue()).queueHandle, 0n), TIMEOUT)
  }),
)

it(
  'an SA Forum client releases a lock whose grant arrives after the request timed out',
  scenario('sa locks', async ({ socket, fire, useServer }) => {
    const locking = (await locker()).lock(sa.SA_TIME_ONE_HOUR)
    await leaveReplyUnread(socket())
    fire(2)
    assert.deepEqual(await locking, TIMEOUT)
    socket().resume()
    useServer()
    assert.equal((await (await locker()).lock()).lockStatus, sa.SA_LCK_LOCK_GRANTED)
  }),
)

it(
  'SA Forum calls with no timeout argument still return while the server is frozen, and can be repeated',
  scenario('sa locks', async ({ socket, fire }) => {
    const { lckHandle, lock } = await locker()
    socket().cork()
    const calls = Promise.all([lock(), sa.saLckDispatch(lckHandle, sa.SA_DISPATCH_ALL)])
    await nextTurn()
    fire(60)
    assert.deepEqual(await calls, [TIMEOUT, { rc: sa.SA_AIS_OK }])
    const repeated = lock()
    socket().uncork()
    assert.equal((await repeated).lockStatus, sa.SA_LCK_LOCK_GRANTED)
  }),
)

it(
  'an SA Forum client keeps waiting for a lock while its server is idle but responsive',
  scenario('sa locks', async ({ fire, useServer }) => {
    const { lckHandle, lock } = await locker()
    useServer()
    const { lockId } = await (await locker()).lock()
    const locking = lock()
    fire(1)
    await nextTurn()
    await sa.saLckOptionCheck(lckHandle)
    fire(60)
    await sa.saLckResourceUnlock(lockId!)
    assert.equal((await locking).lockStatus, sa.SA_LCK_LOCK_GRANTED)
  }),
)
