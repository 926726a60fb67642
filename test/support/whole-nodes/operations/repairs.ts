// Procedures that give up a state, after which nodes return with it (docs/how-to/backup.md). The cluster that works
// keeps its writes, and the directory of another cluster is never overwritten.

import assert from 'node:assert/strict'
import { backupOf, type FixtureBackup, restoreOn } from '../../coordination/history/backups.js'
import type { Host } from '../../coordination/history/deployment.js'
import type { Operator } from './operator.js'

/** For an election and a transfer beside a busy process. */
const HALT_MS = 8000

/** A minority continues. The lost nodes return later, perhaps while it is down. */
export async function forcedRecovery(operator: Operator): Promise<void> {
  const { audit, stage } = operator
  const { prng, setup, scheduler } = stage
  const survivors = operator.some()
  const lost = operator.without(survivors)
  if (operator.followsQuorum || operator.suffice(survivors)) return
  operator.kill(lost)
  audit.mayLose(true)
  await operator.forceRecovery(survivors)
  await audit.serve(survivors[0]!)
  if (!setup.isDurable || !survivors.some(host => operator.voters.includes(host)) || prng.chance(0.3)) return
  await operator.stop(survivors)
  await operator.start(lost)
  await scheduler.sleep(prng.int(5000))
}

/** All nodes get new disks, and one perhaps a backup. Later, one returns with its old disk. */
export async function rebuild(operator: Operator): Promise<void> {
  const { audit, stage, hosts, voters } = operator
  const { prng, setup } = stage
  if (!setup.isDurable || operator.followsQuorum || audit.isUnused) return
  // A restored state wins over any that is not, even over a newer one.
  operator.isRestored ||= prng.chance(0.5)
  const backup = operator.isRestored ? await backUp(operator) : undefined
  const stray = prng.pick(voters)
  const oldDisks = new Map(stray.disks)
  operator.kill(hosts)
  operator.replaceDisks(hosts)
  audit.mayLose(false, backup === undefined ? undefined : [])
  if (backup !== undefined) await restoreOn(stage, prng.pick(voters), backup)
  await operator.recover()
  await returnAsStray(operator, stray, async () => {
    for (const [service, disk] of oldDisks) stray.disks.set(service, disk)
  })
}

/** A backup is restored on one node of a cluster that continues. */
export async function strayBackup(operator: Operator): Promise<void> {
  const { audit, stage } = operator
  if (!stage.setup.isDurable || operator.followsQuorum || audit.isUnused) return
  const backup = await backUp(operator)
  const stray = stage.prng.pick(operator.voters)
  await returnAsStray(operator, stray, () => restoreOn(stage, stray, backup))
}

async function backUp({ stage, voters }: Operator): Promise<FixtureBackup> {
  const { process, cluster } = voters.at(-1)!.keeper!
  let backup: FixtureBackup | undefined
  await stage.deployment.runIn(process, async () => {
    await cluster.map('backup').entries()
    backup = backupOf(stage, cluster)
  })
  return backup!
}

/** The node stops with an error, and then gets a new disk. */
async function returnAsStray(operator: Operator, stray: Host, changeDisk: () => Promise<void>): Promise<void> {
  const { audit, stage } = operator
  const others = operator.without([stray])
  if (!operator.suffice(others)) return
  await operator.stop([stray])
  stage.fault('stray disks', `node ${stray.nodeId} gets the disk of another cluster`)
  await changeDisk()
  await operator.start([stray])
  await operator.awaitRing(operator.hosts)
  await audit.serve(others[0]!)
  assert.ok((await audit.tryServe(stray, HALT_MS)) === undefined, 'the directory of another cluster is overwritten')
  assert.ok(audit.halted.has(stray.client!), 'a node with the directory of another cluster does not stop')
  operator.kill([stray])
  operator.replaceDisks([stray])
}
