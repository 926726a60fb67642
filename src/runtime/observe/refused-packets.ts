// Explains rejected packets. In: refusals. Out: those of one node, the reason, a line of evidence.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import type { Explanation } from './explain-quorum.js'
import type { Refusal, RefusalCause } from './membership-record.js'
import { sentence } from './words.js'

/**
 * The rejected packets that came from node `nodeId`: those from its address, with any node id, and those with its id
 * from an address that is not in the nodelist.
 */
export function refusalsOf(nodeId: number, refusals: readonly Refusal[]): Refusal[] {
  return refusals.filter(refusal => (refusal.listedAs ?? refusal.nodeId) === nodeId)
}

/**
 * The text that follows the node name for each cause, most certain cause first: some unencrypted packets look as if
 * they used another key.
 */
function reasonsOf(
  several: boolean,
  { hasConfigKeys, ringKeys }: Wording,
): readonly (readonly [RefusalCause, string])[] {
  const [uses, nodes] = several ? ['use', 'all nodes'] : ['uses', 'both nodes']
  const unsealed = several ? 'do not encrypt their packets' : 'does not encrypt its packets'
  const sealed = several ? 'encrypt their packets' : 'encrypts its packets'
  const [encrypt, compare] = hasConfigKeys
    ? [`set "secauth: off" on this node, or encrypt on ${nodes}`, 'compare totem.wire, transport, secauth and crypto_*']
    : [`check that corosync-node runs on ${nodes}`, 'check that corosync-node runs there']
  return [
    ['unsealed', `${unsealed}, but this node does: ${encrypt}`],
    ['key', `${uses} another key, cipher or hash: compare ${ringKeys} on ${nodes}`],
    ['own id', `${several ? 'have' : 'has'} the same nodeid as this node: every node needs its own`],
    ['version', `${uses} another protocol, or ${sealed} and this node does not: ${compare}`],
  ]
}

/**
 * Explains why the rejected packets in `own` keep a node out; undefined if there are none. `several` selects the
 * plural.
 */
export function refusalReason(
  nodeId: number,
  own: readonly Refusal[],
  several = false,
  wording: Wording = LIBRARY_WORDING,
): string | undefined {
  for (const [cause, reason] of reasonsOf(several, wording))
    if (own.some(refusal => refusal.cause === cause)) return reason
  const unlisted = own.find(({ cause, nodeId: id = nodeId }) => cause === 'unknown node' && id !== nodeId)
  if (unlisted !== undefined && !several) {
    return `identifies as node ${unlisted.nodeId}, which is not in the node list of this node: compare ${wording.nodeLists} on both nodes`
  }
  const other = own.find(refusal => refusal.nodeId !== undefined && refusal.nodeId !== nodeId)
  if (other !== undefined) {
    return `${several ? 'claim' : 'claims'} to be node ${other.nodeId}: every node needs its own nodeid`
  }
  if (own.length === 0) return undefined
  if (own.every(refusal => refusal.cause === 'unknown node')) {
    return `${several ? 'are' : 'is'} missing from the node list of this node: compare ${wording.nodeLists} on both nodes`
  }
  return `${several ? 'send from addresses that are' : 'sends from an address that is'} not in the node list: compare ${wording.addresses} on both nodes`
}

const PACKETS: Readonly<Record<RefusalCause, string>> = {
  key: 'packets with another key, or damaged in transit',
  unsealed: 'packets without encryption',
  version: 'packets of another protocol, or encrypted',
  address: 'packets from an address that the node list does not have for that node',
  'unknown node': 'packets of a node that is not in the node list',
  'own id': 'packets of another node with the nodeid of this one',
}

export function refusalLine({ cause, from, nodeId, count, accepted }: Refusal): string {
  const claims = nodeId === undefined ? '' : ` as node ${nodeId}`
  return `${accepted ? 'accepted' : 'rejected'} ${count} ${PACKETS[cause]}, from ${from}${claims}`
}

/**
 * Explains packets from senders that are not configured nodes. Without a nodelist, any node with a compatible protocol
 * and key may join.
 */
export function explainUnknownSenders(
  unknownSenders: readonly Refusal[],
  hasNodelist: boolean,
  wording: Wording = LIBRARY_WORDING,
): Explanation {
  const details = unknownSenders.map(refusalLine)
  const [first] = unknownSenders
  if (hasNodelist || first === undefined) {
    const summary = `This node also receives packets from senders that are not in the node list: compare ${wording.nodeLists} on all nodes.`
    return { summary, details }
  }
  const several = unknownSenders.some(({ from }) => from !== first.from)
  const who = several ? 'Some nodes cannot join. They' : `The node at ${first.from} cannot join. It`
  return { summary: sentence(`${who} ${refusalReason(0, unknownSenders, several, wording)}`), details }
}
