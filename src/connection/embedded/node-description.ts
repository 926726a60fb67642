// A cluster that is described in a program instead of a file. The description is converted to the text of a
// corosync.conf and loaded like a file, so the same rules apply.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../core/errors.js'
import {
  checkBoolean,
  checkObject,
  checkText,
  checkWhole,
  isPromise,
  U32_MAX,
  wrongArgument,
} from '../core/validation/arguments.js'

/** The `config` of `startNode` as an object, instead of a corosync.conf. Only `nodeId` differs between nodes. */
export interface NodeDescription {
  /** The id of this node; one of `nodes`. */
  readonly nodeId: number
  /** All nodes of the cluster, including this one. */
  readonly nodes: readonly {
    readonly nodeId: number
    /** A numeric IP address, or a resolvable host name. */
    readonly address: string
    readonly name?: string
    /** If false, the node holds no replica of the coordination services, such as locks. It can still use them. */
    readonly sharedState?: boolean
  }[]
  // Figures: DEFAULT_MCAST_PORT
  /** The UDP port, which must be the same on all nodes. Default: 5405. */
  readonly port?: number
  // Figures: EMBEDDED_TOKEN_MS
  /**
   * The token timeout in milliseconds, from which the other timeouts are derived. Default: 1000. If you set it, each
   * node beyond the third adds to the time after which a failed one is removed.
   */
  readonly token?: number
  // Figures: CONTINUE_MIN_MS, CONTINUE_MAX_MS
  /**
   * How long the other nodes take at most to notice that a node has died, and to continue: 500 to 600 000 ms. It
   * takes the place of `token`, and sets `token`, `token_coefficient` and `consensus` of the totem section. Give all
   * nodes the same value.
   */
  readonly continueAfterMs?: number
  // Figures: AUTO_UNHEARD_MS
  /**
   * Sets `totem.remove_slow_nodes`: a majority usually continues without a stalled node within a second. That node
   * keeps its locks for a lease, but its groups and channels miss messages. Give all nodes the same value. By
   * default, a large cluster does so only after a silence of 3.3 s, and not at all if you set a timeout.
   */
  readonly removeSlowNodes?: boolean
  /**
   * The name of the cluster: `totem.cluster_name`. Nodes with different names share nothing. It is part of the name of
   * the node's folder, so changing it needs a stop of all nodes.
   *
   * A node that finds other names at listed addresses logs an error. It stops with `NotAMemberError` if it has had no
   * majority since its start, and those names leave no room for one. A node without a name is refused at an address
   * where a named node has stored the state, and the reverse. Daemons ignore names, so only a running node from a
   * description keeps another name out of their ring.
   */
  readonly clusterName?: string
  /** More keys of the totem section, with their names in corosync.conf. */
  readonly totem?: Readonly<Record<string, string | number>>
  /**
   * Keys of the quorum section. `provider: 'corosync_votequorum'` enables votes. With `shared_state: 'follow'`, locks,
   * maps and queues follow the cluster's quorum instead of a fixed majority.
   */
  readonly quorum?: Readonly<Record<string, string | number>>
}

/** The token timeout of a description that sets neither `token` nor `continueAfterMs`. */
const EMBEDDED_TOKEN_MS = 1000
/** The ratio from which the C engine derives its default consensus timeout. */
const CONSENSUS_PER_TOKEN = 1.2
/** The minimum of `continueAfterMs`. Below it, a busy host causes spurious token losses. */
const CONTINUE_MIN_MS = 500
const CONTINUE_MAX_MS = 600_000

const KEY = /^[a-z_0-9]+$/

/** The text of a corosync.conf for an embedded node. Throws ClusterError for an invalid key or value. */
export function configurationText(description: NodeDescription): string {
  const totem: Record<string, string | number> = {
    version: 2,
    transport: 'udpu',
    ...timers(description),
    ...slowNodeRemoval(description),
    ...(description.clusterName === undefined ? {} : { cluster_name: description.clusterName }),
    ...description.totem,
  }
  const lines = ['totem {', ...entries('config.totem', totem)]
  lines.push('interface {', ...entries('config', { linknumber: 0, mcastport: description.port ?? 5405 }), '}', '}')
  lines.push('nodelist {')
  for (const [i, { nodeId, address, name, sharedState }] of description.nodes.entries()) {
    const node = {
      ring0_addr: address,
      nodeid: nodeId,
      ...(name === undefined ? {} : { name }),
      ...(sharedState === false ? { shared_state: 'no' } : {}),
    }
    lines.push('node {', ...entries(`config.nodes[${i}]`, node), '}')
  }
  lines.push('}')
  if (description.quorum !== undefined) lines.push('quorum {', ...entries('config.quorum', description.quorum), '}')
  return `${lines.join('\n')}\n`
}

