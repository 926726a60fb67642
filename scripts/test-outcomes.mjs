// Turns the events of `node:test` into one outcome for each test, and outcomes into the summary of a run. Files and
// suites have an outcome only if they are skipped, or fail for a reason of their own.
import { inspect } from 'node:util'

/** @typedef {import('node:test/reporters').TestEvent} TestEvent */
/** @typedef {{ skipped?: string, failure?: string, isCancelled?: boolean }} Outcome Empty if the test has passed. */

/** Bounds for the failures at the end of a run, so that they fit into the tail of a log. */
const FAILURES_MAX = 10
const FAILURES_CHARS = 6000

/**
 * Returns a function that must get all events of a run, in order.
 * @param {readonly string[]} files as passed to `run()`
 * @returns {(event: TestEvent) => Outcome | undefined}
 */
export function createOutcomeReader(files) {
  /** @type {string[]} The current test and its suites. */
  const names = []
  /** The end of each file's standard error, which has the cause if its process exits. */
  const stderr = new Map(files.map(file => [file, '']))
  return ({ type, data }) => {
    if (type === 'test:start') names.splice(data.nesting, names.length, data.name)
    if (type === 'test:stderr') stderr.set(data.file, `${stderr.get(data.file)}${data.message}`.slice(-FAILURES_CHARS))
    if (type !== 'test:pass' && type !== 'test:fail') return undefined
    const isFile = stderr.has(data.name)
    if (type === 'test:fail' && data.todo === undefined) {
      const error = /** @type {Error & { failureType?: string, signal?: string }} */ (data.details.error)
      if (error.failureType === 'subtestsFailed' && !isFile) return undefined
      const title = [...names.slice(0, data.nesting), data.name].join(' > ')
      const text = isFile ? `${error.signal ?? error.message}\n${stderr.get(data.name)}` : inspect(error.cause ?? error)
      const withoutNodeFrames = text.replace(/^ +at .*\bnode:.*[^{\n]\n/gm, '')
      return {
        failure: `✖ ${title}${isFile ? '' : ` (${data.file}:${data.line}:${data.column})`}\n${withoutNodeFrames}`,
        isCancelled: error.failureType === 'cancelledByParent' || error.failureType === 'testAborted',
      }
    }
    // Node.js 20 reports the tests that a pattern leaves out as skipped.
    if (data.skip === 'test name does not match pattern') return undefined
    if (data.skip !== undefined) return { skipped: typeof data.skip === 'string' ? data.skip : 'no reason given' }
    return data.details.type === 'suite' || isFile ? undefined : {}
  }
}

/**
 * A suite that is skipped as a whole counts once, because its tests are never declared.
 * @param {readonly Outcome[]} all
 * @returns {string}
 */
export function countSummary(all) {
  const failed = all.filter(({ failure }) => failure !== undefined).length
  const skipped = all.filter(outcome => outcome.skipped !== undefined).length
  return `${all.length - failed - skipped} passed, ${failed} failed, ${skipped} skipped`
}

/**
 * One line for each reason, and one for the packages that they name (test/support/requirements.ts).
 * @param {readonly Outcome[]} all
 * @returns {string[]}
 */
export function skipSummary(all) {
  const reasons = all.flatMap(({ skipped }) => skipped ?? [])
  const lines = [...new Set(reasons)].map(one => `skipped: ${reasons.filter(each => each === one).length} # ${one}`)
  const packages = [...new Set(reasons.flatMap(reason => reason.match(/(?<=\(package )[^)]+/g) ?? []))].sort()
  return packages.length === 0 ? lines : [...lines, `to run more tests on Debian: apt install ${packages.join(' ')}`]
}

/**
 * The errors of the failed tests. Cancelled tests appear only if no other failure explains them. Errors that are too
 * long for the tail of a log are followed by an excerpt.
 * @param {readonly Outcome[]} all
 * @returns {string[]}
 */
export function failureSummary(all) {
  const causes = all.filter(({ failure, isCancelled }) => failure !== undefined && !isCancelled)
  const texts = (causes.length > 0 ? causes : all).flatMap(({ failure }) => failure ?? [])
  if (texts.join('').length <= FAILURES_CHARS) return texts
  const first = texts.slice(0, FAILURES_MAX)
  const half = Math.floor(FAILURES_CHARS / first.length / 2)
  const excerpts = first.map(text =>
    text.length > 2 * half ? `${text.slice(0, half)}\n[...]\n${text.slice(-half)}` : text,
  )
  return [...texts, `in short, ${first.length} of ${texts.length} failures:`, ...excerpts]
}
