// Checks L4: a node's memory use is bounded. Input: the node's frame pool and reassembly buffers, if it exposes them.
// Output: violations in the model.
//
// Frames are limited by the total capacity of the queues, whatever the peers do. When everything has been delivered
// everywhere, a frame that is still in use is a leak. Partial messages are limited to one per member and phase (before
// and after a configuration change), each of bounded length.

import { ASSEMBLY_SIZE_MAX } from '../../engine/pg/reassembly.js'
import { RETRANS_QUEUE_SIZE } from '../../engine/totem/ordering/recovery.js'
import { SORT_QUEUE_SIZE } from '../../engine/totem/ordering/sort-queue.js'
import type { SimNode } from '../sim-node.js'
import type { Process, TraceModel } from './model.js'

/**
 * A node has two sort queues (installed and recovering ring), two send queues (new and transitional) and two reassembly
 * phases.
 */
const SORT_QUEUES = 2
const SEND_QUEUES = 2
const PHASES = 2
/** In addition to its queues, a node uses one frame for the packet that it is filling. */
const OPEN_FRAMES = 1

/** Checks the limit on frames in use, which holds at all times. */
export function checkFrames(model: TraceModel, process: Process, node: SimNode): void {
  const { ring } = node
  if (ring === undefined) return
  const most = SORT_QUEUES * SORT_QUEUE_SIZE + RETRANS_QUEUE_SIZE + SEND_QUEUES * ring.queueSize + OPEN_FRAMES
  if (ring.pool.inUse > most)
    model.fail('L4', process, `holds ${ring.pool.inUse} frames, but its queues have ${most} slots`)
}

/** Checks the limits on partially reassembled messages, for a ring of `members` nodes. */
export function checkHalfMessages(model: TraceModel, process: Process, node: SimNode, members: number): void {
  const reassembly = node.layer?.reassembly
  if (reassembly === undefined) return
  const { heldOrigins, heldBytes } = reassembly
  if (heldOrigins > members) {
    model.fail('L4', process, `keeps partial messages of ${heldOrigins} senders, but the ring has ${members} members`)
  }
  const most = PHASES * members * ASSEMBLY_SIZE_MAX
  if (heldBytes > most)
    model.fail('L4', process, `holds ${heldBytes} bytes for partial messages, above the limit of ${most}`)
}

/** Checks that an idle node holds no frames. */
export function checkAtRest(model: TraceModel, process: Process, node: SimNode): void {
  const frames = node.ring?.pool.inUse ?? 0
  if (frames > 0) model.fail('L4', process, `still holds ${frames} frames of an idle ring`)
}
