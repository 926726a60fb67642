// Validates a configuration in the same order as the C engine (spec: config 12.1, steps 3 to 16) and returns the
// result. Validation stops at the first failure. Each step is in its own file.

import { readAvailability } from './availability.js'
import { IBA_CLEAR_TEXT } from './clear-text.js'
import { type CryptoRequest, defaultCrypto, keyFilePath, readCrypto, withoutEncryption } from './crypto.js'
import {
  checkTimers,
  deriveTimers,
  frameMtu,
  netMtuOf,
  publishTimers,
  totemParameters,
  warnAboutHeartbeat,
  warnAboutSlowNodes,
} from './derive.js'
import { noteKnet, noteLegacyWire, noteNetwork, noteOthers, noteSystem } from './effective.js'
import { errorText } from './errors.js'
import { ExitCode } from './exit-codes.js'
import { isLoopback, isLoopbackAddress, parseIp } from './ip.js'
import { integer, schemaOf, whyOnlyEmbedded } from './keys.js'
import { membersOn, readKnet, runnableLinks } from './knet.js'
import { readLegacy } from './legacy.js'
import { legacyFrameMtu, readLegacyWire, readSecurityOf } from './legacy-wire.js'
import { type ConfiguredNetwork, finishLinks, linkKey } from './links.js'
import type { LoadOptions } from './load.js'
import { noteLogging } from './logging.js'
import type { MapValue } from './map.js'
import { readLiveNames } from './name-lookup.js'
import { noteKeysWithoutEffect } from './no-effect.js'
import { readNodelist } from './nodelist.js'
import { wireAdvice } from './old-settings.js'
import type { ReadState } from './read.js'
import { collectRefusals, readPriority, warnAboutOldKeys } from './refusals.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import { SHARED_STATE_KEY } from './shared-state.js'
import { readStatusListen } from './status.js'
import type {
  Configuration,
  IpVersion,
  LoggingConfiguration,
  ServiceDeclaration,
  Transport,
  WireName,
} from './types.js'
import { unusedKeyAndModelWarnings } from './unused-files.js'
import { chooseWire } from './wire-choice.js'

/** The maximum length of totem.link_mode, in bytes. */
const LINK_MODE_MAX = 63
/** The maximum IPC prefix length. A Unix socket name has at most 106 characters, and service names are short. */
const IPC_PREFIX_MAX = 64
/** The next number means "no group" to chown. */
const GID_MAX = 0xfffffffe

function refuseEmbeddedValues(settings: Settings, written: ReadonlyMap<string, MapValue>): void {
  for (const [key, value] of written) {
    const reason = whyOnlyEmbedded(key, value)
    if (reason !== undefined) settings.fail(key, PARSE_ERROR + reason, 'remove the key')
  }
}

