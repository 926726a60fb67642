// Reads the state of a node's votequorum and quorum services, in the form that the reference model uses.

import { NodeFlag } from '../../base/wire/votequorum.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import type { QuorumService } from '../../engine/services/quorum/service.js'
import type { VotequorumService } from '../../engine/services/votequorum/service.js'
import type { NodeAnswer } from './history.js'

/**
 * `results` are the request results since the last step, and `told` the expected votes reported to a tracker since
 * then.
 */
export function answerOf(
  service: VotequorumService,
  quorum: QuorumService,
  map: LiveMap,
  results: readonly number[],
  told: readonly number[],
): NodeAnswer {
  const { state, lastManStanding, device } = service
  const number = (key: string) => map.getNumber(`runtime.votequorum.${key}`, 'u32') ?? 0
  const has = (flag: number, letter: string) => (state.has(flag) ? letter : '')
  return {
    quorate: state.quorate,
    expected: state.us.expected,
    highest: state.highestExpected,
    total: state.totalVotes(state.has(NodeFlag.QDEVICE_CAST_VOTE)),
    quorum: state.quorum,
    twoNode: map.getNumber('runtime.votequorum.two_node', 'u8') === 1,
    waitForAll: state.waitForAll,
    waiting: state.waiting,
    lastManStanding,
    reported: quorum.quorate,
    nodes: state.nodes.map(node => `${node.nodeId}:${node.state}:${node.votes}`),
    device:
      (device.registered ? 'R' : '') +
      has(NodeFlag.QDEVICE_ALIVE, 'A') +
      has(NodeFlag.QDEVICE_CAST_VOTE, 'V') +
      has(NodeFlag.QDEVICE_MASTER_WINS, 'M') +
      state.deviceVotes,
    barrier: number('ev_barrier'),
    tracked: state.tracking ? state.trackingBarrier : 0,
    lowest: number('lowest_node_id'),
    highestId: number('highest_node_id'),
    results,
    told,
  }
}
