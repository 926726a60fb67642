// The calls of a fence agent. In: a node of the model, and the agent's file. Out: commands that fence or test.

import type { AmfNode, FenceAgent } from '../../../engine/config/amf/model.js'
import type { TimedCommand } from '../guard/guard-messages.js'
import type { Host } from '../host/host.js'

export type TestAction = 'status' | 'monitor'

export function fenceCommand(host: Host, node: AmfNode): TimedCommand {
  const { action = 'reboot', option } = node.fence!.parameters
  return commandWith(host, node, option === undefined ? { action } : {}, node.fence!.parameters)
}

export function fenceTestCommand(host: Host, node: AmfNode, action: TestAction): TimedCommand {
  const { parameters } = node.fence!
  // `option` is the older name of `action`.
  const actions = { action, ...('option' in parameters && { option: action }) }
  // rule: fence-test-replaces-action
  const harmless = { ...parameters, ...actions }
  return commandWith(host, node, actions, harmless)
}

/**
 * The action that tests the agent with this content, or undefined if no action is known to be harmless. A custom
 * script may power off the node whatever the action is, so it cannot even be asked for its metadata.
 */
export function testActionOf({ testIntervalMs }: FenceAgent, content: string): TestAction | undefined {
  const usesLibrary = /^from fencing import/m.test(content) && /\bfence_action\(/.test(content)
  // Unlike `monitor`, `status` also finds a wrong plug.
  if (usesLibrary) return content.includes('no_status') ? 'monitor' : 'status'
  // rule: unknown-fence-agent-is-not-tested
  const isHarmless = testIntervalMs !== undefined || /<action name=\\?["']monitor/.test(content)
  return isHarmless ? 'monitor' : undefined
}

function commandWith(
  host: Host,
  { clusterNode, fence }: AmfNode,
  actions: FenceAgent['parameters'],
  parameters: FenceAgent['parameters'],
): TimedCommand {
  const { path, timeoutMs } = fence!
  const plug = 'plug' in parameters || 'port' in parameters ? {} : { plug: clusterNode }
  const lines = Object.entries({ ...actions, nodename: clusterNode, ...plug, ...parameters })
  // Pass the parameters on standard input, so that other users cannot read a password from the command line.
  const input = lines.map(([key, value]) => `${key}=${value}\n`).join('')
  return { path, arguments: [], environment: { PATH: host.env.PATH ?? '' }, timeoutMs, input, isQuiet: true }
}
