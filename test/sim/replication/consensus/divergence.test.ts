import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { COMPARABLE_ENTRIES, RecentChecksums } from '../../../../src/replication/consensus/recent-checksums.js'
import { loadCode } from '../../../support/replication/search/code.js'
import { DIVERGENCE_HISTORIES, withOddDisk } from '../../../support/replication/search/divergence-histories.js'
import { MODES } from '../../../support/replication/search/modes.js'

const code = await loadCode()

describe('when the logs of replicas have diverged,', () => {
  for (const [name, play] of Object.entries(DIVERGENCE_HISTORIES)) it(name, () => play(code))

  for (const [name, words] of Object.entries({
    durable: 'in a replica group with disks',
    maps: 'in the map service',
    locks: 'in the lock service',
    'c-daemon': 'on nodes that run the C daemon',
    quorum: 'in a service that takes its quorum from votequorum',
  })) {
    it(`the diverged replica halts and keeps its files ${words}`, () => {
      for (const commands of ['XY', 'XYZ', 'VWXYZ']) {
        for (const [odd, how] of [
          [1, undefined],
          [2, 'kill'],
          [3, undefined],
        ] as const) {
          const cluster = withOddDisk(code, MODES[name]!, odd, commands, how)
          const stored = cluster.storedStateOf(odd)
          // Without it, the locks would recover under another state id, which replaces all logs from before.
          cluster.newRing().start(name === 'locks' ? [...new Set([odd, 1, 2, 3])] : [1, 2, 3])
          cluster.assertOutcomes(...[1, 2, 3].map(node => (node === odd ? 'halted' : 'serves abcd')))
          assert.equal(cluster.storedStateOf(odd), stored)
        }
      }
    })
  }
})

describe('the recent checksums of a replicated log', () => {
  it('cover all uncommitted entries, and a bounded number of committed ones', () => {
    const checksums = new RecentChecksums(5, [5, 0])
    const last = 10 * COMPARABLE_ENTRIES
    const committed = last - 3 * COMPARABLE_ENTRIES
    for (let index = 6; index <= last; index++) checksums.add([index, 0], Math.min(index - 1, committed))
    for (let index = committed - COMPARABLE_ENTRIES; index <= last; index++)
      assert.equal(checksums.at(index)?.[0], index)
    assert.deepEqual([checksums.at(COMPARABLE_ENTRIES), checksums.at(last + 1)], [undefined, undefined])
  })
})
