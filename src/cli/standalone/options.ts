// The command line of corosync-node. In: arguments and the environment. Out: the options of an embedded node, or a
// Failure that names the option. Only --set-aside reads files, those of the systemd unit.

import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { localSocketPath } from '../../client/local-socket.js'
import { HAND_OVER_MS } from '../../connection/core/departure.js'
import { checkWord } from '../../connection/core/validation/arguments.js'
import { HOLD_VARIABLE } from '../../coordination/upgrade/level-hold.js'
import { isLoopback } from '../../engine/config/ip.js'
import { parseStatusAddress } from '../../engine/config/status.js'
import type { StatusOptions } from '../../node/health/status-options.js'
import { checkAddress, KNET_NODE_ID_MAX } from '../../node/membership/member-checks.js'
import type { ClusterMember } from '../../node/membership/node-list.js'
import type { JoinClusterOptions } from '../../node/startup/join.js'
import type { CredentialDecision } from '../../node/startup/restored-credentials.js'
import type { StartOptions } from '../../node/startup/start.js'
import { getopt, wholeNumber } from '../getopt.js'
import { credentialDecisionOf } from '../restore-credentials.js'
import { durationOption, integerOption, type OptionValues } from '../services/options.js'
import { LISTEN_FLAGS, listenOptionsOf, sizeOption } from '../services/serve-options.js'
import { Failure } from '../tool.js'
import { environmentOptions, type OptionEnvironment, variableOf } from './environment.js'
import { UNIT_OPTIONS, unitVariables } from './unit.js'

export const NODE_PROGRAM = 'corosync-node'
export const RING_PORT = 5405

export const NODE_USAGE = `usage: ${NODE_PROGRAM} [options]   run a node with locks, maps, queues and channels until SIGTERM

Without options, it is a durable cluster of one, for this user only. For three nodes, create their secrets with
'corosync-services init', and run this on each host, with its own id:

  ${NODE_PROGRAM} --node-id 1 --nodes a,b,c --secrets-dir secrets/node --listen 0.0.0.0

the cluster:
  --nodes [ID=]HOST,...    the first nodes, the same on each; ids count from 1 by default
  --node-id ID             which of them this is
  --join HOST,...          join a running cluster instead, through any of these nodes
  --address HOST           with --join: this node's address (the one that reaches those nodes)
  --ring-port PORT         the UDP port between the nodes (${RING_PORT})
  --secrets-dir DIR        the folder 'node' of init: the ring's key, the certificate and the first credentials
  --next-key-file FILE     a second key of the ring, while it is being changed

clients:
  --listen HOST[:PORT]     serve clients over TLS (port 5410)
  --advertise HOST[:PORT]  the address that clients learn, or 'none' (a host of this node in its certificate)
  --cert-file FILE, --key-file FILE, --credentials-file FILE
                           use these instead of the files in --secrets-dir
  --socket PATH            the socket for this user (~/.local/state/corosync-ts.sock;
                           with --listen and --state-dir: DIR/corosync-ts.sock)
  --max-lease SECONDS      the longest lease of a session (30)

this node:
  --state-dir DIR          where to store the state (~/.local/state/corosync-ts)
  --restore FILE           write this backup to the empty state directory, and exit
  --revoke NAME,...        with --restore: revoke these credentials, because it undoes later revocations
  --keep-credentials       with --restore: revoke none; a backup with added credentials needs one of the two
  --set-aside              move the state of a stopped node to DIR/set-aside-TIME, and exit; it refuses a disk that
                           the cluster may still count. Without --state-dir, it uses the systemd unit's settings
  --force                  with --set-aside: do not ask the cluster
  --quota SIZE             the most data that all services may store, such as 256MiB (what fits the memory)
  --total-memory SIZE      the memory from which all limits for clients follow (that of the container or host)
  --hand-over SECONDS      the time limit for handing over the state after a signal (${HAND_OVER_MS / 1000})
  --status [IP:]PORT       serve the status page, health checks and metrics (on 127.0.0.1)
  --status-names           show the names of locks, queues, maps and clients there
  --status-token-file FILE the token for that port, which is required beyond loopback
  --status-cert-file FILE, --status-key-file FILE
                           serve that port over HTTPS
  --engine ENGINE          native, dgram (portable), or auto
  --no-fast-path           make every call wait for token rotations, on all nodes
  -v, --verbose            also log routine events
  --version                print the version, and exit

The other options can also come from the environment: COROSYNC_NODE_STATE_DIR for --state-dir, and so on, but
COROSYNC_NODE_ID for --node-id. Switches take true or false. The command line wins.

exit status: 0 after a signal; 1 after an error or a refusal, or if the node was removed from its cluster`

