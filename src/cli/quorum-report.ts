// Collects the data that corosync-quorumtool prints: quorum, votes, voters and their names. In: the services of the
// daemon. Out: plain data, which `--json` prints unchanged.

import type { Quorum } from '../connection/core/quorum.js'
import type { VoteInfo, VoteQuorum } from '../connection/core/votequorum.js'
import { currentMembership } from '../node/health/explain/current-membership.js'
import { listedNodes } from '../node/health/explain/listed-nodes.js'
import type { DaemonClient } from './daemon-client.js'
import { hostNames } from './host-names.js'

export interface Voter {
  readonly nodeId: number
  readonly local: boolean
  /** The name in the nodelist, or else the name of the node's first address. */
  readonly name: string
  /** One name per address, starting with `name`. An address that was not looked up or did not resolve appears as is. */
  readonly names: readonly string[]
  readonly addresses: readonly string[]
  readonly votes: number
  readonly device: VoteInfo['device']
  /** The extra information of the node's quorum device, in hexadecimal; absent if there is none. */
  readonly extraInfo?: string
}

export interface QuorumReport {
  readonly date: string
  /** The quorum provider, or '' if none is configured. */
  readonly provider: string
  readonly localNodeId: number
  readonly ring: { readonly nodeId: number; readonly seq: number }
  readonly quorate: boolean
  /** Undefined unless the provider is votequorum. */
  readonly votequorum: VoteInfo | undefined
  /** The members, in the order that the daemon reports them. */
  readonly voters: readonly Voter[]
}

export type NodeNames = 'names' | 'addresses'

/** Selects which node names are displayed, and therefore looked up. */
export interface NameStyle {
  readonly names: NodeNames
  /** Show a name for every address of a node, not only the first. */
  readonly allNames: boolean
}

export interface ReportSources {
  readonly daemon: DaemonClient
  readonly quorum: Quorum
  readonly votes: VoteQuorum | undefined
  readonly provider: string
}

const NO_DEVICE: VoteInfo['device'] = {
  name: '',
  votes: 0,
  registered: false,
  alive: false,
  castsVote: false,
  masterWins: false,
  hasExtraInfo: false,
}

export async function readReport(
  { daemon, quorum, votes, provider }: ReportSources,
  style: NameStyle,
): Promise<QuorumReport> {
  const [localNodeId, membership, nodes] = await Promise.all([
    daemon.cfg.localNodeId(),
    currentMembership(quorum),
    listedNodes(daemon.map),
  ])
  if (membership === undefined) throw new Error('the daemon did not report the membership')
  const listed = new Map(nodes.map(node => [node.nodeId, node.name]))
  const voters: Omit<Voter, 'name' | 'names'>[] = []
  for (const nodeId of votes === undefined ? [] : membership.members) {
    const info = await votes?.info(nodeId)
    const extraInfo = info?.device.hasExtraInfo ? await votes?.extraInfo(nodeId) : undefined
    voters.push({
      nodeId,
      local: nodeId === localNodeId,
      addresses: await daemon.cfg.addresses(nodeId).catch(() => []),
      votes: info?.votes ?? 0,
      device: info?.device ?? NO_DEVICE,
      ...(extraInfo && { extraInfo: Buffer.from(extraInfo).toString('hex') }),
    })
  }
  const unnamed = ({ nodeId, addresses }: (typeof voters)[number]) =>
    addresses.slice(listed.get(nodeId) ? 1 : 0, style.allNames ? undefined : 1)
  const found = await hostNames(style.names === 'addresses' ? [] : voters.flatMap(unnamed))
  return {
    date: new Date().toISOString(),
    provider,
    localNodeId,
    ring: membership.ring,
    quorate: await quorum.isQuorate(),
    votequorum: await votes?.info(),
    voters: voters.map(voter => {
      const [first = '', ...others] = voter.addresses.map(address => found.get(address) ?? address)
      const name = listed.get(voter.nodeId) || first
      return { ...voter, name, names: [name, ...others] }
    }),
  }
}
