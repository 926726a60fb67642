// Determines the local node, the links and the members from a nodelist (spec: config 10 and 12.1, steps 8 to 15). The
// checks run in the same order as in the C engine, and the first failure aborts startup.

import { PROCESSOR_COUNT_MAX } from '../../base/wire/generation.js'
import { generateNodeId, isHostName, numericAddress, type ResolvedAddress, resolveAddress } from './addresses.js'
import { bindHelp } from './legacy.js'
import {
  type ConfiguredNetwork,
  groupOf,
  interfaceLinks,
  isBroadcast,
  LINK_MAX,
  type LinkDraft,
  linkKey,
  portOf,
  RING_MAX,
  ttlOf,
} from './links.js'
import { findLocalNode, type HostInfo, type NodeCandidate, ringInterface } from './localnode.js'
import { lookupFailureNote, ownAddress, peerAddress } from './name-lookup.js'
import { NO_LOCAL_NODE, PARSE_ERROR, type Settings } from './settings.js'
import type { ConfiguredMember, IpVersion, Transport } from './types.js'

/** Knet node ids must be less than this. */
export const KNET_NODE_ID_LIMIT = 65536
/** The minimum number of replicas that tolerates the loss of one. */
const SAFE_KEEPERS = 3

interface NodeEntry {
  readonly position: number
  readonly name?: string
  nodeId: number
  /** The node's ringN_addr keys and values, by link number. */
  readonly rings: ReadonlyMap<number, { readonly key: string; readonly text: string }>
  readonly addresses: Map<number, ResolvedAddress>
}

interface NodelistDraft {
  readonly network: ConfiguredNetwork
  /** Runs validation steps 14 and 15, which come after the timer checks. */
  readonly finish: () => void
}

