// A reporter for node's test runner: one line of JSON for each test, with `skipped` (the reason) or `failure` (place,
// name and error) if it did not pass. Tests that a pattern left out, which Node 20 reports as skipped, have none. Files
// and suites have one only if they are skipped, or fail for a reason of their own.
import { inspect, stripVTControlCharacters } from 'node:util'

/** @typedef {{ skipped?: string, failure?: string, isCancelled?: boolean }} Outcome */

/** Bounds for the failures at the end of a run, so that they fit into the tail of a log. */
const FAILURES_MAX = 10
const FAILURES_CHARS = 6000

export default async function* outcomes(events) {
  /** The current test and its suites. */
  const names = []
  /** The end of each file's standard error, which has the cause if its process exits. */
  const stderr = new Map()
  for await (const { type, data } of events) {
    const file = data?.file?.split('/').at(-1)
    if (type === 'test:start') names.splice(data.nesting, names.length, data.name)
    if (type === 'test:stderr') stderr.set(file, `${stderr.get(file) ?? ''}${data.message}`.slice(-FAILURES_CHARS))
    if (type !== 'test:pass' && type !== 'test:fail') continue
    const outcome = outcomeOf(data, names.slice(0, data.nesting), stderr.get(file))
    if (outcome !== undefined) yield `${JSON.stringify(outcome)}\n`
  }
}

function outcomeOf({ name, file, line, column, skip, todo, details: { type, error } }, suites, stderr = '') {
  if (skip === 'test name does not match pattern') return undefined
  if (skip !== undefined) return { skipped: skip === true ? 'no reason given' : skip }
  const isFile = /\.test\.m?js$/.test(name)
  if (error === undefined || todo || error.failureType === 'subtestsFailed')
    return type === 'suite' || isFile ? undefined : {}
  const text = isFile ? `${error.signal ?? error.message}\n${stderr}` : inspect(error.cause ?? error)
  return {
    failure: `✖ ${[...suites, name].join(' > ')} (${file}:${line}:${column})\n${text.replace(/^ +at .*\bnode:.*[^{\n]\n/gm, '')}`,
    isCancelled: error.failureType === 'cancelledByParent',
  }
}

/**
 * Classifies a line of the `spec` reporter: `routine` for suites, counts and tests that did not fail, `failure` for the
 * name of a failed test, `errors` for the heading of the errors at the end, and `output` for everything else.
 * @param {string} line
 * @returns {'routine' | 'failure' | 'errors' | 'output'}
 */
export function kindOfLine(line) {
  const text = stripVTControlCharacters(line).trim()
  if (text === '✖ failing tests:') return 'errors'
  if (text.startsWith('✖ ')) return 'failure'
  return /^([✔▶﹣] |ℹ \w+ [\d.]+$|$)/.test(text) ? 'routine' : 'output'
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

/** The beginning and the end of each failure. Cancelled tests appear only if no other failure explains them. */
export function failureSummary(all) {
  const failed = all.filter(({ failure }) => failure !== undefined)
  const causes = failed.filter(({ isCancelled }) => !isCancelled)
  const shown = (causes.length > 0 ? causes : failed).slice(0, FAILURES_MAX)
  const half = Math.floor(FAILURES_CHARS / shown.length / 2)
  const texts = shown.map(({ failure }) =>
    failure.length > 2 * half ? `${failure.slice(0, half)}\n[...]\n${failure.slice(-half)}` : failure,
  )
  return failed.length > shown.length ? [...texts, `and ${failed.length - shown.length} more`] : texts
}
