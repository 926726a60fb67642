// `joinCluster()`: starts an embedded node that gets its description from a running cluster, or from its state
// directory after a restart. In: the address of a member, and the key. Out: a cluster handle. It never founds a
// cluster.

import { hostname } from 'node:os'
import { CsError } from '../../base/cs-errors.js'
import { wordingFor } from '../../base/program-wording.js'
import { ClusterError, EngineError, WaitTimeoutError } from '../../connection/core/errors.js'
import { ArgumentError, checkBoolean, checkWhole } from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks } from '../../connection/core/validation/options.js'
import { WAIT_CHECKS } from '../../connection/core/validation/wait-options.js'
import { checkEncryption, checkLoopback } from '../../connection/embedded/encryption.js'
import { readRingKey } from '../../connection/embedded/ring-keys.js'
import { nodeDirectoryPath } from '../../coordination/storage/service-directories.js'
import { awaitFolderAtStart } from '../../coordination/storage/storage-wait.js'
import { isLoopbackAddress, parseIp } from '../../engine/config/ip.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import { isOnHost } from '../../runtime/executive/own-address.js'
import type { Cluster } from '../cluster/cluster.js'
import { NotAMemberError } from '../membership/errors.js'
import { localAddressTowards, requestJoin, type Welcome } from '../membership/join-request.js'
import { hasStoredState, readListFile, type StoredNode, storedNodes } from '../membership/list-file.js'
import { checkAddress, MEMBER_CHECKS, normalAddress } from '../membership/member-checks.js'
import { compareLists, findNode, memberOf } from '../membership/node-list.js'
import { launchNode, logOf, NODE_CHECKS, prepareListener, type StartOptions } from './start.js'

const DEFAULT_PORT = 5405
const WAIT_MS = 30_000
/** A node with a stored list waits only this long for a member, because the cluster may need its vote to start. */
const RESTART_WAIT_MS = 500

/** The options of `joinCluster`: those of `startNode`, with a running `member` in place of `config`. */
export interface JoinClusterOptions extends Omit<StartOptions, 'config'> {
  /** The address or host name of a running member, or several of which one must be running. */
  readonly member: string | readonly string[]
  // Figures: DEFAULT_PORT
  /** The UDP port of the cluster. Defaults to the stored one, or to 5405. */
  readonly port?: number
  /** Default: the id in `stateDir`, the id that is listed for `address`, or a new one. */
  readonly nodeId?: number
  /** The address or host name of this node. Default: the local address that reaches the member. */
  readonly address?: string
  /** The name of this node in the node list. */
  readonly name?: string
  /** If false, the node has no vote and holds no replica. It applies when the node is added. */
  readonly sharedState?: boolean
  /** Adds this node again if it was removed. Without it, a removed node gets NotAMemberError. */
  readonly rejoin?: boolean
  // Figures: WAIT_MS
  /** How long to wait for a member that admits this node (default: 30 000 ms). */
  readonly waitMs?: number
  /** Cancels that wait. */
  readonly signal?: AbortSignal
}

const JOIN_CHECKS: OptionChecks<JoinClusterOptions> = {
  ...NODE_CHECKS,
  ...MEMBER_CHECKS,
  ...WAIT_CHECKS,
  member: checkMembers,
  port: (name, value) => checkWhole(name, value, 1, 65535),
  rejoin: checkBoolean,
}

function checkMembers(name: string, value: unknown): void {
  const members: readonly unknown[] = Array.isArray(value) ? value : [value]
  if (members.length === 0) throw new ArgumentError(`${name} is an empty array, but must have at least one address`)
  for (const member of members) checkAddress(name, member)
}

