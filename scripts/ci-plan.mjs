// Prints the jobs of one run of CI (test-rotation.mjs), one per line, each after the step of .ci/run that runs it:
// `fast`, `slow`, `mutations`, `interop` or `script`. The first line is `share K/N`.
// usage: node scripts/ci-plan.mjs [--all | --share K]    by default, the number of commits selects the share
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { jobsOfRun, ROTATING, SHARES } from './test-rotation.mjs'
import { tierOf } from './test-tiers.mjs'

/** About as many commits as are pushed at once. */
const RECENT_COMMITS = 100

const root = fileURLToPath(new URL('..', import.meta.url))

/** @type {(...args: string[]) => string} */
const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8' })

/**
 * @param {string[]} args
 * @returns {number | 'all'}
 */
function shareOf(args) {
  const text = args.join(' ')
  if (text === '') return (Number(git('rev-list', '--count', 'HEAD')) % SHARES) + 1
  if (text === '--all') return 'all'
  const share = Number(/^--share[ =](\d+)$/.exec(text)?.[1])
  if (share >= 1 && share <= SHARES) return share
  console.error(`the options are --all, or --share K with K from 1 to ${SHARES}; not '${text}'`)
  process.exit(2)
}

/** @returns {string[]} the latest first */
function changedTests() {
  const files = git('log', `--max-count=${RECENT_COMMITS}`, '--name-only', '--format=')
  return files.match(/^test\/.*(?=\.test\.ts$)/gm) ?? []
}

/**
 * Whether the minimal system may skip some of the file's tests.
 * @param {string} test
 * @returns {boolean}
 */
function hasRequirements(test) {
  return /\bskip\b|\/requirements\.js/.test(readFileSync(join(root, `${test}.test.ts`), 'utf8'))
}

/**
 * @param {string} job
 * @returns {string}
 */
function stepOf(job) {
  if (!job.startsWith('test/')) return 'script'
  return job.startsWith('test/mutations/') ? 'mutations' : tierOf(job)
}

const share = shareOf(process.argv.slice(2))
const tests = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter(file => file.endsWith('.test.ts'))
  .map(file => `test/${file.replace(/\.test\.ts$/, '')}`)
  .sort()
const jobs = share === 'all' ? [...new Set([...tests, ...ROTATING.keys()])] : jobsOfRun(tests, share, changedTests())
console.log(`share ${share === 'all' ? '1/1' : `${share}/${SHARES}`}`)
for (const job of jobs) {
  // The minimal system runs the rest of the fast tier, and the script `test` all of it.
  if (stepOf(job) !== 'fast' || (!jobs.includes('test') && hasRequirements(job))) console.log(stepOf(job), job)
}
