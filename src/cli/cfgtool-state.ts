// What corosync-cfgtool shows of links, redundant rings and nodes (spec: tools 3 and 9). In: the daemon's answers. Out:
// lines in the form of the C program of each generation, or JSON.

import { printableJson } from '../base/printable.js'
import type { NodeStatus, RingStatusText } from '../base/wire/cfg-ipc.js'
import { transportInForce } from '../engine/config/transport-in-force.js'
import { wireOf } from '../node/health/explain/session.js'
import type { DaemonClient } from './daemon-client.js'
import { errorOf, type Terminal } from './tool.js'

export interface StateWishes {
  readonly brief: boolean
  readonly json: boolean
  /** With redundant rings: show only the ring that has this address. */
  readonly address: string | undefined
}

interface State {
  readonly localNodeId: number
  readonly transport: string
  /** The wire generation '1.4' or '2.4', both of which have redundant rings; undefined for 3.x. */
  readonly wire?: string
  readonly rings?: readonly RingStatusText[]
  /** The transport of each link (udp or sctp), by link number; '' with transports udp and udpu. */
  readonly linkTypes: readonly string[]
  /** The nodes whose status could be read, sorted by id. */
  readonly nodes: readonly { readonly nodeId: number; readonly status: NodeStatus }[]
}

const LINKS_MAX = 8

export async function readClusterState({ cfg, map }: DaemonClient, terminal: Terminal): Promise<State | undefined> {
  const wire = await wireOf(map)
  const given = await map.get('totem.transport')
  const transport = transportInForce(given?.type === 'str' ? given.value : undefined, wire)
  const localNodeId = await cfg.localNodeId()
  const ids: number[] = []
  for await (const [key, value] of map.entries('nodelist.node.')) {
    if (key.endsWith('.nodeid') && value.type === 'u32') ids.push(value.value)
  }
  // Configurations for 1.4 and 2.4 may have no nodelist.
  if (ids.length === 0 && wire !== undefined) ids.push(...(await memberIds({ map })))
  if (ids.length === 0) {
    terminal.err('No nodes found in nodelist')
    return undefined
  }
  const linkTypes = new Array<string>(LINKS_MAX).fill(transport === 'knet' ? 'udp' : '')
  for await (const [key, value] of map.entries('totem.interface.')) {
    const link = /^totem\.interface\.([0-7])\.knet_transport$/.exec(key)?.[1]
    if (link !== undefined && value.type === 'str') linkTypes[Number(link)] = value.value
  }
  const nodes: { nodeId: number; status: NodeStatus }[] = []
  for (const nodeId of ids.sort((a, b) => a - b)) {
    try {
      nodes.push({ nodeId, status: await cfg.nodeStatus(nodeId) })
    } catch (error) {
      terminal.err(`Could not get the node status for nodeid ${nodeId}, the error is: ${errorOf(error).number}`)
    }
  }
  const rings = wire === undefined ? {} : { wire, rings: await cfg.ringStatus() }
  return { localNodeId, transport, ...rings, linkTypes, nodes }
}

async function memberIds({ map }: Pick<DaemonClient, 'map'>): Promise<number[]> {
  const ids: number[] = []
  for await (const [key, value] of map.entries('runtime.members.')) {
    const id = /^runtime\.members\.(\d+)\.status$/.exec(key)?.[1]
    if (id !== undefined && value.type === 'str' && value.value === 'joined') ids.push(Number(id))
  }
  return ids
}

export async function showState(
  action: 's' | 'n',
  daemon: DaemonClient,
  terminal: Terminal,
  wishes: StateWishes,
): Promise<number> {
  const wire = await wireOf(daemon.map)
  if (action === 's' && wire !== undefined && !wishes.json) return showRings(daemon, terminal, wire, wishes.address)
  const state = await readClusterState(daemon, terminal)
  if (state === undefined) return 1
  if (wishes.json) {
    terminal.out(printableJson({ schema: 'corosync-cfgtool/1', ...state }, 2))
    return 0
  }
  terminal.out(`Local node ID ${state.localNodeId}, transport ${state.transport}`)
  for (const line of action === 's' ? linkLines(state, wishes.brief) : nodeLines(state)) terminal.out(line)
  return 0
}

/**
 * Prints ring status like the C tool of that generation: 1.4 shows node ids as signed numbers and exits with 0 even if
 * a ring is faulty.
 */
async function showRings(
  { cfg }: DaemonClient,
  terminal: Terminal,
  wire: string,
  address: string | undefined,
): Promise<number> {
  const id = await cfg.localNodeId()
  const rings = await cfg.ringStatus()
  terminal.out('Printing ring status.')
  terminal.out(`Local node ID ${wire === '1.4' ? id | 0 : id}`)
  for (const [number, { name, status }] of rings.entries()) {
    if (address !== undefined && address !== name) continue
    terminal.out(`RING ID ${number}\n\tid\t= ${name}\n\tstatus\t= ${status}`)
  }
  return wire !== '1.4' && rings.some(({ status }) => status.includes('FAULTY')) ? 1 : 0
}

/** Lists the links that are enabled between this node and the other node with the highest id. */
function* linkLines({ localNodeId, linkTypes, nodes }: State, brief: boolean): Generator<string> {
  const other = nodes.findLast(node => node.nodeId !== localNodeId) ?? nodes[0]
  for (const [number, link] of (other?.status.links ?? []).entries()) {
    if (link === undefined || !link.enabled) continue
    yield `LINK ID ${number} ${linkTypes[number]}`
    yield `\taddr\t= ${link.source}`
    if (brief) {
      const states = nodes.map(({ nodeId, status }) => {
        const own = status.links[number]
        return nodeId === localNodeId ? 'n' : `${(own?.enabled ? 1 : 0) + (own?.connected ? 2 : 0)}`
      })
      yield `\tstatus\t= ${states.join('')}`
      continue
    }
    yield '\tstatus:'
    for (const { nodeId, status } of nodes) {
      const word = status.links[number]?.connected ? 'connected' : 'disconnected'
      yield `\t\tnodeid: ${String(nodeId).padStart(10)}:\t${nodeId === localNodeId ? 'localhost' : word}`
    }
  }
}

function* nodeLines({ localNodeId, linkTypes, nodes }: State): Generator<string> {
  for (const { nodeId, status } of nodes) {
    if (nodeId === localNodeId || !status.reachable) continue
    yield `nodeid: ${nodeId} reachable${status.remote ? ' remote' : ''}${status.external ? ' external' : ''}`
    for (const [number, link] of status.links.entries()) {
      if (link === undefined || !link.enabled) continue
      const way = link.destination === '' ? link.source : `${link.source}->${link.destination}`
      const states = `enabled${link.connected ? ' connected' : ''}${link.dynamicallyConnected ? ' dynconnected' : ''}`
      yield `   LINK: ${number} ${linkTypes[number]} (${way}) ${states} mtu: ${link.mtu}`
    }
    yield ''
  }
}
