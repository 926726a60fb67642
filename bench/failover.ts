// How long a service is away when its process is killed, and when its host dies: under our availability manager and
// under Pacemaker, on three hosts with our daemons and the default timers of the ring. Each round has rings of its own.
// In: the number of rounds (3). Out: a table of medians in seconds. Needs root and Pacemaker, as test/interop does.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { TickingSite } from '../test/support/availability/ticking-site.js'
import { Pacemaker } from '../test/support/testbed/pacemaker.js'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'

const MS_PER_S = 1000
const NS_PER_MS = 1_000_000n

interface Times {
  readonly processMs: number
  readonly hostMs: number
}

const now = () => Number(process.hrtime.bigint() / NS_PER_MS)
const formed = () => ServiceCluster.form(['ours', 'ours', 'ours'], { totem: '' })

async function withManager(): Promise<Times> {
  const cluster = await formed()
  try {
    const site = new TickingSite(cluster)
    for (const node of cluster.nodes) site.startAgent(node)
    let active = await site.next()
    const away = async (hurt: () => Promise<void>) => {
      await site.whole()
      const since = now()
      await hurt()
      active = await site.next(active)
      return active.fromMs - since
    }
    const processMs = await away(() => site.kill(active))
    return { processMs, hostMs: await away(() => cluster.killHost(active.node)) }
  } finally {
    await cluster.down()
  }
}

async function withPacemaker(): Promise<Times> {
  const cluster = await formed()
  try {
    const pacemaker = new Pacemaker(cluster)
    for (const node of cluster.nodes) await pacemaker.start(node)
    await pacemaker.online(cluster.nodes)
    const away = async (hurt: (node: number) => Promise<void> | void) => {
      const node = await pacemaker.runsOn(cluster.living)
      const watch = pacemaker.watch()
      await hurt(node)
      await pacemaker.runsOn(cluster.living)
      watch.stop()
      return watch.longestGapMs()
    }
    // The file stands for the process.
    const processMs = await away(node => rmSync(join(cluster.host(node).directory, 'run/d1.state')))
    return { processMs, hostMs: await away(node => cluster.killHost(node)) }
  } finally {
    await cluster.down()
  }
}

function median(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b)
  return (sorted[Math.floor(sorted.length / 2)]! / MS_PER_S).toFixed(1)
}

const rounds = Number(process.argv[2] ?? 3)
const ours: Times[] = []
const theirs: Times[] = []
for (let i = 0; i < rounds; i++) {
  ours.push(await withManager())
  theirs.push(await withPacemaker())
  console.error(JSON.stringify({ ours: ours.at(-1), pacemaker: theirs.at(-1) }))
}
console.log('| seconds without the service | corosync-ts | Pacemaker |')
console.log('|---|---|---|')
for (const [words, key] of [
  ['its process is killed', 'processMs'],
  ['its host dies', 'hostMs'],
] as const)
  console.log(`| ${words} | ${median(ours.map(each => each[key]))} | ${median(theirs.map(each => each[key]))} |`)