export function readNodelist(
  settings: Settings,
  transport: Transport,
  ipVersion: IpVersion,
  host: HostInfo,
  hasLiveNames: boolean,
): NodelistDraft {
  const nodes = collectNodes(settings)
  const beyond = nodes.toSorted((a, b) => a.position - b.position)[PROCESSOR_COUNT_MAX]
  if (beyond !== undefined) {
    settings.fail(
      [...beyond.rings.values()][0]?.key,
      `${PARSE_ERROR}The nodelist has ${nodes.length} nodes; a ring can have ${PROCESSOR_COUNT_MAX}`,
      'remove nodes, or make two clusters',
    )
  }
  const position = findLocalNode(candidatesOf(nodes), host)
  const local =
    nodes.find(node => node.position === position) ??
    nodes.find(node => host.nodeId !== undefined && node.nodeId === host.nodeId) ??
    (awaitsAddress(settings, host) ? nodes[0] : undefined)
  const bindGiven = [...interfaceLinks(settings)].some(
    link => settings.given(linkKey(link, 'bindnetaddr')) !== undefined,
  )
  const resolve = (text: string) => resolveAddress(text, ipVersion, name => host.resolve(name))
  const isLive = (text: string): boolean => hasLiveNames && isHostName(text)

  // Step 8: the addresses of the local node replace bindnetaddr.
  if (local !== undefined) {
    settings.write('nodelist.local_node_pos', { type: 'u32', value: local.position })
    for (const [link, ring] of local.rings) {
      settings.write(linkKey(link, 'bindnetaddr'), { type: 'str', value: ring.text })
    }
  }
  // The udp transport ignores links that have no address to bind to.
  const described = interfaceLinks(settings).filter(
    link => transport !== 'udp' || settings.given(linkKey(link, 'bindnetaddr')) !== undefined,
  )
  const bound = new Map<number, ResolvedAddress>()
  const groups = new Map<number, ResolvedAddress>()
  for (const link of described) {
    if (link > linkMax(settings)) linkTooHigh(settings, link, anyKeyOf(settings, link))
    const bind = settings.given(linkKey(link, 'bindnetaddr'))
    if (bind !== undefined) {
      const key = local?.rings.get(link)?.key ?? linkKey(link, 'bindnetaddr')
      const found = isLive(bind) ? ownAddress(settings, key, bind, ipVersion, host) : resolve(bind)
      if (found === undefined)
        settings.fail(
          key,
          `failed to parse bindnet address '${bind}'${lookupFailureNote(bind, host)}`,
          addressHelp(ipVersion),
        )
      const isUnlisted = local !== undefined && !local.rings.has(link) && hasMulticastRings(settings, transport)
      bound.set(link, isUnlisted ? addressInNetwork(settings, link, found, host) : found)
    }
    const group = settings.given(linkKey(link, 'mcastaddr'))
    if (group !== undefined) {
      const found = resolve(group)
      if (found === undefined) {
        settings.fail(
          linkKey(link, 'mcastaddr'),
          `failed to parse mcast address '${group}'${lookupFailureNote(group, host)}`,
          addressHelp(ipVersion),
        )
      }
      groups.set(link, found)
    }
    checkKnetTransport(settings, link)
  }

  // Step 9 and 10: node ids and addresses.
  if (local !== undefined) localNodeId(settings, transport, local, bound)
  for (const node of nodes) {
    const addressOn = (link: number, text: string): ResolvedAddress | undefined => {
      if (!isLive(text)) return resolve(text)
      return node === local ? bound.get(link) : peerAddress(text, bound.get(link)?.family ?? 4, host)
    }
    readNode(settings, transport, node, ipVersion, host, addressOn)
  }

  // Step 11: warn about legacy keys.
  warnAboutOldStyle(settings, bindGiven && settings.generation === '3')

  // Step 12: validate the links.
  const links = configuredLinks(nodes, described)
  if (links.length === 0) {
    settings.fail(
      undefined,
      `${PARSE_ERROR}No interfaces defined`,
      `${settings.origins.size === 0 ? 'the file is empty: ' : ''}list the nodes in a nodelist section: node { ring0_addr: <address> nodeid: <number> }`,
    )
  }
  if (local === undefined) {
    const key = 'nodelist.node.0.ring0_addr'
    const message = `${PARSE_ERROR}${NO_LOCAL_NODE}`
    const help =
      `one node of the nodelist must be this host: its name must be ${host.hostname}, or one of its addresses must be an address of this host ` +
      `(${host.interfaces.map(own => own.address).join(', ')})`
    const isTemporary = nodes.some(node => isLive(node.rings.get(0)?.text ?? ''))
    const facts = { code: 'no_local_node', ...(isTemporary && { isTemporary }) } as const
    settings.failWith(facts, nodes.length > 0 ? key : undefined, message, help)
  }
  const drafts = links.map(link => checkLink(settings, transport, link, described, bound, groups))

  const first = drafts[0]!
  const present = nodes.filter(node => node.addresses.size > 0)
  for (const node of nodes) {
    if (node.addresses.size === 0) {
      settings.warn(`node ${node.nodeId || node.position} of the nodelist has no ring0_addr and is ignored.`)
    }
  }
  const network: ConfiguredNetwork = {
    transport,
    ipVersion,
    nodeId: local.nodeId,
    localNodePosition: local.position,
    ...(local.name === undefined ? {} : { localName: local.name }),
    members: present.map(node => memberOf(node, links, first.number)),
    memberKeys: present.map(node => [...node.rings.values()][0]?.key ?? ''),
    memberAddresses: links.map(link => present.flatMap(node => node.addresses.get(link)?.address ?? [])),
    links: drafts,
    bindAddress: first.localAddress,
    nodesOnLinkZero: nodes.filter(node => node.addresses.has(0)).length,
  }
  return { network, finish: () => checkNodes(settings, transport, nodes, links) }
}

/**
 * True if a daemon will wait for an address in the network of bindnetaddr, which may identify this host in the list.
 * Any entry then serves to check the rest of the file.
 */
function awaitsAddress(settings: Settings, host: HostInfo): boolean {
  const bind = numericAddress(settings.given(linkKey(0, 'bindnetaddr')) ?? '')
  return bind !== undefined && host.interfaceFor?.(0, bind.address)?.isPlaceholder === true
}

/** Before corosync 3, a multicast ring needs no addresses in the nodelist: its bindnetaddr is enough. */
function hasMulticastRings(settings: Settings, transport: Transport): boolean {
  return transport === 'udp' && settings.generation !== '3'
}

function addressInNetwork(settings: Settings, link: number, network: ResolvedAddress, host: HostInfo): ResolvedAddress {
  return (
    ringInterface(link, network.address, host) ??
    settings.fail(
      linkKey(link, 'bindnetaddr'),
      `${PARSE_ERROR}No interface of this host matches bindnetaddr ${network.address}`,
      bindHelp(network, host.interfaces),
    )
  )
}