/** The timeouts that decide how long a dead node stalls the others: they wait for the token, then for consensus. */
function timers({ token, continueAfterMs, totem }: NodeDescription): Record<string, string | number> {
  if (continueAfterMs === undefined || continueAfterMs === null) return { token: token ?? EMBEDDED_TOKEN_MS }
  const others = [token, totem?.token, totem?.token_coefficient, totem?.consensus]
  if (others.some(other => other !== undefined && other !== null)) {
    throw new ClusterError(
      CsError.INVALID_PARAM,
      'continueAfterMs sets token, token_coefficient and consensus: omit those keys',
    )
  }
  const tokenMs = Math.floor(continueAfterMs / (1 + CONSENSUS_PER_TOKEN))
  return { token: tokenMs, token_coefficient: 0, consensus: continueAfterMs - tokenMs }
}

function slowNodeRemoval({ removeSlowNodes, token, continueAfterMs, totem }: NodeDescription): Record<string, string> {
  if (removeSlowNodes === undefined) {
    // An explicit timeout also says how long a node may be silent. The older wires cannot remove a node early.
    const given = [token, continueAfterMs, totem?.token, totem?.token_coefficient, totem?.consensus]
    const isDefault = given.every(value => value === undefined || value === null) && `${totem?.wire ?? 3}` === '3'
    return isDefault ? { remove_slow_nodes: 'auto' } : {}
  }
  if (totem?.remove_slow_nodes !== undefined) {
    throw new ClusterError(CsError.INVALID_PARAM, 'removeSlowNodes sets totem.remove_slow_nodes: omit that key')
  }
  return { remove_slow_nodes: removeSlowNodes ? 'yes' : 'no' }
}

/** Checks only the types of the fields. The rules of corosync.conf cover the rest. */
export function checkDescription(description: NodeDescription): void {
  const { nodeId, nodes, clusterName, continueAfterMs, removeSlowNodes } = description
  checkWhole('config.nodeId', nodeId, 1, U32_MAX)
  if (!Array.isArray(nodes)) throw wrongArgument('config.nodes', 'an array', nodes)
  for (const [i, node] of (nodes as NodeDescription['nodes']).entries()) {
    checkObject(`config.nodes[${i}]`, node)
    checkWhole(`config.nodes[${i}].nodeId`, node.nodeId, 1, U32_MAX)
    checkText(`config.nodes[${i}].address`, node.address)
    if (node.name !== undefined) checkText(`config.nodes[${i}].name`, node.name)
    if (node.sharedState !== undefined) checkBoolean(`config.nodes[${i}].sharedState`, node.sharedState)
  }
  if (removeSlowNodes !== undefined) checkBoolean('config.removeSlowNodes', removeSlowNodes)
  if (clusterName !== undefined) checkText('config.clusterName', clusterName)
  if (continueAfterMs !== undefined && continueAfterMs !== null) {
    checkWhole('config.continueAfterMs', continueAfterMs, CONTINUE_MIN_MS, CONTINUE_MAX_MS)
  }
  for (const name of ['port', 'token'] as const) checkSetting(`config.${name}`, description[name] ?? 0)
  for (const section of ['totem', 'quorum'] as const) {
    const settings = description[section] ?? {}
    checkObject(`config.${section}`, settings)
    // A forgotten `await`: the promise has no fields, so the node would start without these settings.
    if (isPromise(settings)) throw wrongArgument(`config.${section}`, 'an object', settings)
    for (const [key, value] of Object.entries(settings)) checkSetting(`config.${section}.${key}`, value)
  }
}

function checkSetting(name: string, value: unknown): void {
  if (!['number', 'string', 'boolean'].includes(typeof value)) throw wrongArgument(name, 'a number or text', value)
}

/** Formats a section as `key: value` lines. Errors never show a value, because it may be the encryption key. */
function entries(place: string, section: Readonly<Record<string, string | number>>): string[] {
  return Object.entries(section).map(([key, value]) => {
    const fault = KEY.test(key) ? valueFault(String(value)) : 'a name may contain only a-z, 0-9 and underscores'
    if (fault === undefined) return `${key}: ${value}`
    throw new ClusterError(CsError.INVALID_PARAM, `'${key}' of ${place} is not valid in a configuration: ${fault}`)
  })
}

/** Returns why a value is invalid in corosync.conf, for example because it would end the line or open a section. */
function valueFault(value: string): string | undefined {
  if (value === '') return 'its value is empty'
  if (/[\n\r]/.test(value)) return 'its value contains a line break'
  if (/[{}]/.test(value)) return 'its value contains a brace'
  return value === value.trim() ? undefined : 'its value starts or ends with white space'
}
