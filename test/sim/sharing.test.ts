// Locks, maps and queues of programs through random histories: what docs/reference/coordination.md promises holds, and
// everything that can happen does. What breaks when a rule is missing: mutations/coordination.test.ts.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SharingHistory } from '../support/coordination/sharing-history.js'

const CAMPAIGN = fileURLToPath(new URL('../support/coordination/sharing-campaign.js', import.meta.url))
const HISTORIES = 18
/** Each of these must occur, or its checks have not run. */
const EVENTS = [
  ...['blocks', 'freezes', 'overflows', 'partitions', 'kills', 'clean stops', 'stops of all nodes', 'clock steps'],
  ...['grants', 'fenced writes', 'losses by time to live', 'losses by partition'],
  ...['transactions', 'failed conditions', 'linearizable objects', 'watched changes', 'resumed watches'],
  ...['remaining times', 'expired entries', 'redeliveries', 'backoffs', 'repeated puts', 'dead letters'],
]

describe('programs that share things', () => {
  it('keep what they were promised while nodes die and rings break', () => {
    // In processes of their own, because the test runner's hooks make promises several times slower.
    const { status, stdout } = spawnSync(process.execPath, [CAMPAIGN, `${HISTORIES}`], { encoding: 'utf8' })
    assert.equal(status, 0, stdout)
    for (const name of EVENTS) assert.match(stdout, new RegExp(`[:,] ${name} \\d`))
  })

  for (const kind of ['embedded', 'server'] as const) {
    it(`use all services at once on a ring that breaks and merges (${kind})`, () =>
      new SharingHistory(1, undefined, {
        kind,
        services: ['locks', 'maps', 'queues'],
        faults: ['partition', 'kill'],
      }).run())
  }

  it('have the same history for the same seed', async () => {
    const storyOf = async (): Promise<readonly string[]> => {
      const lines: string[] = []
      await new SharingHistory(1, line => lines.push(line), { kind: 'server', isDurable: true }).run()
      return lines
    }
    assert.deepEqual(await storyOf(), await storyOf())
  })
})