/** Each option needs one of the listed ones. */
const NEEDS: Readonly<Record<string, readonly string[]>> = {
  nodes: ['secrets-dir'],
  join: ['secrets-dir'],
  address: ['join'],
  'node-id': ['nodes', 'join'],
  'ring-port': ['nodes', 'join'],
  'next-key-file': ['nodes', 'join'],
  revoke: ['restore'],
  'keep-credentials': ['restore'],
  'status-names': ['status'],
  'status-token-file': ['status'],
  'status-cert-file': ['status'],
  'status-key-file': ['status'],
}
const STATUS_FILES = ['status-token-file', 'status-cert-file', 'status-key-file']
const SWITCHES = ['verbose', 'status-names', 'no-fast-path', 'keep-credentials']
const VALUE_OPTIONS = [
  ...['nodes', 'node-id', 'join', 'address', 'ring-port', 'next-key-file', ...Object.values(LISTEN_FLAGS)],
  ...['state-dir', 'restore', 'revoke', 'quota', 'total-memory', 'hand-over', 'status', ...STATUS_FILES, 'engine'],
]

const OPTION_NAMES = { withValue: VALUE_OPTIONS, switches: SWITCHES }
/** These have no variables, with which each start would set the state aside. */
const SET_ASIDE_SWITCHES = ['set-aside', 'force']

export type StandaloneRing =
  | { readonly kind: 'private' }
  | {
      readonly kind: 'listed'
      readonly nodeId: number
      readonly nodes: readonly ClusterMember[]
      readonly port: number
    }
  | ({ readonly kind: 'joined' } & Pick<JoinClusterOptions, 'member' | 'nodeId' | 'address' | 'port'>)

export interface StandaloneOptions {
  readonly ring: StandaloneRing
  readonly node: Omit<StartOptions, 'config'> & {
    readonly stateDir: string
    readonly listen: { readonly socket: string }
  }
  readonly backupFile: string | undefined
  readonly credentialDecision: CredentialDecision
  /** The variables that a new host can take over. */
  readonly shared: Readonly<Record<string, string>>
}

export interface SetAsideOptions {
  readonly stateDir: string
  readonly isForced: boolean
  /** Where and how to ask the cluster. */
  readonly hosts: readonly string[]
  readonly port: number | undefined
  readonly encryption: { readonly keyFile: string; readonly nextKeyFile: string | undefined } | undefined
}

export function parseStandaloneOptions(
  args: readonly string[],
  environment?: OptionEnvironment,
): StandaloneOptions | { readonly setAside: SetAsideOptions } | 'help' {
  const given = commandLineOptions(args)
  if (given === 'help') return given
  const inherited = environment && environmentOptions(environment, OPTION_NAMES, given)
  const options = new Map([...(inherited ?? []), ...given])
  if (given.has('set-aside')) return { setAside: setAsideOptions(options) }
  if (given.has('force')) throw new Failure('--force needs --set-aside')
  try {
    return { ...checkedOptions(options), shared: sharedSettings(options, environment?.variables ?? {}) }
  } catch (error) {
    const { message } = error as Error
    const flags: readonly string[] = message.match(/--[a-z-]+/g) ?? []
    const named = [...(inherited?.keys() ?? [])].filter(name => flags.includes(`--${name}`))
    throw new Failure(message + named.map(name => ` (${variableOf(name)} sets --${name})`).join(''))
  }
}

