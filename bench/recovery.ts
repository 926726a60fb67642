// Whether Redis, PostgreSQL and nginx return by themselves after everyday faults (recovery/), under this build,
// the previous release and Pacemaker. Each trial gets a new cluster. In: which managers, services and scenarios.
// Out: a log and a line of results.jsonl for each trial, and a table of that whole file. Needs root.
// --write records a summary of this run's trials in docs/reference/performance.md.

import { execFileSync, spawn } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { HostProcess, interopSkipReason } from '../test/support/testbed/testbed.js'
import { CHECKOUT } from './checkout.js'
import { readOptions } from './options.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'
import { cellOf, type Result, summaryOf, type Trial, tableOf } from './recovery/results.js'
import { SCENARIOS } from './recovery/scenarios.js'
import { SERVICES } from './recovery/services.js'

const ROOT = fileURLToPath(CHECKOUT)
const TRIAL_PROGRAM = fileURLToPath(new URL('recovery/trial.js', import.meta.url))
const TRIAL_MAX_MS = 300_000
const MANAGERS = ['current', '0.5.0', 'pacemaker']
const NEEDED = [
  '/usr/bin/redis-server',
  '/usr/lib/postgresql',
  '/usr/sbin/nginx',
  '/usr/bin/curl',
  '/usr/sbin/fence_ipmilan',
]

const options = readOptions({
  managers: { type: 'string', default: MANAGERS.join() },
  services: { type: 'string', default: Object.keys(SERVICES).join() },
  scenarios: { type: 'string', default: Object.keys(SCENARIOS).join() },
  parallel: { type: 'string', default: '3' },
  out: { type: 'string', default: 'dist/bench-recovery' },
  'table-only': { type: 'boolean' },
  write: { type: 'boolean', default: false },
})
const resultsFile = join(options.out, 'results.jsonl')

function fail(message: string): never {
  console.error(message)
  process.exit(1)
}

function chosen(option: 'managers' | 'services' | 'scenarios', known: readonly string[]): string[] {
  const names = options[option].split(',')
  return names.every(name => known.includes(name)) ? names : fail(`--${option} accepts ${known.join()}`)
}

function binOf(manager: string): string | undefined {
  if (manager === 'pacemaker') return undefined
  if (manager === 'current') return join(ROOT, 'bin')
  const folder = execFileSync(join(ROOT, 'scripts/build-previous-release.sh'), [manager], { encoding: 'utf8' })
  return join(folder.trim(), 'bin')
}

async function run(trial: Trial, bin: string | undefined): Promise<Result> {
  const { manager, service, scenario } = trial
  const logFile = resolve(options.out, `${manager}-${service}-${scenario}.log`)
  const command = [process.execPath, TRIAL_PROGRAM, service, scenario, logFile, ...(bin === undefined ? [] : [bin])]
  // The IPC namespace frees the System V memory of a killed PostgreSQL. The environment has no proxy settings for curl.
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', 'unshare', '--ipc', ...command], {
    env: { PATH: `${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin` },
    timeout: TRIAL_MAX_MS,
  })
  const program = new HostProcess(child, 'itself')
  const status = await program.exited
  return { ...trial, ...(status === 0 ? JSON.parse(program.stdout) : { error: `exit ${status}: ${program.stderr}` }) }
}

async function runAll(): Promise<void> {
  const managers = chosen('managers', MANAGERS)
  const services = chosen('services', Object.keys(SERVICES))
  const trials = chosen('scenarios', Object.keys(SCENARIOS)).flatMap(scenario =>
    services.flatMap(service => managers.map(manager => ({ manager, service, scenario }))),
  )
  const parallel = Number(options.parallel)
  if (!Number.isInteger(parallel) || parallel < 1) fail('--parallel must be a positive integer')
  const missing = NEEDED.filter(path => !existsSync(path))
  const blocker = missing.length > 0 ? `not installed: ${missing.join(', ')}` : interopSkipReason()
  if (blocker !== undefined) fail(blocker)
  await expectQuiet(options.write)
  const bins = new Map(managers.map(manager => [manager, binOf(manager)]))
  mkdirSync(options.out, { recursive: true })
  const results: Result[] = []
  const queue = trials.values()
  const work = async (): Promise<void> => {
    for (const trial of queue) {
      const result = await run(trial, bins.get(trial.manager))
      results.push(result)
      appendFileSync(resultsFile, `${JSON.stringify(result)}\n`)
      console.error(`${Object.values(trial).join(' ')}: ${'error' in result ? result.error : cellOf(result)}`)
      if ('error' in result) process.exitCode = 1
    }
  }
  await Promise.all(Array.from({ length: parallel }, work))
  if (options.write) recordTable('recovery', `one trial for each service, ${parallel} at a time`, summaryOf(results))
}

if (!options['table-only']) await runAll()
if (!existsSync(resultsFile)) fail(`${resultsFile} does not exist`)
const lines = readFileSync(resultsFile, 'utf8').split('\n').slice(0, -1)
console.log(tableOf(lines.map(line => JSON.parse(line))))
