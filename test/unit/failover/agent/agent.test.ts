// Applications on three nodes of the fake ring, with real processes.

import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { AmfAgent } from '../../../../src/failover/agent/agent.js'
import { amfServiceOf } from '../../../../src/failover/agent/manager-service.js'
import type { Cluster } from '../../../../src/node/cluster/cluster.js'
import { keepReplica } from '../../../../src/node/operations/services.js'
import { amfModel } from '../../../support/availability/amf-models.js'
import { fakeCluster, runUntil } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'

const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-amf-'))
const PROGRAM = join(FOLDER, 'program')
writeFileSync(PROGRAM, `#!/bin/sh\necho $$ >> ${FOLDER}/$UNIT\nexec sleep 1000\n`)
chmodSync(PROGRAM, 0o755)

/** The ids of all processes that the unit has started. An unterminated line is still being written. */
function pidsOf(unit: string): readonly number[] {
  const file = join(FOLDER, unit)
  return existsSync(file) ? readFileSync(file, 'latin1').split('\n').slice(0, -1).map(Number) : []
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** Units whose program runs, and how often it was started there. */
function running(units: readonly string[]): readonly string[] {
  return units.filter(unit => pidsOf(unit).some(isAlive)).map(unit => `${unit} ${pidsOf(unit).length}`)
}

describe('the availability manager on three nodes', { timeout: 240_000 }, () => {
  after(() => {
    for (const unit of ['u1', 'u2', 'u3'])
      for (const pid of pidsOf(unit)) if (isAlive(pid)) process.kill(pid, 'SIGKILL')
    rmSync(FOLDER, { recursive: true })
  })

  it('keeps one instance of a service running through each kind of failure', async () => {
    const cpg = new FakeCpg()
    const clusters = [1, 2, 3].map(id => fakeCluster(cpg, id).cluster) as [Cluster, Cluster, Cluster]
    cpg.reconfigure([[1, 2, 3]])
    const units = ['u1', 'u2', 'u3']
    const until = async (expected: readonly string[]) => {
      await runUntil(cpg, () => running(units).join() === expected.join())
    }
    const model = amfModel({
      group: 'saAmfSGRedundancyModel=2n',
      units: ['n1', 'n2', 'n3'],
      work: ['w'],
      category: 'local',
      component: (unit: string) => `saAmfCompInstantiateCmd=${PROGRAM}\nsaAmfCompCmdEnv {\nUNIT=${unit}\n}`,
    })
    const agents = clusters.map(
      (cluster, i) => new AmfAgent(amfServiceOf(cluster), `n${i + 1}`, service => keepReplica(cluster, service)),
    )
    const loading = agents.map(agent => agent.load(model))
    await until(['u1 1'])
    await Promise.all(loading)

    process.kill(pidsOf('u1')[0]!, 'SIGKILL')
    await until(['u1 2'])

    // The node notices that it is alone, and the others wait until it has stopped its component.
    cpg.reconfigure([[1], [2, 3]])
    await until([])
    await until(['u2 1'])

    cpg.reconfigure([[1, 2, 3]])
    const { nodes } = agents[1]!.manager.state!
    await runUntil(cpg, () => [...nodes.values()].every(node => node.owner !== undefined))
    assert.deepEqual(running(units), ['u2 1'])

    // Without a majority, no decisions are made, and all components stop.
    cpg.reconfigure([[1], [2], [3]])
    await until([])
    cpg.reconfigure([[1, 2, 3]])
    await runUntil(cpg, () => running(units).length === 1)
    await Promise.all(clusters.map(cluster => cluster.close()))
    await until([])
  })
})