/** Documented in lazy-start.ts. */
export async function joinCluster(options: JoinClusterOptions): Promise<Cluster> {
  checkOptions(options, JOIN_CHECKS, 'joinCluster', STRICT)
  checkMembers('member', options.member)
  const { member, port, nodeId, address, name, sharedState, rejoin, waitMs, signal, ...start } = options
  // A node with a bad certificate must not be added to the list.
  await prepareListener(options)
  const stored = await findStored(options)
  const hasState = await hasReplicas(options, nodeId ?? stored?.nodeId)
  const welcome = await admission(options, stored, hasState || !options.stateDir || options.memoryOnly === true)
  const isStoredNewer = stored !== undefined && compareLists(stored.list.id, welcome.list.id) > 0
  const { list } = isStoredNewer ? stored : welcome
  const members = [member].flat()
  const listed = findNode(list, welcome.nodeId)?.address ?? welcome.address
  const recorded = stored?.given?.find(each => each.nodeId === welcome.nodeId)?.address
  const previous =
    recorded ?? (hasState ? (findNode(stored?.list ?? list, welcome.nodeId)?.address ?? listed) : undefined)
  const ownAddress =
    typeof address === 'string'
      ? welcome.address
      : await joinAddress({ listed, previous, members, local: welcome.address })
  const nodes = list.nodes.map(node =>
    memberOf(node.nodeId === welcome.nodeId ? { ...node, address: ownAddress } : node),
  )
  // In a container network, this node may have got the previous address of a peer.
  const own = nodes.find(node => node.nodeId === welcome.nodeId)
  const config = {
    ...welcome.settings,
    nodeId: welcome.nodeId,
    nodes: nodes.filter(n => n === own || n.address !== own?.address),
  }
  const given = [{ nodeId: welcome.nodeId, address: ownAddress }]
  const isFallback = typeof address !== 'string' && parseIp(listed) === undefined && parseIp(ownAddress) !== undefined
  const joined = { list, removedAt: stored?.removedAt, given, members, previous: recorded, isFallback }
  return launchNode({ ...start, config }, joined).catch(error => {
    if (stored === undefined && error instanceof Error && !(error instanceof NotAMemberError)) {
      const id = welcome.nodeId
      error.message += ` (the cluster lists this node as node ${id}: join again, or ${wordingFor(options).removeNode(id)})`
    }
    throw error
  })
}

async function admission(
  options: JoinClusterOptions,
  stored: StoredNode | undefined,
  hasState: boolean,
): Promise<Welcome> {
  const port = options.port ?? Number(stored?.settings.port ?? DEFAULT_PORT)
  const address = typeof options.address === 'string' ? normalAddress(options.address) : undefined
  const rejoin = options.rejoin === true
  const mayStartAlone = stored !== undefined && stored.removedAt === undefined
  const waitMs = options.waitMs ?? WAIT_MS
  const encryption = checkEncryption(options.encryption, STRICT)
  const wording = wordingFor(options)
  let mustWait = false
  try {
    return await requestJoin({
      hasState,
      clusterName: stored && (await storedName(options.stateDir ?? '', stored)),
      members: [options.member].flat(),
      port,
      address,
      clusterId: stored?.list.id.clusterId ?? '',
      nodeId: options.nodeId ?? stored?.nodeId ?? 0,
      name: options.name ?? undefined,
      sharedState: options.sharedState !== false,
      rejoin,
      wording,
      ringKey: readRingKey(encryption, 'key', wording),
      nextKey: readRingKey(encryption, 'nextKey', wording),
      checkHosts: encryption === undefined && options.encryption !== false ? checkLoopback : undefined,
      waitMs: () => (mayStartAlone && !mustWait ? Math.min(waitMs, RESTART_WAIT_MS) : waitMs),
      mustWait: () => {
        mustWait = true
      },
      warn: message => logOf(options)({ timeMs: Date.now(), level: 'warning', subsystem: 'MAIN', message }),
      signal: options.signal ?? undefined,
    })
  } catch (error) {
    if (!(error instanceof WaitTimeoutError) || stored === undefined || mustWait) throw error
    if (!mayStartAlone) throw rejoin ? error : new NotAMemberError(stored.nodeId, true)
    return { ...stored, address: address ?? (await storedAddress(stored, [options.member].flat(), port)) }
  }
}

/** Undefined once the operator has renamed the node's folder, so that it takes the new name from a member. */
async function storedName(
  stateDir: string,
  { nodeId, settings: { clusterName } }: StoredNode,
): Promise<string | undefined> {
  if (clusterName === undefined) return undefined
  const list = await awaitFolderAtStart(stateDir, readListFile(nodeDirectoryPath(stateDir, clusterName, nodeId)))
  return list && clusterName
}

