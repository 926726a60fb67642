// The command of the simulator: runs many seeds, or prints what happens in one.

import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { nameProcess } from '../../base/sys/process-name.js'
import { LEGACY_NAMES, type LegacyName } from '../../base/wire/legacy-behaviour.js'
import {
  FAULT_NAMES,
  FAULT_SETS,
  type FaultName,
  KNOWN_FAULTS,
  LINK_FAULT_NAMES,
  parseFaultNames,
} from '../../sim/faults.js'
import { LARGEST_RING, SMALLEST_RING } from '../../sim/fuzz/plan.js'
import { TEMPERS } from '../../sim/fuzz/session.js'
import { HISTORY_KINDS } from '../../sim/replicas/campaign.js'
import {
  generateScenario,
  LARGEST_CLUSTER,
  type Scenario,
  type ScenarioOptions,
  type SimTransport,
  SMALLEST_CLUSTER,
  TRANSPORTS,
} from '../../sim/scenario.js'
import type { StoryDetail } from '../../sim/story.js'
import { versionLine } from '../tool.js'
import { UsageError } from '../usage-error.js'
import { runCampaign } from './campaign.js'
import { check } from './check.js'
import { type FuzzOptions, runFuzz } from './fuzz.js'
import { LEAST_LOAD_BYTES, MOST_LOAD_BYTES, MOST_LOAD_PER_SECOND, record } from './record.js'
import { type Print, replay } from './replay.js'
import { type ReplicasOptions, runReplicas, tellReplicas } from './replicas.js'
import { loadScenario, ScenarioFileError } from './scenario-file.js'
import { shrinkCommand } from './shrink.js'
import { StateFileError } from './state-file.js'
import { runVotequorum, type VotequorumOptions } from './votequorum.js'

const DEFAULT_STATE_FILE = '.campaign/state.json'
const DEFAULT_LAST_SEED = 100_000
const DEFAULT_SHRINK_MINUTES = 10
const DEFAULT_PACKETS = 1_000_000
const DEFAULT_LOAD_BYTES = 1000
const DEFAULT_VOTEQUORUM_STATE_FILE = '.campaign/votequorum.json'
const DEFAULT_HISTORIES = 100_000
const DEFAULT_SCENARIOS = 300