export function validate(
  settings: Settings,
  state: ReadState,
  options: LoadOptions,
  logging: LoggingConfiguration,
): Omit<Configuration, 'given'> {
  const { environment, host } = options
  const written = settings.written()
  const stateDir = enterStateDirectory(settings, options)
  const ipcPrefix = readIpcPrefix(settings, environment)
  const transport = readTransport(settings)
  const wire = chooseWire(settings, options, stateDir)
  const requested = wire === '3' ? readCrypto(settings, options) : undefined
  const security = wire === '3' ? undefined : readSecurityOf(settings, wire, transport, options)
  checkLinkModeLength(settings)
  const hasLiveNames = readLiveNames(settings, transport, wire, options.prefersLiveNames === true)
  const addressing = transport === 'iba' ? 'udp' : transport
  let network: ConfiguredNetwork
  let finishNodes = (): void => {}
  if (settings.legacy) network = readLegacy(settings, addressing, host, wire)
  else {
    const draft = readNodelist(settings, addressing, ipVersionOf(settings, addressing), host, hasLiveNames)
    network = draft.network
    finishNodes = draft.finish
  }
  if (settings.map.getNumber('totem.version', 'u32') !== 2) {
    settings.fail(
      'totem.version',
      `${PARSE_ERROR}This totem parser can only parse version 2 configurations.`,
      'set "version: 2" in the totem section',
    )
  }
  const timers = deriveTimers(settings, network.nodesOnLinkZero)
  checkTimers(settings, timers)
  if (!options.isEmbedded) refuseEmbeddedValues(settings, written)
  finishNodes()
  checkTransport(settings, network, requested)
  const crypto =
    requested ??
    (wire === '3' ? defaultCrypto(settings, options, isConfined(settings, network, hasLiveNames)) : undefined)
  if (transport === 'iba') checkIba(settings, network)
  warnAboutHeartbeat(settings, timers)
  warnAboutSlowNodes(settings, timers)
  warnAboutOldKeys(settings, state.services, options, wire)
  const memberCount = network.memberAddresses[0]?.length ?? 0
  if (settings.legacy) countVotesForPacemaker(settings, state.services, memberCount, wire)
  checkSharedStateKey(settings, memberCount)
  const legacyWire =
    wire === '3' ? undefined : readLegacyWire(settings, wire, network, security, timers.tokenRetransmitMs)

  const netMtu = netMtuOf(settings, transport, wire === '3' && isWithinHost(network))
  noteNetwork(settings, { ...network, transport }, wire, netMtu)
  const ipcType = ipcTypeOf(settings)
  noteSystem(settings, stateDir, environment)
  publishTimers(settings, timers, network.nodesOnLinkZero)
  const drafts = finishLinks(settings, network.links, timers.tokenTimeoutMs)
  const links = transport === 'knet' ? runnableLinks(settings, drafts) : drafts
  const knet = transport === 'knet' ? readKnet(settings) : undefined
  if (legacyWire !== undefined) noteLegacyWire(settings, legacyWire)
  if (knet !== undefined) noteKnet(settings, knet, links, crypto, timers.tokenTimeoutMs)
  noteLogging(settings, logging)
  noteOthers(settings)
  const usesKey = ((crypto ?? security)?.key.length ?? 0) > 0
  const { parksToken } = timers
  noteKeysWithoutEffect(settings, written, { wire, transport, usesKey, parksToken, services: state.services })
  const first = links[0] ?? drafts[0]!
  const families = links.map(({ family }) => family)
  const frames =
    wire === '3' || transport === 'iba'
      ? frameMtu(netMtu, transport, first.family)
      : legacyFrameMtu(netMtu, wire, families, security)
  const clusterName = settings.given('totem.cluster_name')
  const quorumProvider = settings.given('quorum.provider')
  const availability = readAvailability(settings, options, memberCount, { wire, transport, usesKey })
  const namedKey = settings.map.getString('totem.keyfile')
  const hasKeyFile = usesKey && (written.has('totem.keyfile') || !written.has('totem.key'))
  const keyFile = hasKeyFile && options.identityOf ? keyFilePath(namedKey, options) : undefined
  settings.warnings.push(...unusedKeyAndModelWarnings(options, keyFile, availability?.file))
  // Skip the totem.wire advice for files without a nodelist: they get a separate warning that names the protocols.
  const advice = settings.legacy ? undefined : wireAdvice(state)
  if (advice !== undefined)
    settings.warn(`${advice} If they run corosync 3, "wire: 3" silences this warning.`, 'totem.wire')
  return {
    file: options.path,
    legacy: settings.legacy,
    defaults: settings.generation,
    wire,
    nodeId: network.nodeId,
    ...(network.localNodePosition === undefined ? {} : { localNodePosition: network.localNodePosition }),
    ...(network.localName === undefined ? {} : { localName: network.localName }),
    ...(clusterName === undefined ? {} : { clusterName }),
    transport,
    ipVersion: network.ipVersion,
    hasLiveNames,
    family: first.family,
    members: transport === 'knet' ? membersOn(links, network.members) : network.members,
    links,
    localAddress: first.localAddress,
    bindAddress: network.bindAddress,
    ...(network.bindNetwork === undefined ? {} : { bindNetwork: network.bindNetwork }),
    ...(first.mcastAddress === undefined ? {} : { mcastAddress: first.mcastAddress }),
    mcastPort: first.mcastPort,
    ttl: first.ttl,
    broadcast: first.broadcast,
    netMtu,
    blockUnlistedIps: timers.blockUnlistedIps,
    threads: settings.number('totem.threads'),
    udpOffload: settings.text('system.udp_offload') === 'yes',
    ...statusListen(settings, options),
    ipDscp: settings.number('totem.ip_dscp'),
    ...(knet === undefined ? {} : { knet }),
    ...(crypto === undefined
      ? {}
      : { crypto: { model: crypto.model, cipher: crypto.cipher, hash: crypto.hash, key: crypto.key } }),
    ...(legacyWire === undefined ? {} : { legacyWire }),
    totem: totemParameters(timers, frames, transport),
    configVersion: settings.map.getBigInt('totem.config_version', 'u64') ?? 0n,
    stateDir,
    scheduling: {
      roundRobin: settings.text('system.sched_rr') === 'yes',
      priority: readPriority(settings.text('system.priority')) ?? 0,
      moveToRootCgroup: settings.text('system.move_to_root_cgroup') as 'yes' | 'no' | 'auto',
    },
    ipcType,
    ipcPrefix,
    ...ipcGroup(settings, options),
    logging,
    ...(quorumProvider === undefined ? {} : { quorumProvider }),
    services: settings.legacy ? state.services : [],
    repeatedItems: state.repeatedItems,
    ...(availability === undefined ? {} : { availability }),
    warnings: settings.warnings,
    refusals: collectRefusals(settings, network, links, wire, crypto),
    effective: settings.effective,
    map: settings.map,
    origins: settings.origins,
  }
}

