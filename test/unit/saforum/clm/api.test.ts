import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import {
  SA_CLM_LOCAL_NODE_ID,
  SA_CLM_NODE_JOINED,
  SA_CLM_NODE_LEFT,
  SA_CLM_NODE_NO_CHANGE,
  type SaClmCallbacksT,
  type SaClmClusterNotificationBufferT,
  saClmClusterNodeGet,
  saClmClusterNodeGetAsync,
  saClmClusterTrack,
  saClmClusterTrackStop,
  saClmDispatch,
  saClmFinalize,
  saClmInitialize,
  saClmSelectionObjectGet,
} from '../../../../src/saforum/clm/api.js'
import {
  SA_AIS_ERR_BAD_FLAGS,
  SA_AIS_ERR_BAD_HANDLE,
  SA_AIS_ERR_INIT,
  SA_AIS_ERR_INVALID_PARAM,
  SA_AIS_ERR_LIBRARY,
  SA_AIS_ERR_NO_SPACE,
  SA_AIS_ERR_NOT_EXIST,
  SA_AIS_ERR_TIMEOUT,
  SA_AIS_ERR_VERSION,
  SA_AIS_OK,
  SA_DISPATCH_ALL,
  SA_DISPATCH_BLOCKING,
  SA_TIME_ONE_SECOND,
  SA_TRACK_CHANGES,
  SA_TRACK_CHANGES_ONLY,
  SA_TRACK_CURRENT,
} from '../../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../../src/saforum/common/cluster.js'
import { threePrograms } from '../../../support/coordination/fake-programs.js'
import { fakeCluster, settled, turn } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }

/** The service on the node of that cluster. */
async function initialize(cluster: Cluster, callbacks?: SaClmCallbacksT): Promise<bigint> {
  saUseCluster(cluster)
  const initializing = saClmInitialize(callbacks, VERSION)
  saUseCluster(undefined)
  const { rc, clmHandle, version } = await initializing
  assert.equal(rc, SA_AIS_OK)
  assert.deepEqual(version, VERSION)
  return clmHandle!
}

/** One node with the service. */
async function oneNode(callbacks?: SaClmCallbacksT) {
  const cpg = new FakeCpg()
  const { cluster } = fakeCluster(cpg, 1, { configured: [1] })
  const run = <T>(promise: Promise<T>) => settled(cpg, promise)
  return { cpg, cluster, run, handle: await run(initialize(cluster, callbacks)) }
}

/** Waits until the node reports `count` members, and returns them. */
async function members(cpg: FakeCpg, handle: bigint, count: number): Promise<SaClmClusterNotificationBufferT> {
  for (;;) {
    const { notificationBuffer } = await saClmClusterTrack(handle, SA_TRACK_CURRENT, {})
    if (notificationBuffer?.numberOfItems === count) return notificationBuffer
    await turn(cpg)
  }
}

const WORDS = ['', 'same', 'joined', 'left', 'reconfigured']
const line = ({ viewNumber, notification }: SaClmClusterNotificationBufferT, members?: number) => {
  const nodes = notification.map(
    ({ clusterNode: { nodeId, member }, clusterChange }) =>
      `${nodeId} ${WORDS[clusterChange]}${member ? '' : ' no member'}`,
  )
  return `view ${viewNumber}${members === undefined ? '' : ` of ${members}`}: ${nodes.join(', ')}`
}

