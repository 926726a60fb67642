// `npm run campaign deploys`: three real processes under load go through rolling deploys without a pause, kills of all
// nodes, and an upgrade from an older release. No operator helps. Out: a line for each scenario, and exit status 1 if
// an acknowledged write is lost, a fencing token decreases, or the cluster stalls. The files are kept after any error.

import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { choices, refuse, wholeNumber } from '../../../bench/command-line.js'
import { readOptions } from '../../../bench/options.js'
import { freePort } from '../processes/free-port.js'
import { readJournal, summaryOf, violationsOf } from './journal.js'
import { NodeProcess } from './node-process.js'

const THIS_RELEASE = new URL('../../../src/index.js', import.meta.url).href
const NODE_IDS = [1, 2, 3]
const WRITE_PAUSE_MS = 20
const ENTRY_BYTES = 4000
/** A kill comes up to this long after all nodes work again. */
const KILL_WITHIN_MS = 1000

const options = readOptions({
  only: { type: 'string', default: 'memory,disk,kills,upgrade' },
  megabytes: { type: 'string', default: '100' },
  /** Rolling deploys of all three nodes, or kills. */
  rounds: { type: 'string', default: '50' },
  /** A built checkout of the release to upgrade from. */
  old: { type: 'string', default: '' },
  directory: { type: 'string', default: '/var/tmp' },
  /** A step that takes longer counts as a stall. */
  'stall-seconds': { type: 'string', default: '120' },
})
const entries = Math.ceil((wholeNumber('megabytes', options.megabytes, 0, 900) * 1e6) / ENTRY_BYTES)
const rounds = wholeNumber('rounds', options.rounds, 1)
const stallMs = wholeNumber('stall-seconds', options['stall-seconds'], 1, 86_400) * 1000
const oldRelease = resolve(options.old, 'dist/src/index.js')

class Deployment {
  readonly folder = mkdtempSync(join(options.directory, 'corosync-deploys-'))
  readonly #journal = join(this.folder, 'journal')
  readonly #log = openSync(join(this.folder, 'log'), 'a')
  readonly #nodes = new Map<number, NodeProcess>()
  readonly #port: number
  readonly #hasDisks: boolean
  #starts = 0
  longestStopMs = 0

  constructor(port: number, hasDisks: boolean) {
    this.#port = port
    this.#hasDisks = hasDisks
  }

  node(nodeId: number): NodeProcess {
    return this.#nodes.get(nodeId)!
  }

