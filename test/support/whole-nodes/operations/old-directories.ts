// The first start of three nodes on the maps of an earlier release (test/data/releases), whose log must switch its
// feature level before it serves. Nodes are killed meanwhile, and one may stay away.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Host } from '../../coordination/history/deployment.js'
import { THIS_BUILD } from '../../releases/release.js'
import { SimulatedFiles } from '../../replication/simulated-files.js'
import type { Operator } from './operator.js'

export const OLD_NODES = [1, 2, 3]
/** The archives and their folders, at the levels 4 to 7. */
export const OLD_DIRECTORIES = [
  ...['0.1.0', '0.2.0', '0.3.0', '0.4.0'].flatMap(version => [`${version}/closed`, `${version}/killed`]),
  '0.5.0/level-4',
]

type Files = ReadonlyMap<string, Uint8Array>

const unpacked = new Map<string, readonly Files[]>()

function filesIn(name: string): readonly Files[] {
  const [version, part] = name.split('/')
  const folder = mkdtempSync(join(tmpdir(), 'corosync-old-'))
  try {
    const paths = OLD_NODES.map(nodeId => `${part}/services-shop-${nodeId}/maps`)
    execFileSync('tar', ['-xzf', join(THIS_BUILD, `test/data/releases/${version}.tar.gz`), '-C', folder, ...paths])
    return paths.map(path => {
      const entries = readdirSync(join(folder, path), { withFileTypes: true })
      const names = entries.flatMap(entry => (entry.isFile() ? entry.name : [])).sort()
      return new Map(names.map(file => [file, new Uint8Array(readFileSync(join(folder, path, file)))]))
    })
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Call it before the simulation runs. */
export function installOldDirectories(hosts: readonly Host[], name: string): void {
  if (!unpacked.has(name)) unpacked.set(name, filesIn(name))
  for (const [i, files] of unpacked.get(name)!.entries()) hosts[i]!.disks.set('maps', new SimulatedFiles(files))
}

export async function startOnOldDirectories(operator: Operator): Promise<void> {
  const { stage, audit } = operator
  const { prng, deployment } = stage
  stage.count('starts on old directories')
  // After a restart of all nodes, a state that follows the quorum waits for every voter.
  const hosts = prng.shuffled(operator.hosts).slice(operator.followsQuorum ? 0 : prng.int(2))
  await operator.start(hosts)
  for (let kills = prng.int(3); kills > 0; kills--) {
    await operator.awaitRing(hosts)
    await stage.scheduler.sleep(prng.float() * prng.pick([10, 50, 300]))
    await operator.calm()
    const killed = hosts.filter(() => prng.chance(0.6))
    operator.kill(killed)
    await operator.start(killed)
  }
  // A torn batch makes a majority wait for the third disk.
  if (hosts.length < operator.hosts.length && stage.counts.kills !== undefined) await operator.awaitReady()
  for (const host of hosts) await audit.serve(host)
  await operator.calm()
  const { process, cluster } = hosts[0]!.client!
  await deployment.runIn(process, async () => assert.ok(await cluster.map('early').has('order'), 'old data is lost'))
}
