// Explains a network that carries small packets and silently drops large ones (an MTU black hole). In: the report of
// the MTU watch. Out: a sentence that names the key to change, and a line for each path.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import type { Explanation } from './explain-quorum.js'

/** The path to one address of a node, on which large packets are dropped. */
export interface MtuPath {
  readonly nodeId: number
  readonly address: string
  /** The largest IP packet that arrives, in bytes. */
  readonly mtu: number
}

export interface MtuReport {
  /** The key that limits the size of packets. */
  readonly key: 'totem.netmtu' | 'totem.knet_mtu'
  /** knet measures the paths itself, and already sends smaller packets. */
  readonly adapts: boolean
  readonly paths: readonly MtuPath[]
  /** The largest value of `key` that fits all `paths`; absent if there are none. */
  readonly fits?: number
  /**
   * Set if the same messages are requested repeatedly although the token is not lost. 'lasting' means that this has
   * gone on for too long to be random loss. Absent while messages are delivered.
   */
  readonly stall?: 'recent' | 'lasting'
  /** Echo requests of the size of the ring's packets got replies during the stall. */
  readonly echoPasses?: true
  readonly isRdma?: true
}

/** The smallest value that totem.netmtu takes. knet carries no data on a smaller path either. */
export const MTU_MIN = 576
/** The maximum number of nodes named in the summary, so that it fits a log line. The details list all of them. */
const NODES_NAMED = 8

/** Explains an MTU problem; undefined if nothing points to one. */
export function explainMtu(report: MtuReport, wording: Wording = LIBRARY_WORDING): Explanation | undefined {
  const { paths, stall, echoPasses } = report
  if (paths.length > 0) {
    const details = paths.map(({ nodeId, address, mtu }) => `path MTU to node ${nodeId} (${address}): ${mtu} bytes`)
    const mtu = Math.min(...paths.map(path => path.mtu))
    const ids = [...new Set(paths.filter(path => path.mtu === mtu).map(({ nodeId }) => nodeId))]
    const more = ids.length > NODES_NAMED ? ` and ${ids.length - NODES_NAMED} more` : ''
    const who = `${ids.length === 1 ? 'node' : 'nodes'} ${ids.slice(0, NODES_NAMED).join(', ')}${more}`
    const fault = `Small packets reach ${who}, but large ones do not: the path MTU is ${mtu} bytes.`
    return { summary: `${fault} ${remedy(report, wording)}`, details }
  }
  if (stall !== 'lasting' || report.adapts) return undefined
  const key = wording.nameOf(report.key)
  const cause = echoPasses
    ? `Large ICMP packets pass, so look for a firewall rule, a multicast route or an MTU below ${key} that affects only UDP.`
    : report.isRdma
      ? `Check that multicasts pass, and that ${key} does not exceed the RDMA MTU of any node.`
      : `The network probably drops large packets: compare its MTU with ${key}. ICMP echo is unavailable, so the MTU was not measured.`
  return {
    summary: `The token arrives, but some messages never do, however often they are sent. ${cause}`,
    details: [],
  }
}

function remedy({ key, adapts, fits = 0 }: MtuReport, { hasConfigKeys }: Wording): string {
  if (!hasConfigKeys) return `${adapts && fits >= MTU_MIN ? 'knet now sends smaller packets. ' : ''}Repair the network.`
  if (fits < MTU_MIN) return `No value of ${key} is small enough: repair the network.`
  if (adapts) return `knet now sends smaller packets. Repair the network, or set ${key} to ${fits} on all nodes.`
  const advice = `Repair the network, or set ${key} to ${fits} on all nodes and restart them`
  if (key === 'totem.netmtu') return `${advice}.`
  return `${advice}: a reload needs a working ring. Without the key, knet measures the MTU.`
}