export function stateDirectoryOf(settings: Settings, environment: LoadOptions['environment']): string {
  return (
    settings.given('system.state_dir') ??
    (environment.STATE_DIRECTORY || environment.COROSYNC_RUN_DIR || settings.default('system.state_dir'))
  )
}

function enterStateDirectory(settings: Settings, options: LoadOptions): string {
  const directory = stateDirectoryOf(settings, options.environment)
  try {
    options.enterDirectory?.(directory)
  } catch (error) {
    settings.fail(
      settings.origins.has('system.state_dir') ? 'system.state_dir' : undefined,
      `Cannot chdir to state directory ${directory}. ${errorText(error)}`,
      'create the directory, or choose another one with system.state_dir or STATE_DIRECTORY',
      ExitCode.STATE_DIRECTORY,
    )
  }
  return directory
}

function readIpcPrefix(settings: Settings, environment: LoadOptions['environment']): string {
  const given = settings.given('system.ipc_prefix')
  const prefix = given ?? environment.COROSYNC_IPC_PREFIX ?? ''
  if (prefix.length > IPC_PREFIX_MAX || !/^[!-.0-~]*$/.test(prefix)) {
    settings.fail(
      given === undefined ? undefined : 'system.ipc_prefix',
      `Invalid IPC name prefix: '${prefix}'`,
      `use at most ${IPC_PREFIX_MAX} printable characters, without a slash`,
    )
  }
  return prefix
}

function ipcGroup(settings: Settings, { host }: LoadOptions): Pick<Configuration, 'ipcGid'> {
  const key = 'system.ipc_group'
  const group = settings.given(key)
  if (!group) return {}
  const ipcGid = integer(group, 0, GID_MAX) ?? host.groupId(group)
  if (ipcGid !== undefined) return { ipcGid }
  return settings.fail(key, `${key}: this host has no group '${group}'`, 'create the group, or give its number')
}

function readTransport(settings: Settings): Transport {
  const text = settings.text('totem.transport')
  const rule = schemaOf('totem.transport').words!
  const hasIba = settings.generation !== '3' && settings.given('totem.wire') !== '3'
  const words = hasIba ? [...rule.words, 'iba'] : rule.words
  if (!words.includes(text)) settings.fail('totem.transport', rule.reason, `use one of: ${words.join(', ')}`)
  return text as Transport
}

function ipVersionOf(settings: Settings, transport: Transport): IpVersion {
  return (settings.given('totem.ip_version') as IpVersion | undefined) ?? (transport === 'udp' ? 'ipv4' : 'ipv6-4')
}