/** Lists the nodes in cmap key order, in which position 10 sorts before position 2. */
function collectNodes(settings: Settings): NodeEntry[] {
  const positions = new Set<number>()
  for (const key of settings.map.keys('nodelist.node.')) {
    const match = /^nodelist\.node\.(\d+)\./.exec(key)
    if (match !== null) positions.add(Number(match[1]))
  }
  return [...positions].map(position => {
    const prefix = `nodelist.node.${position}.`
    const rings = new Map<number, { key: string; text: string }>()
    for (const key of settings.map.keys(`${prefix}ring`)) {
      const match = /^ring(\d{1,9})_addr$/.exec(key.slice(prefix.length))
      const text = settings.given(key)
      if (match !== null && text !== undefined) rings.set(Number(match[1]), { key, text })
    }
    const name = settings.given(`${prefix}name`)
    const nodeId = settings.givenNumber(`${prefix}nodeid`, 'nodelist.node.nodeid') ?? 0
    return { position, ...(name === undefined ? {} : { name }), nodeId, rings, addresses: new Map() }
  })
}

function candidatesOf(nodes: readonly NodeEntry[]): NodeCandidate[] {
  return nodes.flatMap(({ position, name, rings }) => {
    const texts = [name, rings.get(0)?.text]
    return texts.flatMap(text => (text === undefined ? [] : [{ position, text }]))
  })
}

function localNodeId(
  settings: Settings,
  transport: Transport,
  local: NodeEntry,
  bound: ReadonlyMap<number, ResolvedAddress>,
): void {
  if (local.nodeId !== 0) return
  const key = [...local.rings.values()][0]?.key
  if (transport === 'knet') {
    settings.fail(
      key,
      'Knet requires an explicit nodeid for the local node',
      'add "nodeid: <number from 1 to 65535>" to the node',
    )
  }
  const address = [...bound.values()][0]?.address
  const generated = address === undefined ? undefined : generatedId(settings, address)
  if (generated === undefined) {
    settings.fail(key, 'An IPV6 network requires that a node ID be specified', 'add "nodeid: <number>" to the node')
  }
  setNodeId(settings, local, generated)
}

function readNode(
  settings: Settings,
  transport: Transport,
  node: NodeEntry,
  version: IpVersion,
  host: HostInfo,
  addressOn: (link: number, text: string) => ResolvedAddress | undefined,
): void {
  for (const [link, { key, text }] of node.rings) {
    if (link > linkMax(settings)) linkTooHigh(settings, link, key)
    if (transport === 'knet') {
      if (node.nodeId === 0) {
        settings.fail(
          key,
          `Knet requires an explicit nodeid to be specified for address '${text}'.`,
          'add "nodeid: <number from 1 to 65535>" to the node',
        )
      }
      if (node.nodeId >= KNET_NODE_ID_LIMIT) {
        settings.fail(
          `nodelist.node.${node.position}.nodeid`,
          `Knet requires nodeid to be less than ${KNET_NODE_ID_LIMIT} for address '${text}'.`,
          `use a number from 1 to ${KNET_NODE_ID_LIMIT - 1}`,
        )
      }
    } else if (node.nodeId === 0 && link === Math.min(...node.rings.keys())) {
      const numeric = resolveAddress(text, 'ipv4', name => host.resolve(name))
      const generated = numeric === undefined ? undefined : generatedId(settings, numeric.address)
      if (generated === undefined) {
        settings.fail(
          key,
          `An IPV6 network requires that a node ID be specified for address '${text}'.`,
          'add "nodeid: <number>" to the node; a nodeid can be generated from an IPv4 address only',
        )
      }
      setNodeId(settings, node, generated)
    }
    const found = addressOn(link, text)
    if (found === undefined)
      settings.fail(key, `failed to parse node address '${text}'${lookupFailureNote(text, host)}`, addressHelp(version))
    node.addresses.set(link, found)
  }
}

function generatedId(settings: Settings, address: string): number | undefined {
  const rule = settings.generation === '1.4' ? 'little-endian' : 'big-endian'
  return generateNodeId(address, rule, settings.text('totem.clear_node_high_bit') === 'yes')
}

function setNodeId(settings: Settings, node: NodeEntry, nodeId: number): void {
  node.nodeId = nodeId
  settings.write(`nodelist.node.${node.position}.nodeid`, { type: 'u32', value: nodeId })
}

function warnAboutOldStyle(settings: Settings, bindGiven: boolean): void {
  const member = settings.map.keys('totem.interface.').find(key => /^totem\.interface\.\d+\.member\./.test(key))
  const before = settings.warnings.length
  if (member !== undefined) {
    settings.warn('member section is used together with nodelist. Members ignored.', member)
  }
  if (settings.map.has('totem.nodeid')) {
    settings.warn(
      'nodeid in totem section is deprecated and ignored. Nodelist (or autogenerated) nodeid is going to be used.',
      'totem.nodeid',
    )
  }
  if (bindGiven) {
    settings.warn('interface section bindnetaddr is used together with nodelist. Nodelist one is going to be used.')
  }
  if (settings.warnings.length > before) settings.warn('Please migrate config file to nodelist.')
}

