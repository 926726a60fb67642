// `npm run campaign advice [CLUSTERS [FIRST_SEED]]`: tests `corosync-explain health` by following its advice. On each
// random cluster, it stops hosts while `--without` allows that, and starts them again. Needs root.

import { Prng } from '../../../src/sim/prng.js'
import { interopSkipReason, until } from '../testbed/testbed.js'
import { AdvisedCluster, KINDS, type Pick } from './clusters.js'

/** Longer than a takeover without fencing. */
const SETTLE_MS = 60_000
const POLL_MS = 500

const [clusters = 4 * KINDS.length, firstSeed = 1] = process.argv.slice(2).map(Number)
const problem = [clusters, firstSeed].every(value => Number.isSafeInteger(value) && value > 0)
  ? interopSkipReason()
  : 'CLUSTERS and FIRST_SEED must be positive integers'
if (problem !== undefined) {
  console.error(problem)
  process.exit(2)
}

const counts = { allowed: 0, refused: 0, harmful: 0, checks: 0, alarms: 0 }

function becomes(look: () => Promise<boolean>): Promise<boolean> {
  const holds = async (): Promise<true | undefined> => (await look()) || undefined
  return until('the cluster', SETTLE_MS, holds, () => '', POLL_MS).catch(() => false)
}

async function allWork(cluster: AdvisedCluster): Promise<boolean> {
  for (const node of cluster.running) if (!(await becomes(() => cluster.works(node)))) return false
  return true
}

/** Starts all stopped hosts. Once one check has passed, that of every node must pass. */
async function expectHealth(cluster: AdvisedCluster): Promise<void> {
  await Promise.all(cluster.nodes.filter(node => !cluster.running.includes(node)).map(node => cluster.boot(node)))
  if (!(await allWork(cluster))) throw new Error(`the cluster does not work: ${await cluster.health(1)}`)
  const healthy = cluster.isFlawed ? /^1 WARNING: corosync-qnetd runs on node 1 [^\n]*$/ : /^0 OK/
  await becomes(async () => healthy.test(await cluster.health(1)))
  for (const node of cluster.nodes) {
    const result = await cluster.health(node)
    counts.checks++
    if (healthy.test(result)) continue
    counts.alarms++
    console.log(`  FALSE ALARM on node ${node}: ${result}`)
  }
}

/** Asks about each node once, in a random order, so that stops add up until the check refuses them. */
async function followAdvice(cluster: AdvisedCluster, pick: Pick): Promise<void> {
  for (let unasked = cluster.nodes; unasked.length > 0; ) {
    const node = pick(unasked)
    unasked = unasked.filter(other => other !== node)
    const advice = await cluster.health(pick(cluster.running), '--without', `${node}`)
    console.log(`  ${advice}`)
    if (!advice.startsWith('0 OK')) {
      counts.refused++
      continue
    }
    counts.allowed++
    await cluster.stop(node, pick(['SIGTERM', 'SIGKILL'] as const))
    if (await allWork(cluster)) continue
    counts.harmful++
    console.log(`  HARMFUL: ${await cluster.health(cluster.running[0]!)}`)
    return
  }
}

for (let seed = firstSeed; seed < firstSeed + clusters; seed++) {
  const random = new Prng(seed, 'advice')
  const pick: Pick = items => random.pick(items)
  const cluster = await AdvisedCluster.create(KINDS[seed % KINDS.length]!, pick)
  console.log(`seed ${seed}: ${cluster.title}`)
  try {
    await expectHealth(cluster)
    await followAdvice(cluster, pick)
    await expectHealth(cluster)
  } finally {
    await cluster.down()
  }
}
const { allowed, refused, harmful, checks, alarms } = counts
console.log(
  `${clusters} clusters: ${allowed} stops allowed, ${harmful} of them harmful, ${refused} refused; ` +
    `${checks} checks of healthy clusters, ${alarms} false alarms`,
)
process.exitCode = harmful + alarms === 0 ? 0 : 1
