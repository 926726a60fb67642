// The faults of a sick node, for the sick-node benchmark and the comparison with the C daemon. In: a running cluster of
// any system, the victim, and a signal that ends the fault. Each fault except a power loss then undoes itself.

import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Testbed } from '../../test/support/testbed/testbed.js'
import { setPorts } from '../network.js'

/** The process of a running node is the `daemon` of its host. */
export interface FaultTarget {
  readonly testbed: Testbed
  readonly nodes: readonly number[]
  /** Resolves when the process is up, whether or not the others admit it. */
  start(node: number): Promise<void>
  stop(node: number, signal: 'SIGKILL'): Promise<void>
}

export interface SickFault {
  readonly name: string
  /** Continues a sentence whose subject is the victim. */
  readonly title: string
  /** A `failure` happens once, so its result is known when writes have resumed. */
  readonly kind: 'loss' | 'failure' | 'partition' | 'recurring'
  readonly seconds: number
  readonly inflict: (cluster: FaultTarget, victim: number, end: AbortSignal) => Promise<void>
}

/**
 * Long enough for two rounds of the token and consensus timeouts, because a C ring never stabilises under a partial
 * partition.
 */
export const PARTIAL_CUT_MS = 22_000
const TIMER_MAX_MS = 2 ** 31 - 1

/** Waits until the fault ends, or for at most `ms`. */
function wait(end: AbortSignal, ms: number = TIMER_MAX_MS): Promise<void> {
  return sleep(ms, undefined, { signal: end }).catch(() => {})
}

async function freeze({ testbed }: FaultTarget, victim: number, end: AbortSignal, ms?: number): Promise<void> {
  const daemon = testbed.host(victim).daemon!
  daemon.signal('SIGSTOP')
  await wait(end, ms)
  daemon.signal('SIGCONT')
}

/** Kills a node together with its children, as the end of a container does, so that none sends a death notice. */
function killContainer(cluster: FaultTarget, victim: number): Promise<void> {
  const daemon = cluster.testbed.host(victim).daemon!
  if (!daemon.running) throw new Error(`node ${victim} exited (${daemon.result}): ${daemon.stderr}`)
  daemon.signal('SIGSTOP')
  const tasks = `/proc/${daemon.pid()}/task`
  const children = readdirSync(tasks).flatMap(id => readFileSync(`${tasks}/${id}/children`, 'utf8').match(/\d+/g) ?? [])
  for (const child of children) process.kill(Number(child), 'SIGKILL')
  // `stop` first resumes the process, which could then replace its children.
  daemon.signal('SIGKILL')
  return cluster.stop(victim, 'SIGKILL')
}

export async function powerOff(cluster: FaultTarget, victim: number): Promise<void> {
  // Pull the cable first, so that nothing on the host can report the exit.
  await setPorts(cluster.testbed, [victim], 'down')
  await cluster.stop(victim, 'SIGKILL')
}

/** Drops packets of the victim's first link, in both directions. */
export function packetLoss(percent: number): SickFault {
  return {
    name: `loss-${percent}`,
    title: `loses ${percent} % of its packets`,
    kind: 'loss',
    seconds: 12,
    inflict: async ({ testbed }, victim, end) => {
      testbed.host(victim).loss(percent)
      await wait(end)
      testbed.host(victim).loss(0)
    },
  }
}

function recurring(name: string, title: string, cycle: SickFault['inflict']): SickFault {
  const inflict: SickFault['inflict'] = async (cluster, victim, end) => {
    while (!end.aborted) await cycle(cluster, victim, end)
  }
  return { name, title, kind: 'recurring', seconds: 60, inflict }
}

export const SICK_FAULTS: readonly SickFault[] = [
  ...[2, 10, 30].map(packetLoss),
  { name: 'freeze', title: 'freezes', kind: 'failure', seconds: 30, inflict: freeze },
  { name: 'power-off', title: 'loses power', kind: 'failure', seconds: 30, inflict: powerOff },
  {
    name: 'broken-pair',
    title: 'is partitioned from the next node only',
    kind: 'partition',
    seconds: PARTIAL_CUT_MS / 1000,
    inflict: async ({ testbed, nodes }, victim, end) => {
      const pair = [victim, (victim % nodes.length) + 1]
      await setPorts(testbed, pair, 'type bridge_slave isolated on')
      await wait(end)
      await setPorts(testbed, pair, 'type bridge_slave isolated off')
    },
  },
  recurring('stutter', 'pauses for 0.8 s every second', async (cluster, victim, end) => {
    await freeze(cluster, victim, end, 800)
    await wait(end, 200)
  }),
  recurring(
    'flapping',
    'has a port that drops all frames for 2.5 s in every 3.5 s',
    async ({ testbed }, victim, end) => {
      await setPorts(testbed, [victim], 'nomaster')
      await wait(end, 2500)
      await setPorts(testbed, [victim], 'master br0')
      await wait(end, 1000)
    },
  ),
  recurring('crash-loop', 'is killed 1 s after each start and restarts 4 s later', async (cluster, victim, end) => {
    await killContainer(cluster, victim)
    await wait(end, 4000)
    await cluster.start(victim)
    await wait(end, 1000)
  }),
]
