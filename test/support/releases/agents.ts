// The state of an availability manager from feature level 6 on, whose agents have reported where components have
// stopped. The service `web` has moved from n1 to n2, `db` is locked, and the node `gone` is confirmed down. From
// level 8 on, the component of `counter` has written under its role.

import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Availability, Cluster, ServicesDescription } from '../../../src/index.js'
import { eventually } from '../processes/eventually.js'
import { assertNothingSetAside, Nodes } from './nodes.js'
import { nodesOnCopy } from './read-state.js'
import { type Release, type ReleasedVersion, releaseHas } from './release.js'

const NODES = ['n1', 'n2', 'gone']
const ROLE_COMPONENT = fileURLToPath(new URL('./role-component.js', import.meta.url))
/** A script in PATH keeps the paths of the checkout out of the stored model. */
const COUNTER = { name: 'counter', run: ['/bin/sh', '-c', 'exec count-activations'], hotStandby: true }
const EXITED = /^On n1, server .* is stopped \(last evidence: its processes have exited/
const CONFIRMED_DOWN = /^On gone, server .* is stopped \(last evidence: the node was fenced or confirmed down/
const ACTIVE = /^On n[12], server .* is running/

function modelOf(version: ReleasedVersion): ServicesDescription {
  const monitorStoppedCodes = releaseHas(version, 'highStoppedCodes') ? [7, 255] : [7]
  const monitored = { monitor: ['/bin/sh', '-c', 'exit 7'], monitorStoppedCodes, monitorFailures: 2 }
  return {
    ...(releaseHas(version, 'declaredFencing') && { fencing: 'none' as const }),
    services: [
      { name: 'web', nodes: NODES, components: [{ name: 'server', run: ['/bin/sleep', '86400'] }] },
      { name: 'db', nodes: NODES, components: [{ name: 'store', run: ['/bin/sleep', '86400'], ...monitored }] },
      ...(releaseHas(version, 'roleMarks') ? [{ name: 'counter', nodes: NODES, components: [COUNTER] }] : []),
    ],
  }
}

/** Runs the agents of n1 and n2 during `use`, with run records of their own. */
async function withAgents({ build }: Release, clusters: readonly Cluster[], use: () => Promise<void>): Promise<void> {
  const { env } = process
  const runDir = mkdtempSync(join(tmpdir(), 'corosync-run-'))
  const script = `#!/bin/sh\nexec '${process.execPath}' '${ROLE_COMPONENT}' '${build}'\n`
  writeFileSync(join(runDir, 'count-activations'), script, { mode: 0o700 })
  process.env = { ...env, COROSYNC_AMF_RUN_DIR: runDir, PATH: `${runDir}:${env.PATH}` }
  const agents: Availability[] = []
  try {
    for (const [i, cluster] of clusters.entries()) agents.push(await cluster.availability({ node: NODES[i]! }))
    await use()
  } finally {
    for (const agent of agents.reverse()) await agent.close()
    process.env = env
    rmSync(runDir, { recursive: true })
  }
}

async function awaitExplanation(availability: Availability, pattern: RegExp): Promise<void> {
  let lines: readonly string[] = []
  const hasLine = async (): Promise<boolean> => {
    lines = await availability.explain('web')
    return lines.some(line => pattern.test(line))
  }
  await eventually(`${pattern}`, hasLine, () => lines.join('\n'))
}

async function activationsOf(cluster: Cluster): Promise<number> {
  return (await cluster.map<number>('roles').get('activations')) ?? 0
}

/** Node 3 is added last, so it has the evidence in a snapshot. The copy is made while the agents run. */
export async function writeAgents(release: Release, folder: string, version: ReleasedVersion): Promise<void> {
  const nodes = await Nodes.create(release, mkdtempSync(join(folder, 'running-')))
  try {
    const [one, two] = await Promise.all([nodes.start(1, [1, 2]), nodes.start(2, [1, 2])])
    await nodes.ready()
    const availability = await one.availability({ model: modelOf(version) })
    await availability.lock('db')
    await availability.lockInstantiation('db')
    await withAgents(release, [one, two], async () => {
      await eventually('the confirmation', () => availability.confirmDown('gone'))
      await awaitExplanation(availability, ACTIVE)
      assert.ok(await availability.swap('web'))
      for (const pattern of [EXITED, CONFIRMED_DOWN]) await awaitExplanation(availability, pattern)
      if (releaseHas(version, 'roleMarks')) await eventually('the write', async () => (await activationsOf(one)) > 0)
      await one.addNode({ nodeId: 3, address: '127.0.0.3' })
      await nodes.start(3)
      await nodes.ready()
      cpSync(nodes.stateDir, join(folder, 'agents'), { recursive: true, filter: path => !statSync(path).isSocket() })
    })
  } finally {
    await nodes.close()
    rmSync(nodes.stateDir, { recursive: true })
  }
}

export function testStoredAgents(folder: string, reader: () => Promise<Release>, version: ReleasedVersion): void {
  it('the availability manager restores monitor settings and a confirmed-down node, and then starts its service', async t => {
    const nodes = await nodesOnCopy(t, await reader(), folder, { part: 'agents' })
    await nodes.startAll()
    await nodes.ready()
    const clusters = await nodes.restart()
    const views = await Promise.all(clusters.map(cluster => cluster.availability()))
    for (const availability of views) await awaitExplanation(availability, CONFIRMED_DOWN)
    assert.equal((await views[2]!.previewModel(modelOf(version))).isChanged, false)
    const activations = await activationsOf(clusters[2]!)
    assert.equal(activations > 0, releaseHas(version, 'roleMarks'))
    await withAgents(nodes.release, clusters.slice(0, 2), async () => {
      await awaitExplanation(views[2]!, ACTIVE)
      if (activations > 0)
        await eventually('the next write', async () => (await activationsOf(clusters[2]!)) > activations)
    })
    assertNothingSetAside(nodes.stateDir)
  })
}