const USAGE = `usage: corosync-sim run [--seeds A..B] [options]     run scenarios, one line per failure
       corosync-sim replay SEED [options]           print what happens in one scenario
       corosync-sim shrink SEED [options]           find a smaller scenario with the same failure
       corosync-sim fuzz [--packets N] [options]    attack a ring with forged packets
       corosync-sim votequorum [options]            compare votequorum with its reference model
       corosync-sim replicas [SEED] [options]       look for committed commands that replicas lose
       corosync-sim operator [SEED] [options]       the same during restarts, upgrades, restores and disk damage
       corosync-sim membership [SEED] [options]     the same while embedded nodes are added and removed
       corosync-sim check TRACE...                  check recordings of real rings
       corosync-sim record --group G --out FILE     record a group of this host's daemon, as one of its members

options of run, replay and shrink:
  --nodes N or A..B   size of the clusters (${SMALLEST_CLUSTER} to ${LARGEST_CLUSTER}; chosen by the seed)
  --faults SET        comma-separated: ${FAULT_NAMES.slice(0, 10).join(', ')},
                      ${FAULT_NAMES.slice(10).join(', ')},
                      with knet also: ${LINK_FAULT_NAMES.slice(FAULT_NAMES.length).join(', ')}; with rings: link;
                      or a set: ${Object.keys(FAULT_SETS).join(', ')} (all)
  --engine KIND       node: whole nodes; ring: the single-ring protocol alone (chosen by the seed)
  --committed         whole nodes, each with a replica that acknowledges commands on commit
  --forwarding        slow links and a flood, so that the ring forwards bulk data
  --fast-path         a light load on rings with the fast path, and faults of its packets
  --sick              lossy, frozen, stuttering, flapping and crash-looping nodes, over udpu or knet
  --remove-slow-nodes with --sick: totem.remove_slow_nodes on all nodes, or on some
  --transport NAME    transport between the nodes: ${TRANSPORTS.join(', ')} (${TRANSPORTS[0]});
                      rings: two redundant rings, on the wire of 1.4 or 2.4
  --wire GENERATION   wire protocol of the nodes: 3, 2.4 or 1.4 (3)
options of run:
  --minutes M         stop after M minutes
  --jobs J            worker processes (one per core)
  --resume [FILE]     continue from the state in FILE (${DEFAULT_STATE_FILE}), and update it
options of replay and shrink:
  --scenario FILE     use the scenario in FILE instead of a seed and the options above
options of replay:
  --html FILE         write a timeline for the browser to FILE instead of printing the events
  --packets           print a line for every packet instead of totals
  --log               also print the notices in the nodes' logs
  --debug             also print the debug messages in the nodes' logs
options of shrink:
  --minutes M         stop after M minutes (${DEFAULT_SHRINK_MINUTES})
  --out FILE          write the smallest scenario found to FILE
options of fuzz:
  --packets N         stop after N packets (${DEFAULT_PACKETS})
  --seed S            seed of the first session (1); each further session uses the next one
  --nodes N           size of the ring (${SMALLEST_RING} to ${LARGEST_RING}; chosen by the seed)
  --wire GENERATION   as above
  --rounds LIST       only these kinds of attack: ${TEMPERS.join(', ')}
  --minutes M         start no new session after M minutes
options of votequorum:
  --histories N       seeds 1 to N on an idealised ring (${DEFAULT_HISTORIES})
  --scenarios N       seeds 1 to N on whole nodes, with faults (${DEFAULT_SCENARIOS})
  --minutes M         stop after M minutes
  --resume [FILE]     continue from the state in FILE (${DEFAULT_VOTEQUORUM_STATE_FILE}), and update it
options of replicas, operator and membership (not with SEED, which prints one history):
  --histories N       seeds 1 to N (${DEFAULT_HISTORIES})
  --minutes M         stop after M minutes
  --resume [FILE]     continue from the state in FILE (.campaign/COMMAND.json), and update it
options of record (SIGTERM and SIGINT stop it cleanly, SIGUSR2 stops only its messages):
  --load N            send N messages per second (0)
  --bytes M           send messages of up to M bytes (1000)

exit status: 0 all properties hold in every scenario or recording, 1 a property is violated,
             2 the command line is wrong, or a file cannot be read or written, 3 the daemon is unavailable
`

export async function main(argv: readonly string[]): Promise<void> {
  nameProcess()
  // Exit quietly when the reader closes the pipe, as head does.
  process.stdout.on('error', () => process.exit(process.exitCode ?? 0))
  process.exitCode = await simulatorStatus(argv, text => process.stderr.write(text))
}

/** Runs a command, and returns its exit status. */
export async function simulatorStatus(
  argv: readonly string[],
  writeError: (text: string) => void,
  print: Print = line => process.stdout.write(`${line}\n`),
): Promise<number> {
  try {
    return await dispatch(argv, print)
  } catch (error) {
    if (!(error instanceof UsageError || error instanceof ScenarioFileError || error instanceof StateFileError))
      throw error
    writeError(`corosync-sim: ${error.message}\n${error instanceof UsageError ? `\n${USAGE}` : ''}`)
    return 2
  }
}

