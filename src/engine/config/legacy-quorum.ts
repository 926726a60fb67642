// Old files that start Pacemaker name no quorum provider: Pacemaker counted the votes itself, as a part of corosync
// 1.x. Today it needs a provider, and does not work without. In: the settings and the number of listed nodes. Out: the
// keys of the quorum section, in the map.

import type { Settings } from './settings.js'
import type { ServiceDeclaration } from './types.js'

/** Multicast files list no nodes. More nodes raise the number when they join. */
const NODES_MIN = 2
const PROVIDER = 'corosync_votequorum'
const U32_MAX = 0xffffffff

export function countVotesForPacemaker(
  settings: Settings,
  services: readonly ServiceDeclaration[],
  nodes: number,
): void {
  if (!services.some(({ name }) => name === 'pacemaker')) return
  const hasProvider = settings.given('quorum.provider') !== undefined
  if (!hasProvider) addProvider(settings, nodes)
  const waits = settings.given('quorum.provider') === PROVIDER && waitForPeer(settings)
  if (hasProvider) return
  settings.warn(
    `Pacemaker needs quorum, and the file has no quorum.provider: ${PROVIDER} counts the votes, and expects ${settings.number('quorum.expected_votes')}. ` +
      (waits
        ? 'One of the two nodes keeps quorum (two_node), but waits for the other after each start (wait_for_all). '
        : '') +
      'To decide otherwise, add a quorum section.',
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
 * With two_node alone, two nodes that boot without a link both have quorum. Since 2.x it implies wait_for_all; on a
 * ring of 1.4 that key has to be set. Returns whether the node waits.
 */
function waitForPeer(settings: Settings): boolean {
  if (settings.number('quorum.two_node') === 0 || settings.givenNumber('quorum.wait_for_all') === 0) return false
  settings.write('quorum.wait_for_all', { type: 'u8', value: 1 })
  // Two-node files often expect one vote, which would end the wait at once. With two_node the quorum stays the same.
  if ((settings.givenNumber('quorum.expected_votes') ?? 0) <= settings.number('quorum.votes')) expectOthers(settings, 1)
  return true
}

/** The file has the votes of this node only; the others count one each. */
function expectOthers(settings: Settings, others: number): void {
  settings.write('quorum.expected_votes', {
    type: 'u32',
    value: Math.min(settings.number('quorum.votes') + others, U32_MAX),
  })
}