function configuredLinks(nodes: readonly NodeEntry[], described: readonly number[]): number[] {
  const links = new Set<number>(described)
  for (const node of nodes) for (const link of node.addresses.keys()) links.add(link)
  return [...links].sort((a, b) => a - b)
}

function checkLink(
  settings: Settings,
  transport: Transport,
  link: number,
  described: readonly number[],
  bound: ReadonlyMap<number, ResolvedAddress>,
  groups: ReadonlyMap<number, ResolvedAddress>,
): LinkDraft {
  const own = bound.get(link)
  const suffix = ` for interface ${link}`
  const family = own?.family ?? 4
  const broadcast = isBroadcast(settings, link, transport)
  // A link that is configured only on other nodes gets no default address or port.
  if (!described.includes(link)) {
    settings.fail(
      undefined,
      `${PARSE_ERROR}No multicast ${transport === 'udp' ? 'address' : 'port'} specified${suffix}`,
      `this node has no ring${link}_addr; every node needs an address on every link`,
    )
  }
  const mcastAddress = transport === 'udp' ? groupOf(settings, link, family, groups.get(link), suffix) : undefined
  const ttl = ttlOf(settings, link)
  if (transport !== 'udp' && ttl !== 1) {
    settings.fail(
      linkKey(link, 'ttl'),
      `${PARSE_ERROR}Can only set ttl on multicast transport types${suffix}`,
      'remove ttl, or set "transport: udp"',
    )
  }
  const priority = settings.number(linkKey(link, 'knet_link_priority'), 'totem.interface.knet_link_priority')
  if (transport !== 'knet' && priority !== 1) {
    settings.fail(
      linkKey(link, 'knet_link_priority'),
      `${PARSE_ERROR}Can only set link priority on knet transport type${suffix}`,
      'remove knet_link_priority, or set "transport: knet"',
    )
  }
  const mcastPort = portOf(settings, link)
  if (transport === 'udp' && mcastAddress !== undefined) {
    settings.write(linkKey(link, 'mcastaddr'), { type: 'str', value: mcastAddress })
    settings.write(linkKey(link, 'mcastport'), { type: 'u16', value: mcastPort })
  }
  return {
    number: link,
    localAddress: own?.address ?? '',
    family,
    mcastPort,
    ...(mcastAddress === undefined ? {} : { mcastAddress }),
    broadcast,
    ttl,
  }
}

function memberOf(node: NodeEntry, links: readonly number[], firstLink: number): ConfiguredMember {
  const length = (links[links.length - 1] ?? 0) + 1
  return {
    nodeId: node.nodeId,
    ...(node.name === undefined ? {} : { name: node.name }),
    addresses: Array.from({ length }, (_, link) => node.addresses.get(link)?.address ?? ''),
    family: node.addresses.get(firstLink)?.family ?? 4,
  }
}

function checkNodes(
  settings: Settings,
  transport: Transport,
  nodes: readonly NodeEntry[],
  links: readonly number[],
): void {
  const onLink = (link: number) => nodes.filter(node => node.addresses.has(link))
  const unnamed = onLink(links[0]!).find(node => node.name === undefined)
  if (links.length > 1 && unnamed !== undefined && settings.generation === '3') {
    settings.fail(
      [...unnamed.rings.values()][0]?.key,
      `${PARSE_ERROR}for a multi-link configuration, all nodes must have a 'name' attribute`,
      transport === 'knet'
        ? 'add "name: <host name>" to every node'
        : `${transport} has one link: remove the other addresses, or set "transport: knet" and add a nodeid and "name: <host name>" to every node`,
    )
  }
  const most = Math.max(...links.map(link => onLink(link).length))
  for (const link of links) {
    const unequal = `${PARSE_ERROR}Not all nodes have the same number of links`
    const having = onLink(link).length
    if (having === most || (having === 0 && hasMulticastRings(settings, transport))) continue
    if (having === 0) {
      const [section] = settings.map.keys(linkKey(link, ''))
      settings.fail(
        section,
        unequal,
        `remove the interface section of link ${link}: no node has an address on that link`,
      )
    }
    const lacking = nodes.find(node => !node.addresses.has(link) && node.addresses.size > 0)
    settings.fail(
      lacking === undefined ? undefined : [...lacking.rings.values()][0]?.key,
      unequal,
      `give a ring${link}_addr to every node or to none`,
    )
  }
  for (const link of links) {
    const [first, ...others] = onLink(link)
    for (const other of others) {
      const a = other.addresses.get(link)!
      const b = first!.addresses.get(link)!
      if (a.family === b.family) continue
      settings.fail(
        other.rings.get(link)?.key,
        `${PARSE_ERROR}Nodes for link ${link} have different IP families (compared ${a.address || other.rings.get(link)?.text} with ${b.address || first!.rings.get(link)?.text})`,
        `use one address family for all nodes of a link${settings.wording.hasConfigKeys ? '; totem.ip_version decides how names are resolved' : ''}`,
      )
    }
  }
  const seen = new Map<number, NodeEntry>()
  for (const node of nodes) {
    const other = seen.get(node.nodeId)
    if (other !== undefined && node.nodeId !== 0) {
      const key = `nodelist.node.${node.position}.nodeid`
      settings.fail(
        settings.origins.has(key) ? key : [...node.rings.values()][0]?.key,
        `Nodeid ${node.nodeId} appears twice in corosync.conf`,
        `nodes ${other.position} and ${node.position} of the nodelist (counted from 0) need different nodeids`,
      )
    }
    seen.set(node.nodeId, node)
  }
  checkDistinctAddresses(settings, nodes)
  checkSharedState(settings, nodes)
}

