// Locks, maps and queues of programs through random histories: what docs/reference/coordination.md promises holds, and
// everything that can happen does. What breaks when a rule is missing: mutations/coordination.test.ts.

import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Focus } from '../../support/coordination/history/setup.js'
import { SharingHistory } from '../../support/coordination/sharing-history.js'

const CAMPAIGN = fileURLToPath(new URL('../../support/coordination/sharing-campaign.js', import.meta.url))
/** These seeds include the rare events, such as a resumed watch. */
const [FIRST_SEED, HISTORIES] = [166, 18]
/** Each of these must occur, or its checks have not run. */
const EVENTS = [
  ...['blocks', 'freezes', 'overflows', 'partitions', 'kills', 'clean stops', 'stops of all nodes', 'clock steps'],
  ...['grants', 'fenced writes', 'losses by time to live', 'losses by partition'],
  ...['transactions', 'failed conditions', 'linearizable objects', 'watched changes', 'resumed watches'],
  'cleared prefixes',
  ...['remaining times', 'expired entries', 'redeliveries', 'backoffs', 'repeated puts', 'dead letters'],
]

describe('simulated clients of locks, maps and queues', () => {
  it('keep the documented guarantees during node crashes and partitions', async () => {
    // In a campaign worker, because the test runner's hooks make promises several times slower.
    const worker = fork(CAMPAIGN, ['work', `${FIRST_SEED}`, `${FIRST_SEED + HISTORIES - 1}`, '1'], { execArgv: [] })
    const results: { counts: Record<string, number>; fault?: string }[] = []
    worker.on('message', (result: (typeof results)[number]) => results.push(result))
    assert.deepEqual(await once(worker, 'close'), [0, null])
    assert.equal(results.length, HISTORIES)
    for (const { fault } of results) assert.equal(fault, undefined)
    const happened = results.flatMap(({ counts }) => Object.keys(counts))
    for (const name of EVENTS) assert.ok(happened.includes(name), name)
  })

  const allServices: Focus = { services: ['locks', 'maps', 'queues'], faults: ['partition', 'kill'] }

  it('use all services at once on a ring that partitions and merges', () =>
    new SharingHistory(1, undefined, { ...allServices, kind: 'embedded' }).run())

  it('produce the same history for the same seed when they use all services through servers', async () => {
    const storyOf = async (): Promise<readonly string[]> => {
      const lines: string[] = []
      await new SharingHistory(1, line => lines.push(line), { ...allServices, kind: 'server', isDurable: true }).run()
      return lines
    }
    assert.deepEqual(await storyOf(), await storyOf())
  })
})
