import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ClusterView } from '../../../../src/node/health/check/cluster-view.js'
import { stoppedServiceFindings } from '../../../../src/node/health/check/service-findings.js'
import type { ExplainSession } from '../../../../src/node/health/explain/session.js'
import { serviceProblems } from '../../../../src/node/health/server-checks.js'
import { type ReplicaReading, SERVER_READING } from '../../../../src/runtime/observe/metrics.js'

function holding(name: string, bytes: number, limits: Partial<ReplicaReading['size']>): ReplicaReading {
  const none = { quotaBytes: undefined, volumeBytes: undefined, reserveBytes: undefined }
  return { name, isDurable: true, size: { bytes, limitBytes: 1e9, refusedWrites: 0, ...none, ...limits } }
}

describe('the health check of the coordination services', () => {
  it('reports data that has nearly reached the quota, the volume or the size limit', () => {
    const shortages = (bytes: number, limits: object) =>
      serviceProblems([holding('maps', bytes, limits), holding('queues', 100, limits)], []).shortages
    assert.deepEqual(shortages(799, { quotaBytes: 1000, limitBytes: 1000 }), [])
    assert.deepEqual(shortages(800, { quotaBytes: 1000 }), ['the stored data nearly fills its quota of 1000 bytes'])
    assert.deepEqual(shortages(0, { fullVoters: [3] }), ['the volume of node 3 is full or nearly so'])
    assert.match(`${shortages(900, { limitBytes: 1000 })}`, /^the data of maps nearly fills its size limit/)
  })

  it('counts a server that does not reply as unavailable', () => {
    assert.ok(serviceProblems([{ name: SERVER_READING, notReadyReason: 'no reply', isDurable: false }], []).isBlocked)
  })

  it('is critical if no replica runs although a host has a stored state', async () => {
    const findings = (value: string) =>
      stoppedServiceFindings(
        { stats: { get: async () => ({ value }) } } as unknown as ExplainSession,
        {
          known: [],
        } as unknown as ClusterView,
      )
    assert.deepEqual(await findings('1 0 8 0.5.0\n2 0 8 0.5.0'), [])
    const [finding] = await findings('1 0 8 0.5.0\n2 1 8 0.5.0')
    assert.deepEqual([finding?.status, finding?.nodeIds], ['critical', [2]])
  })
})
