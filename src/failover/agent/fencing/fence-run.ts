// Runs a fence agent through the guard, which kills it if this process exits. In: the node, and the end of this side's
// turn. Out: the result, once no process of a failed attempt can still reset the node.

import type { AmfNode } from '../../../engine/config/amf/model.js'
import { KILL_MS } from '../components/component-commands.js'
import type { CommandEnd } from '../components/monitor-results.js'
import { outcomeText } from '../guard/guard-messages.js'
import { ProcessGroup } from '../guard/process-group.js'
import type { Host } from '../host/host.js'
import { resultWithin } from '../processes/long-timer.js'
import { fenceCommand } from './fence-commands.js'

const TURN_OVER = "this node's turn is over; if the device is slow, raise fence_delay"

/** `deadline` is an uptime. `cancelled` resolves with a reason to kill the fence agent earlier. */
export async function runFenceAgent(
  host: Host,
  node: AmfNode,
  deadline: number,
  cancelled: Promise<string>,
): Promise<CommandEnd> {
  const timeoutMs = Math.min(node.fence!.timeoutMs, Math.floor(deadline - host.uptimeMs()))
  if (timeoutMs <= 0) return { outcome: undefined, text: TURN_OVER }
  const command = { ...fenceCommand(host, node), timeoutMs }
  const group = new ProcessGroup(host, command)
  const outcome = await resultWithin(host, timeoutMs, Promise.race([group.ended, cancelled]))
  // After a success, a child may still have to switch the power on again.
  if (outcome !== 0) await resultWithin(host, KILL_MS, Promise.all([group.end('SIGKILL', KILL_MS), group.ended]))
  const text = outcomeText(command, outcome, group.output())
  return { outcome, text: outcome === undefined && timeoutMs < node.fence!.timeoutMs ? `${text} (${TURN_OVER})` : text }
}