async function dispatch(argv: readonly string[], print: Print): Promise<number> {
  if (argv[0] === '--version') {
    print(versionLine())
    return 0
  }
  if (argv[0] === 'fuzz' && !argv.includes('--help') && !argv.includes('-h')) {
    return runFuzz(fuzzOptions(argv.slice(1)), print)
  }
  if (argv[0] === 'votequorum' && !argv.includes('--help') && !argv.includes('-h')) {
    return runVotequorum(votequorumOptions(argv.slice(1)), print)
  }
  if (Object.hasOwn(HISTORY_KINDS, argv[0] ?? '') && !argv.includes('--help') && !argv.includes('-h')) {
    const options = replicasOptions(argv[0]!, argv.slice(1))
    const kind = HISTORY_KINDS[argv[0] as keyof typeof HISTORY_KINDS]
    return typeof options === 'number' ? tellReplicas(kind, options, print) : runReplicas(kind, options, print)
  }
  const { values, positionals } = readArguments(argv)
  const [command, ...rest] = positionals
  if (values.help || command === 'help') {
    print(USAGE.trimEnd())
    return 0
  }
  const scenario = scenarioOptions(values)
  if (command === 'run') {
    if (rest.length > 0) throw new UsageError(`run: unexpected argument '${rest[0]}'`)
    refuse(values, 'run', ['html', 'packets', 'log', 'debug', 'scenario'])
    const [firstSeed, lastSeed] = values.seeds === undefined ? [1, DEFAULT_LAST_SEED] : range('--seeds', values.seeds)
    return runCampaign(
      {
        firstSeed,
        lastSeed,
        scenario,
        jobs: values.jobs === undefined ? availableParallelism() : whole('--jobs', values.jobs, 1, 256),
        minutes: values.minutes === undefined ? Number.POSITIVE_INFINITY : positive('--minutes', values.minutes),
        resume: values.resume,
      },
      print,
    )
  }
  if (command === 'replay') {
    return replay(oneScenario('replay', rest, values.scenario, scenario), storyDetail(values), values.html, print)
  }
  if (command === 'shrink') {
    refuse(values, 'shrink', ['html', 'packets', 'log', 'debug'])
    const minutes = values.minutes === undefined ? DEFAULT_SHRINK_MINUTES : positive('--minutes', values.minutes)
    return shrinkCommand(oneScenario('shrink', rest, values.scenario, scenario), { minutes, out: values.out }, print)
  }
  if (command === 'check') {
    if (rest.length === 0) throw new UsageError('check needs at least one recording')
    return check(rest, print, line => process.stderr.write(`corosync-sim: ${line}\n`))
  }
  if (command === 'record') {
    const { group, out, load, bytes } = values
    if (rest.length > 0) throw new UsageError(`record: unexpected argument '${rest[0]}'`)
    if (group === undefined || out === undefined) throw new UsageError('record needs --group and --out')
    return record(
      {
        group,
        path: out,
        perSecond: load === undefined ? 0 : whole('--load', load, 1, MOST_LOAD_PER_SECOND),
        maxBytes: bytes === undefined ? DEFAULT_LOAD_BYTES : whole('--bytes', bytes, LEAST_LOAD_BYTES, MOST_LOAD_BYTES),
      },
      line => process.stderr.write(`corosync-sim: ${line}\n`),
    )
  }
  throw new UsageError(command === undefined ? 'a command is missing' : `unknown command '${command}'`)
}

