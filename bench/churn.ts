// Looks for leaks: three durable nodes on loopback create and delete keys, maps, jobs, queues, locks, watches and
// channels with ever-new names (churn-node.ts). The exit status is 1 unless memory and disk use level off, which means
// that the last quarter of the run needs no more than the quarter before it. A run with too few rounds to show a
// leak fails as inconclusive.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { ChurnReading, ChurnSettings } from './churn-node.js'
import { wholeNumber } from './command-line.js'
import { readOptions } from './options.js'

const MIB = 2 ** 20
const SAMPLES_PER_QUARTER = 15
const REPLY_TIMEOUT_MS = 300_000
const SERVICES = ['maps', 'queues', 'locks', 'events']
/** The growth of the median that counts as noise. Only RSS includes the engine's thread. */
const MEMORY_NOISE_MIB = { heapUsed: 1, external: 4, rss: 16 } as const
/** A log is not compacted before it has 16 MiB. The image of the maps has a history of the same size. */
const UNCOMPACTED_MIB = 18
/** Per node. With fewer rounds, a leak of 500 bytes per item would pass as noise of the heap. */
const QUARTER_ROUNDS_MIN = 100
/** The rate depends on the load of the host, so a slowdown is judged by the CPU time of a round. */
const CPU_GROWTH_MAX = 3

interface Sample extends ChurnReading {
  /** By service. */
  readonly diskMib: readonly number[]
}

interface ChurnNode {
  readonly settings: ChurnSettings
  readonly child: ChildProcess
  readonly samples: Sample[]
}

const options = readOptions({
  minutes: { type: 'string', default: '30' },
  'rounds-per-second': { type: 'string', default: '2' },
  port: { type: 'string', default: '6290' },
  directory: { type: 'string', default: tmpdir() },
})
const minutes = wholeNumber('minutes', options.minutes, 1)
const roundsPerSecond = wholeNumber('rounds-per-second', options['rounds-per-second'], 1)
const port = wholeNumber('port', options.port, 1, 65_535)
const directory = mkdtempSync(join(options.directory, 'churn-'))

function fail(reason: string): never {
  console.error(reason)
  process.exit(1)
}

function start(nodeId: number): ChurnNode {
  const settings = { nodeId, port, roundsPerSecond, stateDir: join(directory, `${nodeId}`) }
  mkdirSync(settings.stateDir)
  const child = fork(new URL('./churn-node.js', import.meta.url), [JSON.stringify(settings)], {
    execArgv: ['--expose-gc'],
  })
  child.on('exit', () => fail(`node ${nodeId} has exited`))
  return { settings, child, samples: [] }
}

async function replyOf({ child, settings }: ChurnNode): Promise<ChurnReading> {
  const signal = AbortSignal.timeout(REPLY_TIMEOUT_MS)
  return (await once(child, 'message', { signal }).catch(() => fail(`node ${settings.nodeId} does not reply`)))[0]
}

async function sample(node: ChurnNode): Promise<Sample> {
  const { stateDir } = node.settings
  const files = readdirSync(stateDir, { recursive: true, encoding: 'utf8' })
  const sizeOf = (file: string): number => statSync(join(stateDir, file), { throwIfNoEntry: false })?.size ?? 0
  const diskMib = SERVICES.map(service => sum(files.filter(file => file.includes(service)).map(sizeOf)) / MIB)
  node.child.send('sample')
  node.samples.push({ ...(await replyOf(node)), diskMib })
  return node.samples.at(-1)!
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!
}

function growthOf(samples: readonly Sample[], counter: 'rounds' | 'cpuMs'): number {
  return samples.at(-1)![counter] - samples[0]![counter]
}

function problemsOf({ samples, settings }: ChurnNode): string[] {
  const [earlier, last] = [
    samples.slice(-2 * SAMPLES_PER_QUARTER, -SAMPLES_PER_QUARTER),
    samples.slice(-SAMPLES_PER_QUARTER),
  ]
  const problems: string[] = []
  const check = (what: string, before: number, after: number, limit: number): void => {
    if (after > limit) problems.push(`${what} grew from ${before.toFixed(1)} to ${after.toFixed(1)} MiB`)
  }
  for (const kind of ['heapUsed', 'external', 'rss'] as const) {
    const mibOf = ({ memory }: Sample): number => memory[kind] / MIB
    const before = median(earlier.map(mibOf))
    check(kind, before, median(last.map(mibOf)), before + MEMORY_NOISE_MIB[kind])
  }
  // A directory grows until its log is compacted. At a low rate, a quarter may have no compaction.
  for (const [index, service] of SERVICES.entries()) {
    const mibOf = ({ diskMib }: Sample): number => diskMib[index]!
    const [before, least] = [median(earlier.map(mibOf)), Math.min(...last.map(mibOf))]
    if (least === 0) problems.push(`${service} has no files`)
    const uncompacted = (service === 'maps' ? 2 : 1) * UNCOMPACTED_MIB
    check(`the directory of ${service}`, before, least, Math.max(uncompacted, before))
  }
  const rounds = Math.min(growthOf(earlier, 'rounds'), growthOf(last, 'rounds'))
  const costOf = (quarter: readonly Sample[]): number => growthOf(quarter, 'cpuMs') / growthOf(quarter, 'rounds')
  const slowdown = costOf(last) / costOf(samples.slice(0, SAMPLES_PER_QUARTER))
  if (rounds < QUARTER_ROUNDS_MIN) problems.push(`inconclusive: a quarter had only ${rounds} rounds`)
  else if (slowdown > CPU_GROWTH_MAX) problems.push(`the CPU time of a round grew ${slowdown.toFixed(1)} times`)
  return problems.map(problem => `node ${settings.nodeId}: ${problem}`)
}

const nodes = [1, 2, 3].map(start)
process.on('exit', () => {
  for (const { child } of nodes) child.kill('SIGKILL')
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
})
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => fail('interrupted'))
console.log('Warming up.')
await Promise.all(nodes.map(replyOf))

console.log('Rounds and CPU time of all nodes; memory and disk use of the largest, in MiB.')
console.log(['minute', 'rounds', 'CPU s', 'heap', 'extern', 'RSS', ...SERVICES].join('\t'))
const intervalMinutes = minutes / (4 * SAMPLES_PER_QUARTER)
const startMs = performance.now()
for (let n = 1; n <= 4 * SAMPLES_PER_QUARTER; n++) {
  await pause(Math.max(0, startMs + n * intervalMinutes * 60_000 - performance.now()))
  const samples = await Promise.all(nodes.map(sample))
  const figures = [
    (performance.now() - startMs) / 60_000,
    sum(samples.map(({ rounds }) => rounds)),
    sum(samples.map(({ cpuMs }) => cpuMs / 1000)),
    ...(['heapUsed', 'external', 'rss'] as const).map(kind =>
      Math.max(...samples.map(({ memory }) => memory[kind] / MIB)),
    ),
    ...SERVICES.map((_, index) => Math.max(...samples.map(({ diskMib }) => diskMib[index]!))),
  ]
  console.log(figures.map(figure => Number(figure.toFixed(1))).join('\t'))
}
const problems = nodes.flatMap(problemsOf)
if (problems.length > 0) fail(problems.join('\n'))
console.log('Memory and disk use level off.')
process.exit(0)