function commandLineOptions(args: readonly string[]): OptionValues | 'help' {
  if (args.includes('--no-token-pacing')) throw new Failure('--no-token-pacing was removed, and had no effect; omit it')
  const switches = Object.fromEntries([...SWITCHES, ...SET_ASIDE_SWITCHES].map(name => [name, name]))
  // Scripts from before `--set-aside` may abbreviate `--secrets-dir` to `--se`.
  const long = { help: 'h', se: 'secrets-dir', ...switches }
  const commandLine = getopt(NODE_PROGRAM, args, { short: 'hv', long, longWithArgument: [...VALUE_OPTIONS, 'se'] })
  const options = new Map<string, string>()
  for (const { name, value } of commandLine.options) {
    if (name === '?') throw new Failure(`${value}; see --help`)
    if (name === 'h') return 'help'
    if (VALUE_OPTIONS.includes(name) && value === '') throw new Failure(`--${name} must not be empty`)
    if (options.get(name)) throw new Failure(`--${name} is given twice`)
    options.set(name === 'v' ? 'verbose' : name, value)
  }
  const [extra] = commandLine.operands
  if (extra !== undefined) throw new Failure(`unexpected argument: '${extra}'; see --help`)
  return options
}

/** The settings may be those of the state or those of its successor, so they need not be complete or fit the state. */
function setAsideOptions(given: OptionValues): SetAsideOptions {
  if (given.has('restore')) throw new Failure('--set-aside contradicts --restore; run one after the other')
  const options = new Map([...unitOptions(given.get('state-dir')), ...given])
  const secretsDir = options.get('secrets-dir')
  const hosts = ['nodes', 'join'].flatMap(name => options.get(name)?.split(',') ?? [])
  return {
    stateDir: stateDirOf(options),
    isForced: options.has('force'),
    hosts: hosts.map(text => text.replace(/.*=/, '').trim()),
    port: integerOption(options, 'ring-port', 1, 0xffff),
    encryption:
      secretsDir === undefined
        ? undefined
        : { keyFile: resolve(secretsDir, 'ring.key'), nextKeyFile: options.get('next-key-file') },
  }
}

/** Empty unless the command concerns the unit's node. A user who has a node of their own means that one. */
function unitOptions(stateDir: string | undefined): OptionValues {
  const isRoot = process.geteuid?.() === 0
  const hasOwnNode = stateDir === undefined && existsSync(stateDirOf(new Map()))
  if (!isRoot && (hasOwnNode || stateDir !== undefined)) return new Map()
  const unit = environmentOptions({ variables: unitVariables(), warn: () => {} }, OPTION_NAMES, new Map())
  const unitDir = stateDirOf(unit)
  if (stateDir !== undefined) return resolve(stateDir) === unitDir ? unit : new Map()
  if (!hasOwnNode) return unit
  if (!existsSync(unitDir)) return new Map()
  throw new Failure(`both ${unitDir} and ${stateDirOf(new Map())} exist; choose one with --state-dir`)
}

function stateDirOf(options: OptionValues): string {
  return resolve(options.get('state-dir') ?? join(dirname(localSocketPath()), 'corosync-ts'))
}

function checkedOptions(options: OptionValues): Omit<StandaloneOptions, 'shared'> {
  if (options.has('nodes') && options.has('join')) throw new Failure('--nodes contradicts --join')
  if (options.has('restore') && options.has('join')) {
    const advice = 'a restore starts a new cluster, so list all its hosts with --nodes ID=HOST,... and --node-id'
    throw new Failure(`--restore contradicts --join: ${advice}. Afterwards, this node may start with either`)
  }
  for (const [name, others] of Object.entries(NEEDS)) {
    if (options.has(name) && !others.some(other => options.has(other)))
      throw new Failure(`--${name} needs --${others.join(' or --')}`)
  }
  return {
    ring: ringOf(options),
    node: nodeOf(options),
    backupFile: options.get('restore'),
    credentialDecision: credentialDecisionOf(options),
  }
}

function ringOf(options: OptionValues): StandaloneRing {
  const nodeId = integerOption(options, 'node-id', 1, KNET_NODE_ID_MAX)
  const port = integerOption(options, 'ring-port', 1, 0xffff)
  const [listed, member] = ['nodes', 'join'].map(name =>
    options
      .get(name)
      ?.trim()
      .split(/\s*,\s*/),
  )
  if (member !== undefined) {
    const address = options.get('address')
    for (const host of member) checkAddress('each host of --join', host)
    if (address !== undefined) checkAddress('--address', address)
    return { kind: 'joined', member, ...(nodeId && { nodeId }), ...(port && { port }), ...(address && { address }) }
  }
  if (listed === undefined) return { kind: 'private' }
  const nodes = listed.map(listedNode)
  const ids = nodes.map(node => node.nodeId)
  if (new Set(ids).size < nodes.length || new Set(nodes.map(node => node.address)).size < nodes.length)
    throw new Failure('each of --nodes needs its own id and address; on one host, use 127.0.0.1,127.0.0.2,127.0.0.3')
  if (nodeId === undefined || !ids.includes(nodeId)) throw new Failure(`--node-id must be one of ${ids.join(', ')}`)
  return { kind: 'listed', nodeId, nodes, port: port ?? RING_PORT }
}