function checkLinkModeLength(settings: Settings): void {
  const mode = settings.given('totem.link_mode')
  if (mode === undefined || Buffer.byteLength(mode) <= LINK_MODE_MAX) return
  settings.fail('totem.link_mode', 'totem.link_mode is too long', 'use one of: passive, active, rr')
}

/** Step 16: rejects features that the chosen transport does not support. */
function checkTransport(settings: Settings, network: ConfiguredNetwork, crypto: CryptoRequest | undefined): void {
  const rule = schemaOf('totem.link_mode').words!
  const mode = settings.text('totem.link_mode')
  if (!settings.legacy && !rule.words.includes(mode)) {
    const reason = rule.reason.replace('<value>', () => mode)
    settings.fail('totem.link_mode', PARSE_ERROR + reason, `use one of: ${rule.words.join(', ')}`)
  }
  // In legacy files, redundant rings and secauth are rejected at startup instead (refusals.ts).
  if (network.transport === 'knet' || settings.generation !== '3') return
  if (network.links.length > 1) {
    const second = network.links[1]!.number
    settings.fail(
      settings.map.keys('nodelist.node.').find(key => key.endsWith(`.ring${second}_addr`)),
      `${PARSE_ERROR}${network.links.length} is too many configured interfaces for non-Knet transport.`,
      `use one link with ${network.transport}, or set "transport: knet"`,
    )
  }
  if (crypto !== undefined) {
    settings.fail(
      crypto.because,
      `${PARSE_ERROR}crypto_cipher & crypto_hash are only valid for the Knet transport.`,
      withoutEncryption(settings),
    )
  }
}

function ipcTypeOf(settings: Settings): Configuration['ipcType'] {
  const old = settings.given('qb.ipc_type')
  const own = settings.given('system.qb_ipc_type')
  if (old !== undefined) settings.warn('qb.ipc_type is deprecated; use system.qb_ipc_type.', 'qb.ipc_type')
  const type = own ?? old ?? settings.default('system.qb_ipc_type')
  settings.note('system.qb_ipc_type', type, settings.origin(own === undefined ? 'qb.ipc_type' : 'system.qb_ipc_type'))
  return type as Configuration['ipcType']
}

function statusListen(settings: Settings, options: LoadOptions): Pick<Configuration, 'statusListen'> {
  const listen = readStatusListen(settings, options)
  return listen === undefined ? {} : { statusListen: listen }
}

/** Whether every known address of the ring is a loopback address. */
function isWithinHost({ links, members }: ConfiguredNetwork): boolean {
  const addresses = [links[0]?.localAddress ?? '', ...members.flatMap(member => member.addresses[0] || [])]
  return addresses.every(text => {
    const address = parseIp(text)
    return address !== undefined && isLoopback(address)
  })
}

/** Whether no link of any node can leave this host. A live name may lead elsewhere later. */
function isConfined(settings: Settings, { links, memberAddresses }: ConfiguredNetwork, hasLiveNames: boolean): boolean {
  if (!hasLiveNames)
    return [...links.map(link => link.localAddress), ...memberAddresses.flat()].every(isLoopbackAddress)
  const keys = settings.map.keys('nodelist.node.').filter(key => /\.ring\d+_addr$/.test(key))
  return keys.map(key => settings.given(key) ?? '').every(text => text === 'localhost' || isLoopbackAddress(text))
}

// Checks the settings of transport iba (spec: iba 2), whose addresses are read like those of udp. In: the settings and
// the links. Out: a failure for what the transport cannot do, and the warning that it has no security.

function checkIba(settings: Settings, { links }: ConfiguredNetwork): void {
  for (const { number, family, broadcast, ttl } of links) {
    const refuse = (key: string, reason: string, help: string): never => settings.fail(key, PARSE_ERROR + reason, help)
    if (family === 6 || settings.given('totem.ip_version') === 'ipv6')
      refuse('totem.transport', 'transport iba does not support IPv6', 'use IPv4 addresses, or transport udp or udpu')
    if (broadcast)
      refuse(
        linkKey(number, 'broadcast'),
        'transport iba does not support broadcast',
        'remove broadcast, and set mcastaddr',
      )
    if (ttl !== 1)
      refuse(
        linkKey(number, 'ttl'),
        'Can only set ttl on multicast transport types',
        'remove ttl: transport iba cannot set it',
      )
  }
  settings.warn(IBA_CLEAR_TEXT, 'totem.transport')
}

