// Decides in which order test files start, and how many run at a time. interop-schedule.mjs has the interoperation
// tests.
import { availableParallelism } from 'node:os'
import { groupsOf } from './test-tiers.mjs'

/** Three more processes than cores, because many tests wait for a timeout of the protocol. */
export const CONCURRENCY = Math.min(availableParallelism() + 3, 8)

/**
 * Groups and mutations mostly compute, so they are spread among the files that also wait, largest first. Half of those
 * files are left for the end, so that no long job runs alone.
 */
function inStartOrder(groups) {
  const computes = group => group.length > 1 || group[0].startsWith('test/mutations/')
  const computing = groups.filter(computes).sort((a, b) => b.length - a.length)
  const others = groups.filter(group => !computes(group))
  const spread = (list, end) => list.map((group, index) => ({ group, at: (end * index) / list.length }))
  return [...spread(computing, 0.5), ...spread(others, 1)].sort((a, b) => a.at - b.at).map(({ group }) => group)
}

/**
 * The tests of each process, in start order. A name pattern finds no test inside a group.
 * @param {readonly string[]} tests
 * @param {boolean} hasNamePattern
 * @returns {string[][]}
 */
export function scheduleOf(tests, hasNamePattern) {
  return inStartOrder(hasNamePattern ? tests.map(test => [test]) : groupsOf(tests))
}
