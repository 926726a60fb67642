// Decides which test files run together, and how many at a time. interop-schedule.mjs has the interoperation tests.
import { availableParallelism } from 'node:os'
import { groupsOf } from './test-groups.mjs'

/** Three more processes than cores, because many tests wait for a timeout of the protocol. */
const CONCURRENCY = Math.min(availableParallelism() + 3, 8)
/** A file of simulations takes about as long as this many files of unit tests. */
const SIMULATION_WEIGHT = 10
/** Unit tests that take over ten seconds, mostly in real timeouts. */
const LONG_TESTS = /^test\/unit\/(stored-state|cli\/services|.*\/(start|restarts|stop-of-all|upgrade))$/

/**
 * Starts long jobs first. Simulations and groups mostly compute, so they are spread among the files that also wait.
 * Half of those are left for the end, so that no long job runs alone.
 */
function inStartOrder(groups) {
  const computes = group => group.length > 1 || !group[0].startsWith('test/unit/')
  const weight = group => group.length * (group[0].startsWith('test/sim/') ? SIMULATION_WEIGHT : 1)
  const computing = groups.filter(computes).sort((a, b) => weight(b) - weight(a))
  const others = groups.filter(group => !computes(group))
  const long = others.filter(([test]) => LONG_TESTS.test(test))
  const short = others.filter(group => !long.includes(group))
  const spread = (list, end) => list.map((group, index) => ({ group, at: (end * index) / list.length }))
  return [...spread(long, 0.3), ...spread(computing, 0.5), ...spread(short, 1)]
    .sort((a, b) => a.at - b.at)
    .map(({ group }) => group)
}

/** Groups of tests in their start order, and how many run at a time. A name pattern finds no test inside a group. */
export function batchOf(root, tests, hasNamePattern = false) {
  const groups = hasNamePattern ? tests.map(test => [test]) : groupsOf(root, tests)
  return { tests: inStartOrder(groups), concurrency: CONCURRENCY, isOrdered: true }
}