/** The C engine accepts such a file. With live names it is an error, because a reload would eject a running node. */
function checkDistinctAddresses(settings: Settings, nodes: readonly NodeEntry[]): void {
  const owners = new Map<string, number>()
  for (const { nodeId, rings } of nodes) {
    for (const [link, { key, text }] of rings) {
      const other = owners.get(`${link} ${text}`)
      owners.set(`${link} ${text}`, nodeId)
      if (other === undefined) continue
      const message = `Nodes ${other} and ${nodeId} have the same ring${link}_addr, '${text}'`
      if (settings.given('totem.name_lookup') === 'live') settings.fail(key, message, 'give each node its own address')
      settings.warn(`${message}. Only one of them can join.`, key)
    }
  }
}

/** Checks shared_state: the coordination services need at least one replica, and three to tolerate a failure. */
function checkSharedState(settings: Settings, nodes: readonly NodeEntry[]): void {
  const keyOf = ({ position }: NodeEntry) => `nodelist.node.${position}.shared_state`
  const keeping = nodes.filter(node => settings.given(keyOf(node)) !== 'no')
  const left = nodes.find(node => !keeping.includes(node))
  if (left === undefined) return
  if (keeping.length === 0) {
    settings.fail(
      keyOf(left),
      `${PARSE_ERROR}No node holds a replica of the coordination services: all have shared_state: no`,
      'remove shared_state from at least one node, and preferably from three',
    )
  }
  if (keeping.length >= SAFE_KEEPERS || nodes.length < SAFE_KEEPERS) return
  const ids = keeping.map(({ nodeId }) => nodeId)
  const who = ids.length === 1 ? `node ${ids[0]} holds` : `nodes ${ids.join(' and ')} hold`
  settings.warn(
    `Only ${who} a replica of the coordination services, so writes block while any replica is down. Three replicas tolerate one failure.`,
    keyOf(left),
  )
}

function checkKnetTransport(settings: Settings, link: number): void {
  const key = linkKey(link, 'knet_transport')
  const text = settings.given(key)
  if (text === undefined || text === 'udp' || text === 'sctp') return
  settings.fail(key, "Unrecognised knet_transport. expected 'udp' or 'sctp'", 'use udp or sctp')
}

function linkTooHigh(settings: Settings, link: number, key: string | undefined): never {
  return settings.fail(
    key,
    `${PARSE_ERROR}interface ring number ${link} is bigger than allowed maximum ${linkMax(settings)}`,
    `links are numbered from 0 to ${linkMax(settings)}`,
  )
}

function linkMax(settings: Settings): number {
  return settings.generation === '3' ? LINK_MAX : RING_MAX
}

function anyKeyOf(settings: Settings, link: number): string | undefined {
  const own = settings.map.keys(linkKey(link, '')).find(key => settings.origins.has(key))
  return own ?? settings.map.keys('nodelist.node.').find(key => key.endsWith(`.ring${link}_addr`))
}

function addressHelp(version: IpVersion): string {
  const families = { ipv4: 'IPv4', ipv6: 'IPv6', 'ipv4-6': 'IPv4 or IPv6', 'ipv6-4': 'IPv6 or IPv4' }[version]
  return `use a numeric ${families} address, or a name that resolves to one (totem.ip_version: ${version})`
}
