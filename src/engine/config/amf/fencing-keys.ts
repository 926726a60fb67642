// Reads the fencing keys, which both forms of amf.conf share. In: a node or cluster object. Out: model fields. Unused
// fields are omitted, so that a stored model still compares equal to its file.

import type { AmfModel, AmfNode, FenceAgent } from './model.js'
import type { ObjectReader } from './object-reader.js'

const FENCE_AGENTS = '/usr/sbin'
export const DEFAULT_FENCE: FenceAgent = { path: '', parameters: {}, timeoutMs: 60_000 }
export const DEFAULT_WATCHDOG = { device: '', timeoutMs: 10_000 }
/**
 * The minimum watchdog timeout. The guard process feeds the watchdog four times a second, and devices count in seconds.
 */
const WATCHDOG_MIN_MS = 2000

export function readNodeFencing(reader: ObjectReader): Pick<AmfNode, 'fence' | 'watchdog'> {
  const [agent, ...words] = reader.words('fence') ?? []
  const parameters = reader.pairs('fence', words)
  const fenceMs = reader.whole('fence_timeout', DEFAULT_FENCE.timeoutMs, 1)
  const testIntervalMs = reader.whole('fence_test_interval', -1)
  const device = reader.text('watchdog')
  const watchdogMs = reader.whole('watchdog_timeout', DEFAULT_WATCHDOG.timeoutMs, WATCHDOG_MIN_MS)
  if (agent !== undefined && !/^(?:\/.*|\w[\w.-]*)$/.test(agent)) {
    const help = 'write a name such as fence_ipmilan, or an absolute path, and then its parameters'
    reader.report(`'${agent}' is not a fence agent`, help, reader.lineOf('fence'))
  }
  const path = agent?.startsWith('/') ? agent : `${FENCE_AGENTS}/${agent}`
  return {
    ...(agent !== undefined && {
      fence: { path, parameters, timeoutMs: fenceMs, ...(testIntervalMs >= 0 && { testIntervalMs }) },
    }),
    ...(device !== undefined && { watchdog: { device, timeoutMs: watchdogMs } }),
  }
}

export function readClusterFencing(
  reader: ObjectReader,
): Pick<AmfModel, 'fencing' | 'acceptSplitBrain' | 'fenceDelayMs'> {
  const fencing = reader.text('fencing')
  if (fencing !== undefined && fencing.toLowerCase() !== 'none') {
    const help = 'its only value is none; to turn fencing on, remove it, and give each node fence or watchdog'
    reader.report(`fencing has an unknown value: '${fencing}'`, help, reader.lineOf('fencing'))
  }
  const fenceDelayMs = reader.whole('fence_delay', -1)
  return {
    ...(fencing !== undefined && { fencing: 'none' as const }),
    ...(reader.flag('accept_split_brain', false) && { acceptSplitBrain: true }),
    ...(fenceDelayMs >= 0 && { fenceDelayMs }),
  }
}