function listedNode(text: string, index: number): ClusterMember {
  const equals = text.indexOf('=')
  const nodeId = equals < 0 ? index + 1 : wholeNumber(text.slice(0, equals), 1, KNET_NODE_ID_MAX)
  if (nodeId === undefined) throw new Failure(`--nodes: the id in '${text}' must be from 1 to ${KNET_NODE_ID_MAX}`)
  const address = text.slice(equals + 1)
  checkAddress('each host of --nodes', address)
  return { nodeId, address }
}

function nodeOf(options: OptionValues): StandaloneOptions['node'] {
  const listen = listenOptionsOf(options)
  const stateDir = stateDirOf(options)
  // A service's user may have no home directory, and several nodes may share a user.
  const isService = options.has('state-dir') && options.has('listen')
  const socket = resolve(listen.socket ?? (isService ? join(stateDir, 'corosync-ts.sock') : localSocketPath()))
  const engine = (options.get('engine') ?? 'auto') as NonNullable<StartOptions['engine']>
  checkWord('--engine', engine, ['auto', 'native', 'dgram'])
  const quotaBytes = sizeOption(options, 'quota')
  const memoryBytes = sizeOption(options, 'total-memory')
  const handOverMs = durationOption(options, 'hand-over')
  const keyFile = listen.secretsDir && resolve(listen.secretsDir, 'ring.key')
  const status = statusOptionsOf(options)
  return {
    audience: 'corosync-node',
    stateDir,
    engine,
    listen: { ...listen, socket },
    logLevel: options.has('verbose') ? 'info' : 'notice',
    ...(quotaBytes && { quotaBytes }),
    ...(memoryBytes && { memoryBytes }),
    ...(handOverMs !== undefined && { handOverMs }),
    ...(keyFile && { encryption: { keyFile, nextKeyFile: options.get('next-key-file') } }),
    ...(status && { status }),
    ...(options.has('no-fast-path') && { withoutFastPath: true }),
  }
}

function statusOptionsOf(options: OptionValues): StatusOptions | undefined {
  const text = options.get('status')
  if (text === undefined) return undefined
  const address = text.trim().replace(/^\d+$/, '127.0.0.1:$&')
  const parsed = parseStatusAddress(address)
  if (parsed === undefined)
    throw new Failure(`--status must be PORT, localhost:PORT or IP:PORT, such as 8080 or 0.0.0.0:8080, not '${text}'`)
  const [tokenFile, certFile, keyFile] = STATUS_FILES.map(name => options.get(name))
  if (!tokenFile && !isLoopback(parsed.address)) throw new Failure('--status needs --status-token-file beyond loopback')
  if (!certFile !== !keyFile) throw new Failure('HTTPS needs both --status-cert-file and --status-key-file')
  return {
    address,
    showNames: options.has('status-names'),
    ...(tokenFile && { tokenFile }),
    ...(certFile && keyFile && { certFile, keyFile }),
  }
}

// The settings of a running corosync-node that a new host can take over. In: its options and its environment. Out:
// variables for /etc/corosync-node/environment. They name files, and never have their content.

/** These describe one host or one start. */
const OWN_OPTIONS = ['node-id', 'nodes', 'join', 'address', 'restore']
const OTHER_VARIABLES = [HOLD_VARIABLE, 'COROSYNC_SERVICES_QUOTA', 'COROSYNC_SERVICES_MEMORY']

function sharedSettings(
  options: OptionValues,
  variables: OptionEnvironment['variables'],
): Readonly<Record<string, string>> {
  const shared = [...options]
    .filter(([name, value]) => !OWN_OPTIONS.includes(name) && UNIT_OPTIONS[name] !== value)
    .map(([name, value]) => [variableOf(name), /-(dir|file)$|^socket$/.test(name) ? resolve(value) : value || 'true'])
  const others = OTHER_VARIABLES.map(name => [name, variables[name]?.trim()]).filter(([, value]) => value)
  return Object.fromEntries([...shared, ...others].sort())
}
