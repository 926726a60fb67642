// `npm run campaign deploys`: three real processes under load go through rolling deploys without a pause, kills of all
// nodes, and an upgrade from an older release. No operator helps. Out: a line for each scenario, and exit status 1 if
// an acknowledged write is lost, a fencing token decreases, or the cluster stalls. The files are kept after any error.

import { type ChildProcess, fork } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { choices, refuse, wholeNumber } from '../../../bench/command-line.js'
import { readOptions } from '../../../bench/options.js'
import { freeUdpPort } from '../processes/free-port.js'
import { readJournal, violationsOf } from './journal.js'
import type { NodeEvent, NodeRequest, NodeSetup } from './node.js'

const NODE = fileURLToPath(new URL('./node.js', import.meta.url))
const THIS_RELEASE = new URL('../../../src/index.js', import.meta.url).href
const NODE_IDS = [1, 2, 3]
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

class NodeProcess {
  readonly #name: string
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>
  readonly #events = new Map<NodeEvent['kind'], NodeEvent>()

  constructor(setup: NodeSetup, log: number) {
    this.#name = setup.name
    this.#child = fork(NODE, [JSON.stringify(setup)], { stdio: ['ignore', log, log, 'ipc'] })
    this.#child.on('message', (event: NodeEvent) => this.#events.set(event.kind, event))
    // A request to a process that has died. The wait for its reply reports that.
    this.#child.on('error', () => {})
    this.#exited = new Promise(done => this.#child.once('exit', done))
  }

  /** Resolves at once if the event has already come. */
  async event(kind: NodeEvent['kind']): Promise<NodeEvent> {
    const arrived = new Promise<NodeEvent>(done => {
      const check = () => this.#events.has(kind) && done(this.#events.get(kind)!)
      this.#child.on('message', check)
      check()
    })
    const event = await this.#inTime(kind, Promise.race([arrived, this.#exited.then(() => undefined)]))
    if (event === undefined) throw new Error(`${this.#name} exited before '${kind}'`)
    return event
  }

  call(request: NodeRequest): Promise<NodeEvent> {
    this.#events.delete(request.kind)
    this.#child.send(request)
    return this.event(request.kind)
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  async stop(how: 'close' | 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (!this.isRunning) throw new Error(`${this.#name} exited by itself`)
    if (how === 'close') this.#child.send({ kind: 'close' })
    else this.#child.kill(how)
    await this.#inTime('exit', this.#exited)
    const { exitCode } = this.#child
    if (exitCode) throw new Error(`${this.#name} exited with status ${exitCode} after ${how}`)
  }

  #inTime<Value>(what: string, promise: Promise<Value>): Promise<Value> {
    return new Promise((done, fail) => {
      const timer = setTimeout(() => fail(new Error(`${this.#name}: no '${what}' in ${stallMs / 1000} s`)), stallMs)
      promise.then(done, fail).finally(() => clearTimeout(timer))
    })
  }
}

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
    const setup = { library, nodeId, port: this.#port, stateDir, journal: this.#journal, name }
    this.#nodes.set(nodeId, new NodeProcess(setup, this.#log))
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
    const count = (wanted: string) => journal.filter(([kind]) => kind === wanted).length
    return `${count('set')} map writes, ${count('put')} jobs and ${count('lock')} fencing tokens`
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
  const deployment = new Deployment(await freeUdpPort(), scenario.hasDisks)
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
