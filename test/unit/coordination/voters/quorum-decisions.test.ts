import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { ClusterContext } from '../../../../src/connection/core/context.js'
import { EventStream } from '../../../../src/connection/core/event-stream.js'
import type { ClusterHandle } from '../../../../src/connection/core/handle.js'
import type { QuorumTrackEvent } from '../../../../src/connection/core/quorum.js'
import { QuorumDecisions } from '../../../../src/coordination/voters/quorum-decisions.js'

async function listening(provider: string | undefined) {
  const events = new EventStream<QuorumTrackEvent>('quorum', async () => {})
  const cluster = {
    context: new ClusterContext(),
    once: () => {},
    cmap: { get: async () => ({ value: provider }) },
    quorum: { hasProvider: async () => provider !== undefined, track: async () => events },
  } as unknown as ClusterHandle
  const listen = async () => {
    const heard: string[] = []
    await QuorumDecisions.of(cluster).listen((seq, isQuorate) => heard.push(`${seq} ${isQuorate}`))
    return heard
  }
  const report = (seq: number, quorate: boolean) => {
    events.push({ type: 'quorum', ring: { nodeId: 1, seq }, quorate, members: [1] })
    return turn()
  }
  return { events, listen, report, heard: await listen() }
}

describe('the quorum decisions reported to a replica', () => {
  it('declare all rings quorate if there is no quorum provider', async () => {
    assert.deepEqual((await listening(undefined)).heard, ['0 true'])
  })

  it('never declare all rings quorate if there is a quorum provider', async () => {
    const { report, heard } = await listening('corosync_votequorum')
    await report(0, true)
    assert.deepEqual(heard, [])
  })

  it('do not carry over to a new ring for which the quorum device has not voted', async () => {
    const { events, listen, report, heard } = await listening('corosync_votequorum')
    await report(8, true)
    events.push({ type: 'nodes', ring: { nodeId: 1, seq: 9 }, members: [1], joined: [], left: [2] })
    await turn()
    assert.deepEqual(await listen(), ['8 true'])
    await report(9, false)
    assert.deepEqual(heard, ['8 true', '9 false'])
  })

  it('report a loss of quorum under the YKD provider only if the vote on that ring fails', async () => {
    const { report, heard } = await listening('corosync_ykd')
    for (const [seq, quorate] of [
      [8, false],
      [8, true],
      [9, false],
      [10, false],
      [10, true],
    ] as const) {
      await report(seq, quorate)
    }
    assert.deepEqual(heard, ['8 true', '9 false', '10 true'])
  })

  it('are revoked when the connection to the quorum service is lost', async () => {
    const { events, report, heard } = await listening('corosync_votequorum')
    await report(8, true)
    events.end(new Error('lost'))
    await turn()
    assert.deepEqual(heard, ['8 true', '8 false'])
  })
})