/** The stored address of this node, unless the host reaches its peers from another one now. */
async function storedAddress(
  { list, nodeId, given }: StoredNode,
  members: readonly string[],
  port: number,
): Promise<string> {
  const own = (given?.find(each => each.nodeId === nodeId) ?? findNode(list, nodeId))?.address ?? ''
  if (parseIp(own) === undefined || (await localAddressTowards(own, port)) === own) return own
  // A member may be this host's own name, which Debian resolves to a loopback address.
  const isUsable = (host: string): boolean =>
    parseIp(host)?.family === parseIp(own)?.family && (isLoopbackAddress(own) || !isLoopbackAddress(host))
  // The peers may have moved as well, so the given members come first.
  const peers = [...members, ...list.nodes.filter(node => node.nodeId !== nodeId).map(node => node.address), own]
  for (const peer of peers) {
    const hosts = parseIp(peer) ? [peer] : (await addressesOfName(peer, { timeoutMs: RESTART_WAIT_MS })).found
    const host = hosts.find(isUsable)
    const local = host && (await localAddressTowards(host, port))
    if (local) return local
  }
  return own
}

async function hasReplicas({ stateDir, memoryOnly }: JoinClusterOptions, nodeId: number | undefined): Promise<boolean> {
  if (!stateDir || memoryOnly === true || !nodeId) return false
  return awaitFolderAtStart(stateDir, hasStoredState(stateDir, nodeId))
}

async function findStored(options: JoinClusterOptions): Promise<StoredNode | undefined> {
  const { stateDir, memoryOnly, nodeId, address, port } = options
  const { nameOf } = wordingFor(options)
  const option = nameOf('stateDir')
  if (!stateDir || memoryOnly === true) return undefined
  let found: readonly StoredNode[]
  try {
    found = await awaitFolderAtStart(stateDir, storedNodes(stateDir, nodeId ?? undefined))
  } catch (error) {
    if (error instanceof ClusterError) throw error
    const advice = `create the directory or mount its volume, or pass another ${option}`
    throw new EngineError(`cannot read ${option} '${stateDir}': ${advice}. ${(error as Error).message}`, {
      cause: error,
    })
  }
  const isHere = (node: StoredNode): boolean =>
    findNode(node.list, node.nodeId)?.address === address &&
    Number(node.settings.port ?? DEFAULT_PORT) === (port ?? DEFAULT_PORT)
  const candidates = found.length > 1 && found.some(isHere) ? found.filter(isHere) : found
  if (candidates.length <= 1) return candidates[0]
  const ids = candidates.map(node => node.nodeId).join(' ')
  const { nodeId: first } = candidates[0]!
  const advice = candidates.every(node => node.nodeId === first)
    ? `move the folders services-*-${first} of other cluster names or ports out of it`
    : `pass ${nameOf('nodeId')}, or give each node its own ${option}`
  throw new ClusterError(CsError.INVALID_PARAM, `${option} '${stateDir}' has the state of nodes ${ids}: ${advice}`)
}

// Chooses the address or host name under which a node of `joinCluster` runs, if its options have none. In: the address
// that the cluster lists for its id, the one of its last start, and the resolver. Out: that address or name.
//
// A listed name stays in use, because the other nodes find this one by it, even if it resolves to this host only after
// a while. But host n4, which replaces host n3 as node 3, must not wait for the name n3 to lead to it.
// It runs at its local address, and the list keeps the name, because nothing tells whether that name will follow.

export interface JoinPlace {
  readonly listed: string
  /** The address or name of this disk's last start; undefined if the disk is empty. */
  readonly previous: string | undefined
  /** The option `member`, which may name this host too. */
  readonly members: readonly string[]
  /** The numeric address that reaches the cluster. */
  readonly local: string
}

interface NameFacts {
  hostName(): string
  leadsHere(name: string): Promise<boolean>
}

const THIS_HOST: NameFacts = {
  hostName: hostname,
  leadsHere: async name => (await Promise.all((await addressesOfName(name)).found.map(isOnHost))).includes(true),
}

export async function joinAddress(place: JoinPlace, facts: NameFacts = THIS_HOST): Promise<string> {
  const { listed, previous, members, local } = place
  if (parseIp(listed) !== undefined) return local
  const isHostName = (name: string): boolean => labelOf(name) === labelOf(facts.hostName())
  if (listed === previous || isHostName(listed)) return listed
  const names = [listed, previous ?? local, ...members.filter(isHostName)].filter(each => parseIp(each) === undefined)
  for (const name of names) if (await facts.leadsHere(name)) return name
  return local
}

function labelOf(name: string): string {
  return name.split('.')[0]!.toLowerCase()
}
