// Reads legacy files (spec: config 9), which have 1.x-style interface sections with bindnetaddr or members instead of a
// nodelist. The local address comes from the host's interfaces, node ids are derived as in that corosync version, and
// peers come from the member list. Error messages match corosync 1.4, so they do not name the interface.

import { generateNodeId, type NodeIdRule, type ResolvedAddress, resolveAddress } from './addresses.js'
import { schemaOf } from './keys.js'
import { countedMembers, LEGACY_IP_VERSION, localMember, readAddresses, readMembers } from './legacy-members.js'
import {
  type ConfiguredNetwork,
  groupOf,
  interfaceLinks,
  isBroadcast,
  type LinkDraft,
  linkKey,
  portOf,
  RING_MAX,
  ttlOf,
} from './links.js'
import { type HostInfo, type HostInterface, matchInterface, ringInterface } from './localnode.js'
import { NO_LOCAL_NODE, PARSE_ERROR, type Settings } from './settings.js'
import type { Transport, WireName } from './types.js'

/** The advice for any file that configures a second ring with the corosync 3 protocol, regardless of rrp_mode. */
export const ONE_RING =
  'a second ring is not supported: use one interface section, or a nodelist and "transport: knet", which has up to 8 links ("corosync --translate" writes such a file)'

interface Ring {
  readonly draft: LinkDraft
  readonly bindAddress: string
  readonly interface: HostInterface
}

export function readLegacy(
  settings: Settings,
  transport: Transport,
  host: HostInfo,
  wire: WireName,
): ConfiguredNetwork {
  if (transport === 'knet') {
    settings.failWith(
      { code: 'no_local_node' },
      'totem.transport',
      `${PARSE_ERROR}${NO_LOCAL_NODE}`,
      'knet needs a nodelist; files with interface sections only can use udp or udpu',
    )
  }
  checkCompatibility(settings)
  checkRrpMode(settings)
  const numbers = interfaceLinks(settings)
  for (const number of numbers) {
    if (number > RING_MAX) {
      settings.fail(
        settings.map.keys(linkKey(number, '')).find(key => settings.origins.has(key)),
        `${PARSE_ERROR}interface ring number ${number} is bigger than allowed maximum ${RING_MAX}`,
        'files without a nodelist may have ring 0 and ring 1',
      )
    }
  }
  const rings = numbers.map(number => readRing(settings, transport, number, host))
  const first = rings[0]
  if (first === undefined) {
    return settings.fail(undefined, `${PARSE_ERROR}No interfaces defined`, 'add an interface section, or a nodelist')
  }
  if (first.draft.number !== 0) {
    settings.fail(
      linkKey(first.draft.number, 'bindnetaddr'),
      `${PARSE_ERROR}No interface has ring number 0`,
      'number the rings from 0',
    )
  }
  checkRings(settings, rings, wire)

  const rule: NodeIdRule = settings.generation === '1.4' ? 'little-endian' : 'big-endian'
  const idOf = (address: string) => generateNodeId(address, rule, settings.text('totem.clear_node_high_bit') === 'yes')
  const nodeId = settings.givenNumber('totem.nodeid') ?? idOf(first.draft.localAddress)
  if (nodeId === undefined) {
    settings.fail(
      linkKey(first.draft.number, 'bindnetaddr'),
      `${PARSE_ERROR}An IPV6 network requires that a node ID be specified.`,
      'add "nodeid: <number>" to the totem section',
    )
  }
  const lists =
    transport === 'udpu'
      ? rings.map(ring => readAddresses(settings, ring.draft, name => host.resolve(name), ring.interface.isPlaceholder))
      : rings.map(() => [])
  const found = readMembers(settings, first.draft, nodeId, idOf, lists[0]!, wire)
  warnAboutStyle(settings, wire)
  return {
    transport,
    ipVersion: LEGACY_IP_VERSION,
    nodeId,
    members: found.map(({ member }) => member),
    memberKeys: found.map(({ key }) => key),
    memberAddresses: lists.map(list => list.map(({ address }) => address)),
    links: rings.map(ring => ring.draft),
    bindAddress: first.bindAddress,
    bindNetwork: `${first.interface.address}/${first.interface.prefix}`,
    nodesOnLinkZero: countedMembers(settings.map, settings.generation),
  }
}

/** Warns about the legacy file style, unless the file explicitly selects a legacy protocol. */
function warnAboutStyle(settings: Settings, wire: WireName): void {
  const old = `${settings.file} has interface sections but no nodelist, like files of corosync 1.x`
  if (wire === '3') {
    settings.warn(`${old}. Please migrate config file to nodelist. "corosync --translate" writes the new file.`)
  } else if (settings.given('totem.wire') === undefined) {
    settings.warn(
      `${old}, so this node uses the protocol of corosync 1.4. For a ring with corosync 2, add "wire: 2.4" to the totem section. ` +
        'For one with corosync 3, "corosync --translate" writes the new file.',
    )
  }
}

