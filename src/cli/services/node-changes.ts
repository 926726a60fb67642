// The commands that change the node list. In: parsed arguments. Out: calls on one server, the result, and notes on
// standard error. Each command checks all its operands before its first change, and can be repeated.

import type { CallClient } from '../../connection/call-protocol/client.js'
import { oldReleaseError } from '../../connection/core/errors.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { ListedNode, NodeListing } from '../../node/access/node-listing.js'
import { checkAddress, normalAddress } from '../../node/membership/member-checks.js'
import { type UncoveredReplica, uncoveredLine } from '../../replication/uncovered.js'
import { type AdminOutput, type AdminRequest, adminOutput } from './admin-command.js'
import { changeOn, nodeStatusOf, withServer } from './admin-connection.js'
import { hostSettings, settingLines } from './host-settings.js'
import { isNodeId, isUnreachableLoopback, NodeHosts, nodeIdOf, nodeText, notMemberFailure } from './node-hosts.js'
import { SERVICES_PROGRAM, servicesFailure } from './options.js'
import { certificateNotes, credentialNotes, servingNodes } from './outdated-files.js'
import { refuseSecondCluster } from './second-cluster.js'

/** After this long, a removal says what it waits for. */
const SLOW_REMOVAL_MS = 2000
/** An ordinary removal takes much less time. */
const STUCK_REMOVAL_MS = 20_000
const RECOVERY_NOTICE = 'if you have forced a recovery over the network, repeat that with --server SOCKET'

/** One server's view, before a change. */
interface ClusterView {
  readonly server: CallClient
  readonly serverId: number
  readonly hasMajority: boolean
  readonly listing: NodeListing
  readonly hosts: NodeHosts
}

interface Admitted extends Pick<ListedNode, 'nodeId' | 'address'> {
  readonly result: string
  readonly notes?: readonly string[]
}

export async function listingOf(server: CallClient): Promise<NodeListing> {
  const listing = await server.call<NodeListing>('node.list')
  if (listing.removed === undefined) throw oldReleaseError('the server')
  return listing
}

async function viewOf(server: CallClient, hosts: NodeHosts): Promise<ClusterView> {
  const [{ nodeId, hasMajority }, listing] = await Promise.all([nodeStatusOf(server), listingOf(server)])
  return { server, serverId: nodeId, hasMajority, listing, hosts }
}

/** Without a majority, the server's list may be outdated, so it does not even show that there is nothing to do. */
function requireMajority({ serverId, hasMajority }: ClusterView): void {
  if (!hasMajority)
    throw servicesFailure(`the node list was not changed: node ${serverId} has no majority; see --ready`)
}

function refuseOtherMember(host: string, found: ListedNode | undefined, nodeId: number): void {
  if (found !== undefined && found.nodeId !== nodeId)
    throw servicesFailure(`the node list was not changed: node ${found.nodeId} has the address ${host}`)
}

function refuseLoopback(host: string, listing: NodeListing): void {
  if (isUnreachableLoopback(host, listing))
    throw servicesFailure(`the node list was not changed: ${host} is a loopback host, which no other node can reach`)
}

/** Runs a command that ends with a node at `host`, and prints the settings of that host. */
async function admit(
  { settings, terminal }: AdminRequest,
  host: string,
  change: (view: ClusterView) => Promise<Admitted>,
): Promise<AdminOutput> {
  checkAddress('HOST', host)
  const work = async (server: CallClient): Promise<AdminOutput> => {
    const view = await viewOf(server, new NodeHosts())
    const { listing, hosts, serverId } = view
    refuseLoopback(host, listing)
    await refuseSecondCluster(host, server, settings)
    const { nodeId, address, result, notes = [] } = await change(view)
    const { variables, notes: aboutSettings } = hostSettings(listing, serverId, { nodeId, address })
    const before = servingNodes(listing.nodes, server)
    const isRunning = listing.nodes.some(node => node.nodeId === nodeId && node.isRunning)
    // The server still knows the previous host of a node that is down.
    const nodes = isRunning ? before : [...before.filter(node => node.nodeId !== nodeId), { nodeId, address }]
    const ownFile = settings.source?.path
    const isUnresolved = !isRunning && (await hosts.addressesOf(address)).length === 0
    for (const note of [
      ...notes,
      ...(isUnresolved ? [`the name ${address} does not resolve on this machine; check its spelling`] : []),
      ...aboutSettings,
      ...(isRunning ? [] : await certificateNotes(address, ownFile, server)),
      ...(await credentialNotes(
        ownFile,
        nodes.toSorted((a, b) => a.nodeId - b.nodeId),
        hosts,
      )),
    ])
      terminal.err(`${SERVICES_PROGRAM}: ${note}`)
    return adminOutput('node', { nodeId, address: host, settings: variables }, [
      `# ${result}`,
      ...settingLines(variables),
    ])
  }
  return withServer(settings, work)
}

