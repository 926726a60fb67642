// Writes one part of switched-files.ts, on a testbed host, because the sockets of the C daemon have fixed names.
// Arguments: that part, the path of a build, the folder, and one for the files of the daemon.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { configurationText } from '../../../src/connection/embedded/node-description.js'
import type { Cluster } from '../../../src/index.js'
import { V0_1_LEVEL, V0_4_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { Child } from '../processes/child.js'
import { eventually } from '../processes/eventually.js'
import { type Receipt, writeContent } from './content.js'
import { Nodes, WAIT } from './nodes.js'
import { loadRelease } from './release.js'
import { writeSaContent } from './sa-content.js'
import type { Switched } from './switched-files.js'

const ROUNDS = 20

const [part, build, folder, daemonFolder] = process.argv.slice(2) as [string, string, string, string]
const release = await loadRelease(build)

async function writeSamples(cluster: Cluster, name: string): Promise<Receipt> {
  await writeSaContent(release, cluster, name)
  return writeContent(cluster, name)
}

async function hasLevel(cluster: Cluster, level: number): Promise<boolean> {
  return (await cluster.upgradeStatus()).every(({ featureLevel }) => featureLevel === level)
}

async function writeFinalized(): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, part))
  const start = (nodeId: number): Promise<Cluster> => {
    const { config } = nodes.options(nodeId)
    return nodes.start(nodeId, undefined, { config: { ...config, quorum: { max_feature_level: V0_4_LEVEL } } })
  }
  try {
    const clusters = await Promise.all([start(1), start(2), start(3)])
    await nodes.ready()
    const receipts = [await writeSamples(clusters[0], 'early')]
    assert.ok(await hasLevel(clusters[0], V0_4_LEVEL))
    const rounds = [0, 0, 0]
    let last = Number.POSITIVE_INFINITY
    const load = clusters.map(async (cluster, i) => {
      for (; rounds[i]! < last; rounds[i]!++) {
        await using lock = await cluster.lock(`load ${i}`)
        await Promise.all([lock.map('load').increment(`${i}`), cluster.queue(`load ${i}`).put(rounds[i])])
      }
    })
    await eventually('the load', () => Math.min(...rounds) >= ROUNDS)
    await clusters[1].finalizeUpgrade()
    last = Math.max(...rounds) + ROUNDS
    await Promise.all(load)
    assert.ok(await hasLevel(clusters[2], V0_4_LEVEL + 1))
    receipts.push(await writeSamples(clusters[1], 'late'))
    writeFileSync(join(folder, `${part}.json`), JSON.stringify({ receipts, rounds } satisfies Switched))
  } finally {
    await nodes.close()
  }
}

/** Nodes 1 and 2 are embedded, and node 3 is the C daemon. Its server holds the cluster at `level`. */
async function writeBesideDaemon(level: number): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, part))
  const conf = join(daemonFolder, 'tie-breaker.conf')
  const sections = `system {\nstate_dir: ${daemonFolder}\nsched_rr: no\n}\nlogging {\nto_stderr: yes\nto_syslog: no\n}\n`
  writeFileSync(conf, configurationText(nodes.options(3).config) + sections)
  // The C daemon takes the first address of the list that an interface has.
  execFileSync('ip', ['-batch', '-'], { input: 'address flush dev lo\naddress add 127.0.0.3/8 dev lo\n' })
  const daemon = new Child('corosync', ['-f', '-c', conf])

  const [one, two] = await Promise.all([nodes.start(1), nodes.start(2)])
  await eventually(
    'the C daemon',
    () => one.members.length === 3,
    () => daemon.stderr,
  )
  const receipts = [await writeSamples(one, 'early')]
  await one.availability().then(availability => availability.close())
  assert.ok(await hasLevel(one, V0_1_LEVEL))

  const server = new Child(
    process.execPath,
    [join(build, 'bin/corosync-services'), 'serve', '--state-dir', nodes.stateDir],
    { env: { ...process.env, COROSYNC_MAX_FEATURE_LEVEL: `${level}` } },
  )
  await server.until(/serves programs/, WAIT.waitMs)
  await nodes.ready()
  await eventually('the disks', async () => (await one.serviceStatus()).every(({ storage }) => storage === 'disk'))
  await eventually(`level ${level}`, () => hasLevel(one, level))
  receipts.push(await writeSamples(two, 'late'))
  writeFileSync(join(folder, `${part}.json`), JSON.stringify({ receipts, rounds: [] } satisfies Switched))
  await nodes.ready()
  await nodes.close()
  for (const child of [server, daemon]) {
    child.kill('SIGTERM')
    await child.ended
  }
}

await (part === 'finalized' ? writeFinalized() : writeBesideDaemon(part === 'level-4' ? V0_1_LEVEL : V0_4_LEVEL + 1))
