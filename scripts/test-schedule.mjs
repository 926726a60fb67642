// Decides which test files run together, and how many at a time.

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
export function batchesOf(tests) {
  // Many tests wait for a timeout of the protocol, so three files keep two cores busy.
  if (!tests.some(test => test.startsWith('test/interop/'))) return [{ tests, concurrency: 3 }]
  const others = tests.filter(test => !WAITING_TESTS.includes(test))
  // By its name, this long file would start near the end, and then run alone.
  const rank = test => (test === 'test/interop/upgrade' ? 0 : 1)
  return [
    { tests: WAITING_TESTS.filter(test => tests.includes(test)), concurrency: 4, isOrdered: true },
    // Real C daemons need spare processor time.
    { tests: others.sort((a, b) => rank(a) - rank(b)), concurrency: 2, isOrdered: true },
  ].filter(batch => batch.tests.length > 0)
}