export function addNodeCommand(request: AdminRequest): Promise<AdminOutput> {
  const [host, id] = request.operands.toReversed() as [string, string?]
  if (id === undefined && isNodeId(host)) throw servicesFailure('HOST is missing; see node add --help')
  const given = id === undefined ? undefined : nodeIdOf(id)
  return admit(request, host, async view => {
    const { server, listing, hosts } = view
    const found = await (given === undefined ? hosts.find(host, listing) : hosts.findAtTarget(host, given, listing))
    const nodeId = given ?? found?.nodeId ?? listing.unusedNodeId
    refuseOtherMember(host, found, nodeId)
    if (found?.isLeaving === false) {
      // The list may be outdated, or this server has no vote. The call checks it against the committed one.
      if (!view.hasMajority) await changeOn(server, 'node.add', { nodeId, address: found.address })
      const state = found.isRunning ? 'and is running' : 'but is not running'
      return { ...found, result: `${nodeText(found)} is a member already, ${state}; nothing was changed` }
    }
    await changeOn(server, 'node.add', { nodeId, address: host })
    return { nodeId, address: normalAddress(host), result: `node ${nodeId} was added; now start it` }
  })
}

/** The node that is to move to `host`, and whether it is there already. `old` may have left the list by that move. */
async function movingNode(
  { listing, hosts }: ClusterView,
  command: 'replace' | 'set-address',
  old: string,
  host: string,
): Promise<{ node: ListedNode; isThere: boolean }> {
  const listed = await hosts.find(old, listing)
  const atHost = await (listed ? hosts.findAtTarget(host, listed.nodeId, listing) : hosts.find(host, listing))
  if (atHost !== listed) await hosts.findLeaving(old, listing)
  const formerIds = listed !== undefined || isNodeId(old) ? [] : await hosts.formerIds(old, listing)
  const node = atHost !== undefined && formerIds.includes(atHost.nodeId) ? atHost : listed
  if (node === undefined) {
    const moved = listing.nodes.find(each => formerIds.includes(each.nodeId) && !each.isRunning && !each.isLeaving)
    if (moved === undefined || atHost !== undefined) throw notMemberFailure(old, listing)
    const fact = `${old} is not a member any more: it was node ${moved.nodeId}, which is now listed at ${moved.address}`
    const advice = `To move that node to ${host}, run: ${SERVICES_PROGRAM} node ${command} ${moved.address} ${host}`
    throw servicesFailure(`${fact}, and is not running. ${advice}`)
  }
  refuseOtherMember(host, atHost, node.nodeId)
  return { node, isThere: atHost !== undefined }
}

export function replaceNodeCommand(request: AdminRequest): Promise<AdminOutput> {
  const [old, host] = request.operands as [string, string]
  return admit(request, host, async view => {
    const { node, isThere } = await movingNode(view, 'replace', old, host)
    const { nodeId } = node
    if (node.isLeaving) throw servicesFailure(`${nodeText(node)} is being removed; use node add for the new host`)
    // Only a majority can admit an empty disk.
    requireMajority(view)
    if (isThere && node.isRunning)
      return { ...node, result: `${nodeText(node)} is running already; nothing was changed` }
    if (!(await setAddressOn(view, nodeId, host)))
      throw servicesFailure(`node ${view.serverId} has lost its majority, and has not stored the change; repeat this`)
    const result = `node ${nodeId} is now at ${host}; start it there with an empty state directory`
    return { nodeId, address: normalAddress(host), result }
  })
}

export function setNodeAddressCommand(request: AdminRequest): Promise<AdminOutput> {
  const [old, host] = request.operands as [string, string]
  return admit(request, host, async view => {
    const { serverId } = view
    const { nodeId } = (await movingNode(view, 'set-address', old, host)).node
    const isStored = await setAddressOn(view, nodeId, host)
    const notes = isStored
      ? []
      : [`only node ${serverId} uses this address so far; it stores it when it has a majority`]
    return { nodeId, address: normalAddress(host), result: `node ${nodeId} has the new address`, notes }
  })
}

/** Resolves with false if only this server uses the address. The server refuses a node that runs elsewhere. */
async function setAddressOn({ server, hasMajority }: ClusterView, nodeId: number, address: string): Promise<boolean> {
  const result = await changeOn<{ isStored?: boolean } | undefined>(server, 'node.setAddress', { nodeId, address })
  return result?.isStored ?? hasMajority
}

