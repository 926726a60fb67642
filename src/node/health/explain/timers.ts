// The topic `timers`: the timers in use, their sources, and proposed settings. In: a session. Out: text and JSON.

import type { ConfigurationMap } from '../../../connection/core/cmap.js'
import { explainTimers, type TimerFacts, timerData } from '../../../runtime/observe/explain-timers.js'
import { EXPLAIN_FILE_TOTEM, EXPLAIN_ROTATION } from '../../../runtime/observe/keys.js'
import {
  type ProposalFacts,
  proposalLines,
  proposeTimers,
  type Watchdog,
} from '../../../runtime/observe/propose-timers.js'
import { type Explained, type ExplainSession, explainedPart, readJsonStat, wireOf } from './session.js'

/** The default of resources.watchdog_timeout. */
const WATCHDOG_DEFAULT_S = 6

async function numbers(map: ConfigurationMap, prefix: string): Promise<Record<string, number>> {
  const found: Record<string, number> = {}
  for await (const [key, value] of map.entries(prefix)) {
    if (value.type === 'u32' && !key.slice(prefix.length).includes('.')) found[key.slice(prefix.length)] = value.value
  }
  return found
}

export async function explainTimersInForce(
  session: ExplainSession,
  watchdogSeconds: number | undefined,
): Promise<Explained> {
  const watchdog = await watchdogOf(session, watchdogSeconds)
  const measured = await timerFacts(session)
  const facts: ProposalFacts = { ...measured, ringNodes: Math.max(measured.nodes, await ringNodes(session)), watchdog }
  const { summary, details } = explainTimers(facts, session.wording)
  const proposal = proposeTimers(facts)
  const proposed = session.wording.hasConfigKeys ? proposalLines(proposal) : []
  const explanation = { summary, details: [...details, ...proposed] }
  return explainedPart('timers', explanation, { ...timerData(facts), watchdog, proposal })
}

async function watchdogOf({ cmap }: ExplainSession, seconds: number | undefined): Promise<Watchdog | undefined> {
  if (seconds !== undefined) return { timeoutMs: seconds * 1000, source: '--watchdog' }
  const device = await cmap.get('resources.watchdog_device')
  if (device?.type !== 'str' || device.value === '' || device.value === 'off') return undefined
  const source = 'resources.watchdog_timeout'
  const timeout = await cmap.get(source)
  return { timeoutMs: (timeout?.type === 'u32' ? timeout.value : WATCHDOG_DEFAULT_S) * 1000, source }
}

/** The nodes of the nodelist or, without one, all nodes that have been members since the daemon started. */
async function ringNodes({ cmap, nodes }: ExplainSession): Promise<number> {
  const listed = (await nodes()).length
  if (listed > 0) return listed
  let members = 0
  for await (const [key] of cmap.entries('runtime.members.')) if (key.endsWith('.status')) members++
  return Math.max(members, 1)
}

async function timerFacts(session: ExplainSession): Promise<TimerFacts> {
  const { cmap, stats } = session
  const wire = await wireOf(cmap)
  const rotation = await stats.get(EXPLAIN_ROTATION)
  let latency = 0
  // Read only the latency key of each link. Listing all of its about forty keys is too much in a large cluster.
  for (const { nodeId, addresses } of await session.nodes()) {
    for (const link of addresses.keys()) {
      const value = await stats.get(`stats.knet.node${nodeId}.link${link}.latency_min`)
      if (value?.type === 'u32' && value.value < NO_LATENCY) latency = Math.max(latency, value.value)
    }
  }
  const file = await readJsonStat<Record<string, number>>(stats, EXPLAIN_FILE_TOTEM)
  const word = async (name: string): Promise<unknown> => (await cmap.get(`totem.${name}`))?.value
  const removesEarly = {
    deadDaemons: (await word('remove_dead_daemons')) !== 'no',
    refusingHosts: (await word('remove_dead_daemons')) === 'yes',
    silentHosts: (await word('remove_silent_hosts')) === 'yes',
  }
  return {
    effective: await numbers(cmap, 'runtime.config.totem.'),
    given: await numbers(cmap, 'totem.'),
    file,
    // Only corosync-ts reports the values in its configuration file; the C daemon does not.
    removesEarly: file === undefined || wire === '1.4' || wire === '2.4' ? undefined : removesEarly,
    nodes: await countedNodes(session, wire),
    wire,
    rotationMs: rotation?.type === 'u32' ? rotation.value / 1000 : 0,
    latencyMs: latency / 1000,
    standstillMs: await recentStall(stats),
  }
}

/**
 * The node count that scales the token timeout: nodes on link 0 or, in a 2.x file without a nodelist, the member
 * entries.
 */
async function countedNodes({ cmap, nodes }: ExplainSession, wire: string | undefined): Promise<number> {
  let members = 0
  if (wire === '2.4') for await (const _ of cmap.entries('totem.interface.0.member.')) members++
  const onLinkZero = (await nodes()).filter(({ addresses: [address = ''] }) => address !== '').length
  return onLinkZero > 0 ? onLinkZero : members
}

/** The latency value of a link that has never been measured. */
const NO_LATENCY = 0xffffffff

/** Scheduling stalls older than this are ignored, because they no longer reflect the host's condition. */
const STALL_WINDOW_MS = 3_600_000

async function recentStall(stats: ConfigurationMap): Promise<number> {
  const misses: Record<string, { timestamp: number; delay: number }> = {}
  for await (const [key, value] of stats.entries('stats.schedmiss.')) {
    const [, , place = '', field] = key.split('.')
    misses[place] ??= { timestamp: 0, delay: 0 }
    if (field === 'timestamp' || field === 'delay') misses[place][field] = Number(value.value)
  }
  const since = Date.now() - STALL_WINDOW_MS
  return Math.max(0, ...Object.values(misses).map(({ timestamp, delay }) => (timestamp >= since ? delay : 0)))
}
