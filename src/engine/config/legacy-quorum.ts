// Adds a quorum provider to legacy files that start Pacemaker. As a plug-in of corosync 1.x, Pacemaker counted votes
// itself; current versions require a provider. In: the settings and the number of listed nodes. Out: the quorum keys,
// written to cmap.

import type { Settings } from './settings.js'
import type { ServiceDeclaration, WireName } from './types.js'

/** The initial node count for multicast files, which list no nodes. Expected votes rise as more nodes join. */
const NODES_MIN = 2
const PROVIDER = 'corosync_votequorum'
const U32_MAX = 0xffffffff

export function countVotesForPacemaker(
  settings: Settings,
  services: readonly ServiceDeclaration[],
  nodes: number,
  wire: WireName,
): void {
  if (!services.some(({ name }) => name === 'pacemaker')) return
  const provider = settings.given('quorum.provider')
  // A reload restores the provider that the start has added, but not its votes. Without members, only a 1.4 ring gets
  // those again: on another, every reload would lower the expected votes to the initial count.
  const isRestored = provider === PROVIDER && !settings.origins.has('quorum.provider')
  const hasProvider = provider !== undefined && !(isRestored && (nodes > 0 || wire === '1.4'))
  if (!hasProvider) addProvider(settings, nodes)
  const waits = settings.given('quorum.provider') === PROVIDER && waitForPeer(settings)
  if (hasProvider) return
  settings.warn(
    `Pacemaker needs quorum, and the file has no quorum.provider: ${PROVIDER} counts the votes, and expects ${settings.number('quorum.expected_votes')}. ` +
      (waits
        ? 'One of the two nodes keeps quorum (two_node), but waits for the other after each start (wait_for_all). '
        : '') +
      'To override this, add a quorum section.',
    'quorum.provider',
  )
}

function addProvider(settings: Settings, nodes: number): void {
  settings.write('quorum.provider', { type: 'str', value: PROVIDER })
  if (settings.givenNumber('quorum.expected_votes') === undefined)
    expectOthers(settings, Math.max(nodes, NODES_MIN) - 1)
  if (nodes === 2 && settings.givenNumber('quorum.two_node') === undefined) {
    settings.write('quorum.two_node', { type: 'u8', value: 1 })
  }
}

/**
 * Enables wait_for_all for a two-node cluster, and returns whether it did. With two_node alone, two nodes that boot
 * while partitioned are both quorate. Since 2.x, two_node implies wait_for_all; on a 1.4 ring the key must be set
 * explicitly.
 */
function waitForPeer(settings: Settings): boolean {
  if (settings.number('quorum.two_node') === 0 || settings.givenNumber('quorum.wait_for_all') === 0) return false
  settings.write('quorum.wait_for_all', { type: 'u8', value: 1 })
  // Two-node files often set expected_votes to 1, which would defeat wait_for_all. Raising it is safe, because two_node
  // keeps a single node quorate.
  if ((settings.givenNumber('quorum.expected_votes') ?? 0) <= settings.number('quorum.votes')) expectOthers(settings, 1)
  return true
}

/** Sets expected_votes to this node's votes plus one per other node, because the file gives only this node's votes. */
function expectOthers(settings: Settings, others: number): void {
  settings.write('quorum.expected_votes', {
    type: 'u32',
    value: Math.min(settings.number('quorum.votes') + others, U32_MAX),
  })
}