interface RemovalReply {
  readonly uncovered?: readonly UncoveredReplica[]
}

/** An operand of `node remove`. Without `isListed`, it has left the list earlier. */
interface Removal {
  readonly nodeId: number | undefined
  readonly isListed: boolean
  readonly result: string
}

async function removalOf(text: string, { listing, hosts }: ClusterView): Promise<Removal> {
  const node = await hosts.findLeaving(text, listing)
  if (node !== undefined)
    return { nodeId: node.nodeId, isListed: true, result: `node ${node.nodeId} was removed (${node.address})` }
  const [nodeId] = isNodeId(text) ? [nodeIdOf(text)] : await hosts.formerIds(text, listing)
  if (nodeId === undefined || (isNodeId(text) && !listing.removed.some(each => each.nodeId === nodeId)))
    throw notMemberFailure(text, listing)
  const successor = listing.nodes.find(each => each.nodeId === nodeId)
  if (successor !== undefined) {
    const result = `${text} is no longer a member; ${nodeText(successor)} has taken its place, and stays`
    return { nodeId: undefined, isListed: false, result }
  }
  const subject = isNodeId(text) ? `node ${nodeId}` : nodeText({ nodeId, address: text })
  return { nodeId, isListed: false, result: `${subject} had been removed before; nothing was changed for it` }
}

export async function removeNodesCommand({ operands: [list], settings, terminal }: AdminRequest): Promise<AdminOutput> {
  const texts = list!.split(',').map(text => text.trim())
  for (const text of texts) isNodeId(text) ? nodeIdOf(text) : checkAddress('NODE', text)
  const hosts = new NodeHosts()
  const note = (text: string): void => terminal.err(`${SERVICES_PROGRAM}: ${text}`)
  const idsOf = (removals: readonly Removal[]): readonly number[] => [
    ...new Set(removals.flatMap(({ nodeId }) => nodeId ?? [])),
  ]
  const plan = (view: ClusterView): Promise<Removal[]> => Promise.all(texts.map(text => removalOf(text, view)))
  const remove = async (server: CallClient): Promise<AdminOutput> => {
    const view = await viewOf(server, hosts)
    const removals = await plan(view)
    const ids = idsOf(removals)
    if (ids.includes(view.serverId))
      throw servicesFailure(
        `this server is node ${view.serverId}, and would stop before it replies; remove it through another node`,
      )
    const listed = idsOf(removals.filter(({ isListed }) => isListed))
    if (ids.length === 0) requireMajority(view)
    const absent = view.listing.nodes.flatMap(({ nodeId, isRunning }) =>
      isRunning || ids.includes(nodeId) ? [] : nodeId,
    )
    const timers = [setTimeout(() => note(removalNotice(ids, absent)), SLOW_REMOVAL_MS)]
    if (absent.length === 0) timers.push(setTimeout(() => note(`still waiting; ${RECOVERY_NOTICE}`), STUCK_REMOVAL_MS))
    // The removals overlap, because one of them may need a majority without the other absent nodes.
    const calls = ids.map(nodeId => changeOn<RemovalReply | undefined>(server, 'node.remove', { nodeId }))
    const replies = await Promise.all(calls).finally(() => timers.forEach(clearTimeout))
    for (const replica of replies[0]?.uncovered ?? []) note(uncoveredLine(replica))
    const after = await listingOf(server)
    const remaining = after.nodes.find(({ nodeId }) => ids.includes(nodeId))
    if (remaining !== undefined) throw servicesFailure(`${nodeText(remaining)} is still a member; repeat this`)
    if (listed.length < texts.length) note(`the members are ${after.nodes.map(nodeText).join(', ')}`)
    for (const text of await credentialNotes(settings.source?.path, servingNodes(after.nodes, server), hosts))
      note(text)
    const removedBefore = ids.filter(nodeId => !listed.includes(nodeId))
    return adminOutput('node-remove', { nodeIds: ids, removedBefore }, [...new Set(removals.map(each => each.result))])
  }
  const avoided = texts.every(isNodeId)
    ? texts.map(nodeIdOf)
    : idsOf(await withServer(settings, async server => plan(await viewOf(server, hosts))))
  return withServer(settings, remove, { avoided })
}

function removalNotice(ids: readonly number[], absent: readonly number[]): string {
  const waiting = `waiting until a majority in every service has removed ${nodesInWords(ids)} from its voters`
  if (absent.length === 0) return waiting
  return `${waiting}. Start ${nodesInWords(absent)}, or remove all lost nodes together: node remove ${[...ids, ...absent]}`
}