function readRing(settings: Settings, transport: Transport, number: number, host: HostInfo): Ring {
  const key = linkKey(number, 'bindnetaddr')
  const resolve = (text: string) => resolveAddress(text, LEGACY_IP_VERSION, name => host.resolve(name))
  const bindnetaddr = settings.given(key)
  const bind = bindnetaddr === undefined ? localMember(settings, number, host) : resolve(bindnetaddr)
  if (bind === undefined) {
    return bindnetaddr === undefined
      ? settings.fail(
          undefined,
          `${PARSE_ERROR}No bind network specified`,
          'add "bindnetaddr: <address or network of this host>" to the interface section',
        )
      : settings.fail(key, `failed to parse bindnet address '${bindnetaddr}'`, 'use a numeric address or network')
  }
  const own =
    bindnetaddr === undefined
      ? matchInterface(bind.address, host.interfaces)
      : ringInterface(number, bind.address, host)
  if (own === undefined) {
    return settings.fail(
      key,
      `${PARSE_ERROR}No interface of this host matches bindnetaddr ${bind.address}`,
      bindHelp(bind, host.interfaces),
    )
  }
  const ttl = ttlOf(settings, number)
  if (transport !== 'udp' && ttl !== 1) {
    settings.fail(
      linkKey(number, 'ttl'),
      `${PARSE_ERROR}Can only set ttl on multicast transport types`,
      'remove ttl, or set "transport: udp"',
    )
  }
  if (transport === 'udp' && bind.family === 6 && settings.givenNumber('totem.nodeid') === undefined) {
    settings.fail(
      key,
      `${PARSE_ERROR}An IPV6 network requires that a node ID be specified.`,
      'add "nodeid: <number>" to the totem section',
    )
  }
  const mcastAddress = transport === 'udp' ? legacyGroup(settings, number, bind, resolve) : undefined
  const draft: LinkDraft = {
    number,
    localAddress: own.address,
    family: own.family,
    mcastPort: portOf(settings, number),
    ...(mcastAddress === undefined ? {} : { mcastAddress }),
    broadcast: isBroadcast(settings, number, transport),
    ttl,
  }
  return { draft, bindAddress: bind.address, interface: own }
}

/** Returns advice for a bindnetaddr that matches no interface. Only IPv4 can be matched by network address. */
export function bindHelp({ family }: ResolvedAddress, interfaces: readonly HostInterface[]): string {
  const own = interfaces.filter(each => each.family === family)
  if (family === 4)
    return `use the address or network of one of: ${own.map(each => `${each.address}/${each.prefix}`).join(', ')}`
  const list = own.length === 0 ? 'it has none' : `one of: ${own.map(each => each.address).join(', ')}`
  return `with IPv6, bindnetaddr must be a full address of this host, not a network: ${list}`
}

function legacyGroup(
  settings: Settings,
  number: number,
  bind: ResolvedAddress,
  resolve: (text: string) => ResolvedAddress | undefined,
): string {
  const text = settings.given(linkKey(number, 'mcastaddr'))
  const given = text === undefined ? undefined : resolve(text)
  if (text !== undefined && given === undefined) {
    settings.fail(
      linkKey(number, 'mcastaddr'),
      `failed to parse mcast address '${text}'`,
      'use a numeric group address',
    )
  }
  return groupOf(settings, number, bind.family, given, given === undefined ? '' : suffixOf(given, bind))
}

/** Corosync 1.4 ends one of these error messages with a full stop, but not the others. */
function suffixOf(given: ResolvedAddress, bind: ResolvedAddress): string {
  return given.family === bind.family ? '.' : ''
}

function checkRings(settings: Settings, rings: readonly Ring[], wire: WireName): void {
  const mode = settings.text('totem.rrp_mode')
  if (rings.length > 1 && mode === 'none') {
    settings.fail(
      settings.origins.has('totem.rrp_mode') ? 'totem.rrp_mode' : linkKey(1, 'bindnetaddr'),
      `${PARSE_ERROR}${rings.length} is too many configured interfaces for the rrp_mode setting none.`,
      wire === '3' ? ONE_RING : 'set "rrp_mode: passive" or "rrp_mode: active", or use one interface section',
    )
  }
  const [a, b] = rings.map(ring => ring.draft)
  if (a?.mcastAddress === undefined || b?.mcastAddress === undefined) return
  if (a.mcastAddress === b.mcastAddress && Math.abs(a.mcastPort - b.mcastPort) < 2) {
    settings.fail(
      linkKey(b.number, 'mcastaddr'),
      `${PARSE_ERROR}Interfaces multicast address/port pair must differ`,
      wire === '3' ? ONE_RING : 'give the rings different groups, or ports that are at least 2 apart',
    )
  }
}

export function checkRrpMode(settings: Settings): void {
  const key = 'totem.rrp_mode'
  const rule = schemaOf(key).words
  const mode = settings.text(key)
  if (rule === undefined || rule.words.includes(mode)) return
  settings.fail(key, PARSE_ERROR + rule.reason.replace('<value>', () => mode), `use one of: ${rule.words.join(', ')}`)
}

export function checkCompatibility(settings: Settings): void {
  const key = 'compatibility'
  const rule = schemaOf(key).words
  const value = settings.given(key)
  if (rule === undefined || value === undefined || rule.words.includes(value)) return
  settings.fail(
    key,
    rule.reason.replace('<value>', () => value),
    `use one of: ${rule.words.join(', ')}, or remove the key`,
  )
}