  all<Value>(act: (node: NodeProcess) => Promise<Value>): Promise<Value[]> {
    return Promise.all([...this.#nodes.values()].map(act))
  }

  /** Resolves when the node's `startNode` has resolved. */
  async start(nodeId: number, library = THIS_RELEASE): Promise<void> {
    const stateDir = this.#hasDisks ? join(this.folder, `state-${nodeId}`) : undefined
    if (stateDir !== undefined) mkdirSync(stateDir, { recursive: true })
    const name = `node-${nodeId}.${++this.#starts}`
    const config = { nodeId, port: this.#port, nodes: NODE_IDS.map(id => ({ nodeId: id, address: `127.0.0.${id}` })) }
    const embedded = { config, ...(stateDir === undefined ? { memoryOnly: true } : { stateDir }) }
    // The older release may have no counters.
    const setup = { library, embedded, hasCounter: false, pauseMs: WRITE_PAUSE_MS, journal: this.#journal, name }
    this.#nodes.set(nodeId, new NodeProcess(setup, { log: this.#log, stallMs }))
    await this.node(nodeId).event('started')
  }

  async stop(nodeId: number, how: 'close' | 'SIGTERM'): Promise<void> {
    const began = performance.now()
    await this.node(nodeId).stop(how)
    this.longestStopMs = Math.max(this.longestStopMs, Math.round(performance.now() - began))
  }

  /** The nodes' log lines at the level `error`. */
  get errors(): string[] {
    return readFileSync(join(this.folder, 'log'), 'utf8').match(/^\S+ \S+ error: .*/gm) ?? []
  }

  async startAll(library?: string): Promise<void> {
    await Promise.all(NODE_IDS.map(nodeId => this.start(nodeId, library)))
    await this.all(node => node.event('working'))
  }

  /** Compares the state of every node with the journal. Returns what was checked. */
  async verify(): Promise<string> {
    await this.all(node => node.event('working'))
    await this.all(node => node.call({ kind: 'quiet' }))
    const journal = readJournal(this.#journal)
    for (const [nodeId, node] of this.#nodes) {
      const { state } = await node.call({ kind: 'read', bytes: ENTRY_BYTES })
      const violations = violationsOf(journal, state!, entries)
      if (violations.length > 0) throw new Error(`on node ${nodeId}, ${violations.join('; ')}`)
    }
    return summaryOf(journal)
  }

  async end(): Promise<void> {
    await this.all(async node => node.isRunning && node.stop('SIGKILL'))
    closeSync(this.#log)
  }
}

/** The next node stops as soon as `startNode` of the previous one has resolved. */
async function rollingDeploy(deployment: Deployment, round: number): Promise<void> {
  for (const nodeId of NODE_IDS) {
    await deployment.stop(nodeId, round % 2 === 0 ? 'close' : 'SIGTERM')
    await deployment.start(nodeId)
  }
}

async function killAll(deployment: Deployment): Promise<void> {
  await sleep(Math.random() * KILL_WITHIN_MS)
  await deployment.all(node => node.stop('SIGKILL'))
  await deployment.startAll()
}

/** The old release hands nothing over, so each new node must work before the next one stops. */
async function upgrade(deployment: Deployment): Promise<void> {
  for (const nodeId of NODE_IDS) {
    await deployment.stop(nodeId, 'SIGTERM')
    await deployment.start(nodeId)
    await deployment.node(nodeId).event('working')
  }
  await deployment.all(node => node.call({ kind: 'durable' }))
  await killAll(deployment)
}

const SCENARIOS = {
  memory: { hasDisks: false, rounds, round: rollingDeploy, library: THIS_RELEASE },
  disk: { hasDisks: true, rounds, round: rollingDeploy, library: THIS_RELEASE },
  kills: { hasDisks: true, rounds, round: killAll, library: THIS_RELEASE },
  upgrade: { hasDisks: true, rounds: 1, round: upgrade, library: pathToFileURL(oldRelease).href },
}
type ScenarioName = keyof typeof SCENARIOS

async function run(name: ScenarioName): Promise<void> {
  const scenario = SCENARIOS[name]
  const deployment = new Deployment(await freePort(), scenario.hasDisks)
  const began = performance.now()
  let round = 0
  try {
    await deployment.startAll(scenario.library)
    await deployment.node(1).call({ kind: 'fill', entries, bytes: ENTRY_BYTES })
    while (round < scenario.rounds) await scenario.round(deployment, ++round)
    const checked = await deployment.verify()
    const seconds = ((performance.now() - began) / 1000).toFixed(0)
    console.log(`${name}: ok, ${round} rounds with ${options.megabytes} MB in ${seconds} s; verified ${checked}`)
    const { errors, longestStopMs } = deployment
    if (longestStopMs > 0) console.log(`  the longest clean stop took ${longestStopMs} ms`)
    if (errors.length > 0) console.log(`  ${errors.length} errors were logged, first: ${errors[0]}`)
  } catch (error) {
    console.log(`${name}: FAILED in round ${round}: ${(error as Error).message}; see ${deployment.folder}/log`)
    process.exitCode = 1
    return
  } finally {
    await deployment.end()
  }
  if (deployment.errors.length === 0) rmSync(deployment.folder, { recursive: true })
  else console.log(`  see ${deployment.folder}/log`)
}

const names = choices('only', options.only, Object.keys(SCENARIOS) as ScenarioName[])
if (names.includes('upgrade') && (options.old === '' || !existsSync(oldRelease))) {
  refuse('the scenario upgrade needs --old with a built checkout of the older release; --only selects other scenarios')
}
if (!existsSync(options.directory)) refuse(`--directory: ${options.directory} does not exist`)
for (const name of names) await run(name)
