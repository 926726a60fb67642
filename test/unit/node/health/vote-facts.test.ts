import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { VoteInfo } from '../../../../src/connection/core/votequorum.js'
import type { MapValue } from '../../../../src/engine/config/map.js'
import { voteFacts } from '../../../../src/node/health/explain/quorum.js'

const INFO: VoteInfo = {
  nodeId: 1,
  state: 'member',
  votes: 1,
  expectedVotes: 3,
  highestExpected: 3,
  totalVotes: 1,
  quorum: 2,
  quorate: false,
  twoNode: false,
  waitForAll: false,
  lastManStanding: false,
  autoTieBreaker: true,
  allowDownscale: false,
  device: {
    name: '',
    votes: 1,
    registered: false,
    alive: false,
    castsVote: false,
    masterWins: false,
    hasExtraInfo: false,
  },
}

function facts(values: Readonly<Record<string, string | number>>, info = INFO) {
  const get = async (key: string): Promise<MapValue | undefined> => {
    const value = values[key]
    if (value === undefined) return undefined
    return typeof value === 'string' ? { type: 'str', value } : { type: 'u32', value }
  }
  return voteFacts(info, { get })
}

describe('the data that explains a quorum decision', () => {
  it('includes a configured quorum device, even if its daemon is not connected', async () => {
    assert.equal((await facts({})).device, undefined)
    const { device } = await facts({ 'quorum.device.model': 'net' })
    assert.deepEqual([device?.registered, device?.usable, device?.votes], [false, true, 1])
    const off = await facts({ 'quorum.device.model': 'net', 'runtime.votequorum.qdevice_can_operate': 0 })
    assert.equal(off.device?.usable, false)
  })

  it('includes the tie-breaker nodes', async () => {
    const ends = { 'runtime.votequorum.lowest_node_id': 2, 'runtime.votequorum.highest_node_id': 7 }
    const deciding = async (type: number, more = {}) =>
      (await facts({ 'runtime.votequorum.atb_type': type, ...more })).deciding
    assert.deepEqual(await deciding(1, ends), [2])
    assert.deepEqual(await deciding(2, ends), [7])
    assert.deepEqual(await deciding(3, { ...ends, 'quorum.auto_tie_breaker_node': '3  2' }), [3, 2])
    assert.deepEqual(await deciding(1), [])
  })
})
