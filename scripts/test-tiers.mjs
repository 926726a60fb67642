// The folder of a test file decides its tier, and whether it shares a process. Most files would otherwise spend more
// time on loading and compiling src/ than on their tests.

/** The folders of test/ by tier, in the order in which the tiers run. .ci/run names those of the slow one. */
export const TIERS = {
  fast: ['unit', 'isolated'],
  slow: ['sim', 'integration', 'mutations'],
  interop: ['interop'],
}

/** The files below each of these folders share a process. Every other file has its own. */
const SHARED_FOLDER = /^test\/(sim(\/(coordination|failover|replication))?|unit(\/connection\/embedded|\/[^/]+)?)\//

/**
 * Throws for a test that is in no tier, because it would never run.
 * @param {string} test
 * @returns {string}
 */
export function tierOf(test) {
  const tier = Object.keys(TIERS).find(name => TIERS[name].includes(test.split('/')[1]))
  if (tier !== undefined) return tier
  throw new Error(`${test}.test.ts is in no tier; move it to test/{${Object.values(TIERS).flat()}}`)
}

/**
 * Splits tests into lists that each run in one process.
 * @param {readonly string[]} tests
 * @returns {string[][]}
 */
export function groupsOf(tests) {
  const groups = new Map()
  for (const test of tests) {
    const key = SHARED_FOLDER.exec(test)?.[0] ?? test
    groups.set(key, [...(groups.get(key) ?? []), test])
  }
  return [...groups.values()]
}