describe('the SA Forum cluster membership service (CLM)', () => {
  it('returns the data of member nodes, and calls back in the order of the requests (CLM-1)', async () => {
    const answers: string[] = []
    const views: string[] = []
    const { handle, run } = await oneNode({
      saClmClusterNodeGetCallback: (invocation, node, error) => answers.push(`${invocation} ${node?.nodeId} ${error}`),
      saClmClusterTrackCallback: buffer => views.push(line(buffer)),
    })
    const { rc, clusterNode } = await saClmClusterNodeGet(handle, SA_CLM_LOCAL_NODE_ID, SA_TIME_ONE_SECOND)
    assert.equal(rc, SA_AIS_OK)
    assert.ok(clusterNode!.bootTimestamp > 0n && clusterNode!.bootTimestamp % SA_TIME_ONE_SECOND === 0n)
    assert.deepEqual(
      { ...clusterNode, bootTimestamp: 0n },
      {
        nodeId: 1,
        nodeAddress: { family: 1, value: '' },
        nodeName: '1',
        member: true,
        bootTimestamp: 0n,
        initialViewNumber: 1n,
      },
    )
    const questions = [
      [55n, SA_CLM_LOCAL_NODE_ID],
      [60n, 77],
      [59n, 1],
      [61n, 78],
      [57n, SA_CLM_LOCAL_NODE_ID],
    ] as const
    for (const [invocation, nodeId] of questions) {
      assert.equal((await saClmClusterNodeGetAsync(handle, invocation, nodeId)).rc, SA_AIS_OK)
    }
    const flags = SA_TRACK_CURRENT | SA_TRACK_CHANGES
    const { notificationBuffer } = await saClmClusterTrack(handle, flags, { numberOfItems: 64 })
    assert.deepEqual(notificationBuffer!.notification, [{ clusterNode, clusterChange: SA_CLM_NODE_NO_CHANGE }])
    assert.ok((await saClmSelectionObjectGet(handle)).selectionObject!.pending)
    await saClmDispatch(handle, SA_DISPATCH_ALL)
    assert.deepEqual(answers, ['55 1 1', '60 undefined 7', '59 1 1', '61 undefined 7', '57 1 1'])
    assert.deepEqual(views, [])
    assert.equal((await run(saClmFinalize(handle))).rc, SA_AIS_OK)
    assert.equal((await saClmFinalize(handle)).rc, SA_AIS_ERR_BAD_HANDLE)
  })

  it('accepts a request to stop tracking only while changes are being tracked (CLM-2)', async () => {
    const { handle } = await oneNode({ saClmClusterTrackCallback: () => {} })
    assert.equal((await saClmClusterTrackStop(handle)).rc, SA_AIS_ERR_NOT_EXIST)
    assert.equal((await saClmClusterTrack(handle, SA_TRACK_CURRENT)).rc, SA_AIS_OK)
    assert.equal((await saClmClusterTrackStop(handle)).rc, SA_AIS_ERR_NOT_EXIST)
    assert.equal((await saClmClusterTrack(handle, SA_TRACK_CHANGES)).rc, SA_AIS_OK)
    assert.equal((await saClmClusterTrackStop(handle)).rc, SA_AIS_OK)
    assert.equal((await saClmClusterTrackStop(handle)).rc, SA_AIS_ERR_NOT_EXIST)
  })

  it('refuses contradictory tracking flags, and a buffer of size 0 (CLM-3)', async () => {
    const { handle } = await oneNode()
    for (const flags of [SA_TRACK_CHANGES | SA_TRACK_CHANGES_ONLY, 8, 0]) {
      assert.equal((await saClmClusterTrack(handle, flags)).rc, SA_AIS_ERR_BAD_FLAGS)
    }
    assert.equal((await saClmClusterTrack(handle, SA_TRACK_CURRENT)).rc, SA_AIS_ERR_INIT)
    const none = { numberOfItems: 0 }
    assert.equal((await saClmClusterTrack(handle, SA_TRACK_CURRENT, none)).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saClmClusterTrack(handle, SA_TRACK_CURRENT, null as never)).rc, SA_AIS_ERR_INIT)
    assert.equal((await saClmClusterTrack(0n, SA_TRACK_CURRENT, {})).rc, SA_AIS_ERR_BAD_HANDLE)
  })

  it('times out with a timeout of 0, and refuses an asynchronous call without a callback (CLM-4)', async () => {
    const { handle } = await oneNode({ saClmClusterNodeGetCallback: null as never })
    assert.equal((await saClmClusterNodeGet(handle, 1)).rc, SA_AIS_OK)
    assert.equal((await saClmClusterNodeGet(handle, 1, 0n)).rc, SA_AIS_ERR_TIMEOUT)
    assert.equal((await saClmClusterNodeGet(handle, 1, -1n)).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saClmClusterNodeGet(handle, 2, 1n)).rc, SA_AIS_ERR_INVALID_PARAM)
    assert.equal((await saClmClusterNodeGetAsync(handle, 1n, 1)).rc, SA_AIS_ERR_INIT)
    const other = await saClmInitialize({}, { ...VERSION, releaseCode: 'C' })
    assert.deepEqual(other, { rc: SA_AIS_ERR_VERSION, version: VERSION })
  })

  it('rejects an asynchronous lookup of an impossible node id at once, and queues no callback', async () => {
    const { handle } = await oneNode({ saClmClusterNodeGetCallback: () => {} })
    for (const nodeId of [0, -1, 1.5, 2 ** 32]) {
      assert.equal((await saClmClusterNodeGetAsync(handle, 1n, nodeId)).rc, SA_AIS_ERR_INVALID_PARAM)
    }
    assert.equal((await saClmSelectionObjectGet(handle)).selectionObject!.pending, false)
  })

  it('cancels queued notifications when tracking stops, but no other callbacks', async () => {
    const { a, cpg, run } = await threePrograms(async () => {})
    const called: string[] = []
    const handle = await run(
      initialize(a, {
        saClmClusterTrackCallback: () => called.push('track'),
        saClmClusterNodeGetCallback: () => called.push('node'),
      }),
    )
    await members(cpg, handle, 3)
    await saClmClusterTrack(handle, SA_TRACK_CHANGES)
    cpg.reconfigure([[1], [2, 3]])
    await members(cpg, handle, 1)
    assert.ok((await saClmSelectionObjectGet(handle)).selectionObject!.pending)
    await saClmClusterNodeGetAsync(handle, 1n, 1)
    assert.equal((await saClmClusterTrackStop(handle)).rc, SA_AIS_OK)
    await saClmDispatch(handle, SA_DISPATCH_ALL)
    assert.deepEqual(called, ['node'])
  })

  it('reports each membership view once, with all members or only with the changes (CLM-5)', async () => {
    const { a, b, c, cpg, run } = await threePrograms(async () => {})
    cpg.reconfigure([[1], [2], [3]])
    const [full, delta]: [string[], string[]] = [[], []]
    const into = (lines: string[]): SaClmCallbacksT => ({
      saClmClusterTrackCallback: (buffer, members) => lines.push(line(buffer, members)),
    })
    const trackers = [await run(initialize(a, into(full))), await run(initialize(a, into(delta)))] as const
    const others = [await run(initialize(b)), await run(initialize(c))] as const
    await saClmClusterTrack(trackers[0], SA_TRACK_CHANGES)
    await saClmClusterTrack(trackers[1], SA_TRACK_CHANGES_ONLY)
    cpg.reconfigure([[1, 2, 3]])
    const together = await members(cpg, trackers[0], 3)
    for (const handle of others) assert.deepEqual(await members(cpg, handle, 3), together)
    cpg.crash(cpg.nodes.get(3)!)
    cpg.reconfigure([[1, 2]])
    const rest = await members(cpg, trackers[0], 2)
    assert.deepEqual(await members(cpg, others[0], 2), rest)
    assert.ok(rest.viewNumber > together.viewNumber)
    assert.deepEqual(
      rest.notification,
      together.notification.filter(({ clusterNode }) => clusterNode.nodeId !== 3),
    )

    for (const handle of trackers) await saClmDispatch(handle, SA_DISPATCH_ALL)
    const [first, second] = [together.viewNumber, rest.viewNumber]
    assert.deepEqual(full, [
      `view ${first} of 3: 1 same, 2 joined, 3 joined`,
      `view ${second} of 2: 1 same, 2 same, 3 left no member`,
    ])
    assert.deepEqual(delta, [`view ${first} of 3: 2 joined, 3 joined`, `view ${second} of 2: 3 left no member`])
  })

  it('works on a partitioned node, which agrees with the others after it rejoins', async () => {
    const { a, b, c, cpg, run } = await threePrograms(async () => {})
    const changes: number[][] = []
    const alone = await run(
      initialize(a, {
        saClmClusterTrackCallback: ({ notification }) => changes.push(notification.map(each => each.clusterChange)),
      }),
    )
    const others = [await run(initialize(b)), await run(initialize(c))]
    await saClmClusterTrack(alone, SA_TRACK_CHANGES)
    const nodes = async (handle: bigint, count: number) =>
      (await members(cpg, handle, count)).notification.map(each => each.clusterNode)
    const before = await nodes(others[1]!, 3)
    cpg.reconfigure([[1], [2, 3]])
    assert.deepEqual(await nodes(alone, 1), before.slice(0, 1))
    await nodes(others[0]!, 2)
    await nodes(others[1]!, 2)
    assert.equal((await saClmClusterNodeGet(alone, 2, SA_TIME_ONE_SECOND)).rc, SA_AIS_ERR_INVALID_PARAM)
    cpg.reconfigure([[1, 2, 3]])
    const after = await nodes(alone, 3)
    for (const handle of others) assert.deepEqual(await nodes(handle, 3), after)
    assert.deepEqual(after.slice(1), before.slice(1))
    assert.ok(after[0]!.initialViewNumber > before[0]!.initialViewNumber)
    await saClmDispatch(alone, SA_DISPATCH_ALL)
    assert.deepEqual(
      changes.map(each => each.slice(1)),
      [
        [SA_CLM_NODE_LEFT, SA_CLM_NODE_LEFT],
        [SA_CLM_NODE_JOINED, SA_CLM_NODE_JOINED],
      ],
    )
  })

  it('does not wait for a client that hangs', async () => {
    const { a, b, run } = await threePrograms(async () => {})
    await run(b.cpg.join('corosync-ts clm'))
    const handle = await run(initialize(a))
    const { clusterNode } = await saClmClusterNodeGet(handle, 2, SA_TIME_ONE_SECOND)
    assert.deepEqual([clusterNode!.member, clusterNode!.bootTimestamp], [true, 0n])
  })

  it('reports the number of members when they do not fit in the buffer', async () => {
    const { a, run } = await threePrograms(async () => {})
    const handle = await run(initialize(a))
    const { rc, notificationBuffer } = await saClmClusterTrack(handle, SA_TRACK_CURRENT, { numberOfItems: 2 })
    assert.equal(rc, SA_AIS_ERR_NO_SPACE)
    assert.equal(notificationBuffer!.numberOfItems, 3)
    assert.equal(notificationBuffer!.notification.length, 2)
  })

  it('fails calls after the local node has closed, but can still be finalized', async () => {
    const { handle, cluster, run } = await oneNode()
    const { selectionObject } = await saClmSelectionObjectGet(handle)
    const [waiting, dispatching] = [selectionObject!.wait(), saClmDispatch(handle, SA_DISPATCH_BLOCKING)]
    await run(cluster.close())
    await waiting
    assert.equal((await dispatching).rc, SA_AIS_ERR_LIBRARY)
    assert.equal((await saClmClusterNodeGet(handle, 1, SA_TIME_ONE_SECOND)).rc, SA_AIS_ERR_LIBRARY)
    assert.equal((await run(saClmFinalize(handle))).rc, SA_AIS_OK)
  })
})
