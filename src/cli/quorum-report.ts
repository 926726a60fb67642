// Collects the data that corosync-quorumtool prints: quorum, votes, voters and their names. In: the services of the
// daemon. Out: plain data, which `--json` prints unchanged.

import type { Quorum } from '../library/core/quorum.js'
import type { VoteInfo, VoteQuorum } from '../library/core/votequorum.js'
import { currentMembership } from './current-membership.js'
import type { DaemonClient } from './daemon-client.js'
import { hostNames } from './host-names.js'
import { listedNodes } from './listed-nodes.js'

export interface Voter {
  readonly nodeId: number
  readonly local: boolean
  /** That of the configuration, else that of its first address. */
  readonly name: string
  /**
   * One per address: its name, then those of its further addresses. What was not asked for, or has no name, is the
   * address.
   */
  readonly names: readonly string[]
  readonly addresses: readonly string[]
  readonly votes: number
  readonly device: VoteInfo['device']
}

export interface QuorumReport {
  readonly date: string
  /** '' for none. */
  readonly provider: string
  readonly localNodeId: number
  readonly ring: { readonly nodeId: number; readonly seq: number }
  readonly quorate: boolean
  /** Undefined where the provider counts no votes. */
  readonly votequorum: VoteInfo | undefined
  /** In the order of the daemon. */
  readonly voters: readonly Voter[]
}

export type NodeNames = 'names' | 'addresses'

/** What will be shown of nodes: no other names are looked up. */
export interface NameStyle {
  readonly names: NodeNames
  /** One per address. */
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
}

export async function readReport(
  { daemon, quorum, votes, provider }: ReportSources,
  style: NameStyle,
): Promise<QuorumReport> {
  const [localNodeId, membership, nodes] = await Promise.all([
    daemon.cfg.localNodeId(),
    currentMembership(quorum),
    listedNodes(daemon),
  ])
  if (membership === undefined) throw new Error('the daemon did not report the membership')
  const listed = new Map(nodes.map(node => [node.nodeId, node.name]))
  const voters: Omit<Voter, 'name' | 'names'>[] = []
  for (const nodeId of votes === undefined ? [] : membership.members) {
    const info = await votes?.info(nodeId)
    voters.push({
      nodeId,
      local: nodeId === localNodeId,
      addresses: await daemon.cfg.addresses(nodeId).catch(() => []),
      votes: info?.votes ?? 0,
      device: info?.device ?? NO_DEVICE,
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
