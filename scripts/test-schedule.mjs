// Decides which test files run together, and how many at a time.
import { availableParallelism } from 'node:os'
import { groupsOf } from './test-groups.mjs'

/** Two more processes than cores, because many tests wait for a timeout of the protocol. */
const CONCURRENCY = Math.min(availableParallelism() + 2, 8)
/** Unit tests that take over ten seconds, mostly in real timeouts. */
const LONG_TESTS =
  /^test\/unit\/(manual|stored-state|cli\/services|.*\/(start|restarts|stop-of-all|upgrade|service-voters))$/

/**
 * Starts long jobs first. Simulations and groups only compute, so they are spread among the files that also wait. The
 * last fifth of those is left for the end, so that no long job runs alone.
 */
function inStartOrder(groups) {
  const computes = group => group.length > 1 || !group[0].startsWith('test/unit/')
  const computing = groups.filter(computes).sort((a, b) => b.length - a.length)
  const others = groups.filter(group => !computes(group))
  const long = others.filter(([test]) => LONG_TESTS.test(test))
  const short = others.filter(group => !long.includes(group))
  const spread = (list, end) => list.map((group, index) => ({ group, at: (end * index) / list.length }))
  return [...spread(long, 0.3), ...spread(computing, 0.8), ...spread(short, 1)]
    .sort((a, b) => a.at - b.at)
    .map(({ group }) => group)
}

/**
 * Interoperation tests that mostly wait for timeouts, longest first. Each uses about a third of a core, so three of
 * them disturb a fourth no more than one test that floods a ring or builds a package.
 */
const WAITING_TESTS = [
  'pacemaker',
  'votequorum',
  'libraries',
  'cpg-transcripts',
  'notifyd',
  'failure-detection',
  'reload',
  'defaults',
  'nodelists',
  'old-files',
  'managers',
  'qdevice',
].map(name => `test/interop/${name}`)

/** Splits tests into batches that run one after the other. With `isOrdered`, the files start in the given order. */
export function batchesOf(root, tests) {
  if (!tests.some(test => test.startsWith('test/interop/'))) {
    return [{ tests: inStartOrder(groupsOf(root, tests)), concurrency: CONCURRENCY, isOrdered: true }]
  }
  const others = tests.filter(test => !WAITING_TESTS.includes(test))
  // By its name, this long file would start near the end, and then run alone.
  const rank = test => (test === 'test/interop/upgrade' ? 0 : 1)
  return [
    { tests: WAITING_TESTS.filter(test => tests.includes(test)), concurrency: 4, isOrdered: true },
    // Real C daemons need spare processor time.
    { tests: others.sort((a, b) => rank(a) - rank(b)), concurrency: 2, isOrdered: true },
  ].filter(batch => batch.tests.length > 0)
}
