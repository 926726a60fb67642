// A ring of ours under cuts that last: what one node sends does not reach another, or two of three do not hear each
// other. The ring settles within a stated number of configuration changes, then nothing changes any more, and healing
// makes it whole. `npm run bench cuts` measures the same beside the C engine.
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import {
  type Change,
  type CutPattern,
  inOneRing,
  lastChangeMs,
  measureCut,
  membersAgree,
  type NodeReport,
} from '../support/testbed/cuts.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** Long enough for a busy machine: a token that is lost for want of processor time would be a change as well. */
const [TOKEN_MS, CONSENSUS_MS] = [1000, 1200]
const TIMERS = `  token: ${TOKEN_MS}\n  token_coefficient: 0\n  consensus: ${CONSENSUS_MS}\n`
const ROUND_MS = TOKEN_MS + CONSENSUS_MS
/**
 * Detecting the token loss and reaching consensus take one round. A representative that cannot be heard waits for its
 * commit token meanwhile, and reaches consensus a round later. The third round allows for messages in flight and a slow
 * machine.
 */
const SETTLE_MS = 3 * ROUND_MS
/**
 * Healing takes one change. Two nodes that consider each other failed may each need a ring of their own first, to clear
 * that.
 */
const MAX_CHANGES_OF_HEALING = 2
/** After settling, the membership must not change for this time. */
const QUIET_MS = 8000
/**
 * The minimum fraction of quarter-second slots in which a majority member received messages of others. A busy machine
 * may miss a few.
 */
const SERVED_SHARE_MIN = 0.9

interface Expected {
  readonly pattern: CutPattern
  /** The number of configurations that the cut may cause on a node: one without the unreachable nodes, or none. */
  readonly changes: number
}

const EXPECTED: readonly Expected[] = [
  { pattern: { nodes: 3, cuts: [[1, 2]] }, changes: 1 },
  // The token does not go this way, and what is missing is sent again by node 1.
  { pattern: { nodes: 3, cuts: [[3, 2]] }, changes: 0 },
  { pattern: { nodes: 3, cuts: [[1, 2], [2, 1]] }, changes: 1 }, // biome-ignore format: a pair
]

/** All rings at the same time: each is idle but for the small messages that are counted. */
const measurements = interopSkip()
  ? []
  : EXPECTED.map(({ pattern }) =>
      measureCut({
        pattern,
        kinds: Array.from({ length: pattern.nodes }, () => 'ours' as const),
        ring: { transport: 'udpu', totem: TIMERS },
        cutMs: SETTLE_MS + QUIET_MS,
        quietMs: QUIET_MS,
        healMs: SETTLE_MS + QUIET_MS,
      }),
    )
// A measurement that fails is reported by the tests that wait for it.
for (const measurement of measurements) measurement.catch(() => {})

for (const [i, { pattern, changes }] of EXPECTED.entries())
  describe(`a ring of ${pattern.nodes} of our daemons that keeps losing all packets ${lostPaths(pattern)}`, {
    skip: interopSkip(),
  }, () => {
    let reports: NodeReport[]

    before(async () => {
      reports = await measurements[i]!
      for (const { ended } of reports) assert.equal(ended, undefined)
    })

    it(`becomes stable within ${SETTLE_MS} ms, with ${changes === 0 ? 'no' : `at most ${changes}`} membership change`, t => {
      boundedChanges(reports, 'whileCut', changes, line => t.diagnostic(line))
    })

    it('leaves no node reporting members that are in another ring', t => {
      const story = reports.map(({ node, members }) => `node ${node} has members ${members.join(' ')}`).join('; ')
      t.diagnostic(story)
      assert.ok(membersAgree(reports), story)
    })

    it('keeps a majority that exchanges messages', t => {
      const share = Math.max(...reports.map(({ quietService }) => quietService.share))
      const story = `messages of others in ${Math.round(share * 100)} % of the last ${QUIET_MS} ms`
      t.diagnostic(story)
      assert.ok(share >= SERVED_SHARE_MIN, story)
    })

    it(`is one ring after the network is repaired, with at most ${MAX_CHANGES_OF_HEALING} membership changes`, t => {
      boundedChanges(reports, 'afterHealing', changes === 0 ? 0 : MAX_CHANGES_OF_HEALING, line => t.diagnostic(line))
      assert.ok(inOneRing(reports))
    })
  })

function lostPaths({ cuts }: CutPattern): string {
  return cuts.map(([from, to]) => `from node ${from} to node ${to}`).join(' and ')
}

function boundedChanges(
  reports: readonly NodeReport[],
  when: 'whileCut' | 'afterHealing',
  most: number,
  say: (line: string) => void,
): void {
  const within = (changes: readonly Change[]) => changes.length <= most && lastChangeMs(changes) <= SETTLE_MS
  const stories = reports.map(
    report => `node ${report.node}: ${report[when].length} changes, the last after ${lastChangeMs(report[when])} ms`,
  )
  for (const story of stories) say(story)
  assert.ok(
    reports.every(report => within(report[when])),
    stories.join('; '),
  )
}