// Validates `quorum.shared_state`. Clients of a daemon load shared-state.ts, which therefore must not load the schema.

/**
 * Rejects `shared_state: majority` in a file that lists no nodes. `memberCount` is the length of a legacy member list.
 */
function checkSharedStateKey(settings: Settings, memberCount: number): void {
  if (!settings.legacy || memberCount > 0 || settings.given(SHARED_STATE_KEY) !== 'majority') return
  settings.fail(
    SHARED_STATE_KEY,
    `${PARSE_ERROR}"shared_state: majority" needs a list of the nodes`,
    'remove the key, or add a nodelist ("corosync --translate" writes one)',
  )
}

// Adds a quorum provider to legacy files that start Pacemaker. As a plug-in of corosync 1.x, Pacemaker counted votes
// itself; current versions require a provider. In: the settings and the number of listed nodes. Out: the quorum keys,
// written to cmap.

/** The initial node count for multicast files, which list no nodes. Expected votes rise as more nodes join. */
const NODES_MIN = 2
const PROVIDER = 'corosync_votequorum'
const U32_MAX = 0xffffffff

function countVotesForPacemaker(
  settings: Settings,
  services: readonly ServiceDeclaration[],
  nodes: number,
  wire: WireName,
): void {
  if (!services.some(({ name }) => name === 'pacemaker')) return
  const provider = settings.given('quorum.provider')
  // A reload restores the provider that the start has added, but not its votes. Without members, only a 1.4 ring gets
  // those again: on another, every reload would lower the expected votes to the initial count.
  const isRestored = provider === PROVIDER && !settings.origins.has('quorum.provider')
  const hasProvider = provider !== undefined && !(isRestored && (nodes > 0 || wire === '1.4'))
  if (!hasProvider) addProvider(settings, nodes)
  const waits = settings.given('quorum.provider') === PROVIDER && waitForPeer(settings)
  if (hasProvider) return
  settings.warn(
    `Pacemaker needs quorum, and the file has no quorum.provider: ${PROVIDER} counts the votes, and expects ${settings.number('quorum.expected_votes')}. ` +
      (waits
        ? 'One of the two nodes keeps quorum (two_node), but waits for the other after each start (wait_for_all). '
        : '') +
      'To override this, add a quorum section.',
    'quorum.provider',
  )
}

function addProvider(settings: Settings, nodes: number): void {
  settings.write('quorum.provider', { type: 'str', value: PROVIDER })
  if (settings.givenNumber('quorum.expected_votes') === undefined)
    expectOthers(settings, Math.max(nodes, NODES_MIN) - 1)
  if (nodes === 2 && settings.givenNumber('quorum.two_node') === undefined) {
    settings.write('quorum.two_node', { type: 'u8', value: 1 })
  }
}

/**
 * Enables wait_for_all for a two-node cluster, and returns whether it did. With two_node alone, two nodes that boot
 * while partitioned are both quorate. Since 2.x, two_node implies wait_for_all; on a 1.4 ring the key must be set
 * explicitly.
 */
function waitForPeer(settings: Settings): boolean {
  if (settings.number('quorum.two_node') === 0 || settings.givenNumber('quorum.wait_for_all') === 0) return false
  settings.write('quorum.wait_for_all', { type: 'u8', value: 1 })
  // Two-node files often set expected_votes to 1, which would defeat wait_for_all. Raising it is safe, because two_node
  // keeps a single node quorate.
  if ((settings.givenNumber('quorum.expected_votes') ?? 0) <= settings.number('quorum.votes')) expectOthers(settings, 1)
  return true
}

/** Sets expected_votes to this node's votes plus one per other node, because the file gives only this node's votes. */
function expectOthers(settings: Settings, others: number): void {
  settings.write('quorum.expected_votes', {
    type: 'u32',
    value: Math.min(settings.number('quorum.votes') + others, U32_MAX),
  })
}