function readArguments(argv: readonly string[]) {
  try {
    return parseArgs({
      args: withDefaultFile(argv, DEFAULT_STATE_FILE),
      allowPositionals: true,
      options: {
        seeds: { type: 'string' },
        nodes: { type: 'string' },
        faults: { type: 'string' },
        engine: { type: 'string' },
        committed: { type: 'boolean' },
        forwarding: { type: 'boolean' },
        'fast-path': { type: 'boolean' },
        sick: { type: 'boolean' },
        'remove-slow-nodes': { type: 'boolean' },
        transport: { type: 'string' },
        wire: { type: 'string' },
        minutes: { type: 'string' },
        jobs: { type: 'string' },
        resume: { type: 'string' },
        html: { type: 'string' },
        log: { type: 'boolean' },
        debug: { type: 'boolean' },
        scenario: { type: 'string' },
        out: { type: 'string' },
        group: { type: 'string' },
        load: { type: 'string' },
        bytes: { type: 'string' },
        packets: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    })
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

function refuse(values: Readonly<Record<string, unknown>>, command: string, names: readonly string[]): void {
  for (const name of names) {
    if (values[name] !== undefined) throw new UsageError(`--${name} is not an option of ${command}`)
  }
}

/** Generates the scenario from a seed, or loads it from a file. */
function oneScenario(
  command: string,
  seeds: readonly string[],
  file: string | undefined,
  options: ScenarioOptions,
): Scenario {
  if (file === undefined) {
    if (seeds.length !== 1) throw new UsageError(`${command} needs one seed, or --scenario FILE`)
    return generateScenario(whole('the seed', seeds[0]!, 0, Number.MAX_SAFE_INTEGER), options)
  }
  if (seeds.length > 0 || Object.keys(options).length > 0) {
    throw new UsageError(
      '--scenario cannot be combined with a seed, --nodes, --faults, --engine, --committed, --forwarding, ' +
        '--fast-path, --sick, --transport or --wire',
    )
  }
  return loadScenario(file)
}

function isValue(arg: string | undefined): boolean {
  return arg !== undefined && !arg.startsWith('-')
}

function scenarioOptions(values: {
  nodes?: string
  faults?: string
  engine?: string
  committed?: boolean
  forwarding?: boolean
  'fast-path'?: boolean
  sick?: boolean
  'remove-slow-nodes'?: boolean
  transport?: string
  wire?: string
}): ScenarioOptions {
  const options: {
    nodes?: [number, number]
    faults?: FaultName[]
    engine?: 'node' | 'ring'
    committed?: boolean
    forwarding?: boolean
    fastPath?: boolean
    sick?: boolean
    removesSlowNodes?: boolean
    transport?: SimTransport
    wire?: LegacyName
  } = {}
  if (values.nodes !== undefined) {
    options.nodes = values.nodes.includes('..')
      ? range('--nodes', values.nodes)
      : [whole('--nodes', values.nodes, SMALLEST_CLUSTER, LARGEST_CLUSTER), Number(values.nodes)]
    if (options.nodes[0] < SMALLEST_CLUSTER || options.nodes[1] > LARGEST_CLUSTER) {
      throw new UsageError(`--nodes ${values.nodes}: a cluster has ${SMALLEST_CLUSTER} to ${LARGEST_CLUSTER} nodes`)
    }
  }
  if (values.transport !== undefined) {
    const transport = TRANSPORTS.find(name => name === values.transport)
    if (transport === undefined)
      throw new UsageError(`--transport ${values.transport}: expected ${TRANSPORTS.join(' or ')}`)
    options.transport = transport
  }
  const wire = legacyName(values.wire)
  if (wire !== undefined) {
    if (options.transport === 'knet') throw new UsageError(`--wire ${wire}: there is no knet before 3`)
    options.wire = wire
  }
  if (values.faults !== undefined) {
    const faults = parseFaultNames(values.faults, KNOWN_FAULTS[options.transport ?? 'udpu'])
    if (faults === undefined) throw new UsageError(`--faults ${values.faults}: unknown fault`)
    options.faults = faults
  }
  if (values.engine !== undefined) {
    if (values.engine !== 'node' && values.engine !== 'ring')
      throw new UsageError(`--engine ${values.engine}: expected node or ring`)
    options.engine = values.engine
  }
  if (values.committed) {
    if (options.engine === 'ring') throw new UsageError('--committed needs whole nodes')
    options.committed = true
  }
  if (values.forwarding) {
    if (wire !== undefined || options.transport === 'rings')
      throw new UsageError('--forwarding needs the wire of 3, over udpu or knet')
    options.forwarding = true
  }
  if (values['fast-path']) {
    if (wire !== undefined || options.transport === 'rings')
      throw new UsageError('--fast-path needs the wire of 3, over udpu or knet')
    refuse(values, 'a run with --fast-path', ['faults', 'forwarding', 'sick'])
    options.fastPath = true
  }
  if (values.sick) {
    if (wire !== undefined || options.transport === 'rings')
      throw new UsageError('--sick needs the wire of 3, over udpu or knet')
    refuse(values, 'a run with --sick', ['faults', 'forwarding'])
    options.sick = true
  }
  if (values['remove-slow-nodes']) {
    if (!values.sick) throw new UsageError('--remove-slow-nodes needs --sick')
    options.removesSlowNodes = true
  }
  return options
}

/** Parses --wire. Returns undefined for 3.x. */
function legacyName(wire: string | undefined): LegacyName | undefined {
  if (wire === undefined || wire === '3') return undefined
  const name = LEGACY_NAMES.find(each => each === wire)
  if (name === undefined) throw new UsageError(`--wire ${wire}: expected 3, 2.4 or 1.4`)
  return name
}

/** fuzz parses its options separately, because its --packets takes a number. */
function fuzzOptions(args: readonly string[]): FuzzOptions {
  const values = readFuzzArguments(args)
  return {
    packets: values.packets === undefined ? DEFAULT_PACKETS : whole('--packets', values.packets, 1, 1e12),
    seed: values.seed === undefined ? 1 : whole('--seed', values.seed, 0, Number.MAX_SAFE_INTEGER),
    nodes: values.nodes === undefined ? undefined : whole('--nodes', values.nodes, SMALLEST_RING, LARGEST_RING),
    generation: legacyName(values.wire),
    minutes: values.minutes === undefined ? Number.POSITIVE_INFINITY : positive('--minutes', values.minutes),
    tempers: values.rounds?.split(',').map(word => {
      const temper = TEMPERS.find(name => name === word.trim())
      if (temper === undefined) throw new UsageError(`--rounds ${values.rounds}: unknown kind of attack '${word}'`)
      return temper
    }),
  }
}

function readFuzzArguments(args: readonly string[]) {
  try {
    const text = { type: 'string' } as const
    return parseArgs({
      args: [...args],
      options: { packets: text, seed: text, nodes: text, wire: text, rounds: text, minutes: text },
    }).values
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

function votequorumOptions(args: readonly string[]): VotequorumOptions {
  const { histories, scenarios, minutes, resume } = readVotequorumArguments(args)
  return {
    histories: histories === undefined ? DEFAULT_HISTORIES : whole('--histories', histories, 0, 1e9),
    scenarios: scenarios === undefined ? DEFAULT_SCENARIOS : whole('--scenarios', scenarios, 0, 1e9),
    minutes: minutes === undefined ? Number.POSITIVE_INFINITY : positive('--minutes', minutes),
    resume,
  }
}

function readVotequorumArguments(args: readonly string[]) {
  try {
    const text = { type: 'string' } as const
    return parseArgs({
      args: withDefaultFile(args, DEFAULT_VOTEQUORUM_STATE_FILE),
      options: { histories: text, scenarios: text, minutes: text, resume: text },
    }).values
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

/** Returns the campaign options, or a seed if a single history was requested. */
function replicasOptions(command: string, args: readonly string[]): ReplicasOptions | number {
  const { values, positionals } = readReplicasArguments(command, args)
  const { histories, minutes, resume } = values
  const [seed, ...more] = positionals
  if (more.length > 0) throw new UsageError(`${command}: unexpected argument '${more[0]}'`)
  if (seed !== undefined) {
    refuse(values, `${command} SEED`, ['histories', 'minutes', 'resume'])
    return whole('the seed', seed, 0, Number.MAX_SAFE_INTEGER)
  }
  return {
    histories: histories === undefined ? DEFAULT_HISTORIES : whole('--histories', histories, 1, 1e9),
    minutes: minutes === undefined ? Number.POSITIVE_INFINITY : positive('--minutes', minutes),
    resume,
  }
}

function readReplicasArguments(command: string, args: readonly string[]) {
  try {
    const text = { type: 'string' } as const
    return parseArgs({
      args: withDefaultFile(args, `.campaign/${command}.json`),
      allowPositionals: true,
      options: { histories: text, minutes: text, resume: text },
    })
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

/** Supplies the default file when --resume has no argument. */
function withDefaultFile(args: readonly string[], file: string): string[] {
  return args.map((arg, index) => (arg === '--resume' && !isValue(args[index + 1]) ? `--resume=${file}` : arg))
}

function range(name: string, text: string): [number, number] {
  const [first, last, more] = text.split('..')
  if (last === undefined || more !== undefined) throw new UsageError(`${name} ${text}: expected A..B`)
  const from = whole(name, first ?? '', 0, Number.MAX_SAFE_INTEGER)
  return [from, whole(name, last, from, Number.MAX_SAFE_INTEGER)]
}

function whole(name: string, text: string, least: number, most: number): number {
  const value = Number(text)
  if (!/^\d+$/.test(text) || value < least || value > most) {
    throw new UsageError(`${name} ${text}: expected a whole number from ${least} to ${most}`)
  }
  return value
}

function positive(name: string, text: string): number {
  const value = Number(text)
  if (!(value > 0)) throw new UsageError(`${name} ${text}: expected a positive number`)
  return value
}

function storyDetail(values: { log?: boolean; debug?: boolean; packets?: boolean }): StoryDetail {
  return {
    log: values.debug ? 'all' : values.log ? 'notices' : 'warnings',
    packets: values.packets ?? false,
  }
}
