// What an operator does to an application (docs/reference/library.md#versions, docs/how-to/repair.md). Each procedure
// starts while all replicas are ready.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { Code, Site } from './application.js'
import type { Deployer } from './deployer.js'
import { MISHAPS } from './mishaps.js'

async function mishap(deployer: Deployer): Promise<void> {
  await MISHAPS[deployer.stage.prng.pick(deployer.application.setup.mishaps)](deployer)
}

export async function mishaps(deployer: Deployer): Promise<void> {
  for (let left = 1 + deployer.stage.prng.int(3); left > 0; left--) await mishap(deployer)
}

/** Restarts one site after the other. On disks, it need not wait for them, and may restart all at once. */
async function rollOut(deployer: Deployer, sites: readonly Site[], code: Code): Promise<void> {
  const { stage, application, operator } = deployer
  const { prng } = stage
  const pace = application.isDurable ? prng.pick(['ready', 'serving', 'none', 'all at once'] as const) : 'ready'
  if (pace === 'all at once') {
    const hosts = sites.map(({ host }) => host)
    for (const site of sites) site.code = code
    if (prng.chance(0.5)) await deployer.stop(sites)
    else await deployer.stir().then(() => operator.kill(hosts))
    await operator.start(hosts)
  }
  for (const site of pace === 'all at once' ? [] : sites) {
    if (pace !== 'none') await (pace === 'ready' ? deployer.heal() : deployer.serve())
    site.code = code
    await deployer.restart(site)
    if (prng.chance(0.15)) await mishap(deployer)
    if (prng.chance(0.1)) await deployer.finalize(prng.pick(sites))
  }
  if (prng.chance(0.5)) await mishap(deployer)
}

/** Deploys the next release on all sites or some. It may then be rolled back, even when that is too late. */
export async function deployment(deployer: Deployer): Promise<void> {
  const { stage, application } = deployer
  const { prng } = stage
  const { replicas, ledger } = application
  const { version } = ledger
  const release = Math.max(application.newest, version + 1)
  const holdVersion = prng.chance(0.5) ? version : undefined
  const rollsBack = prng.chance(0.4)
  const sites = prng.shuffled(replicas).slice(rollsBack && prng.chance(0.5) ? 1 + prng.int(replicas.length - 1) : 0)
  await rollOut(deployer, sites, { release, holdVersion })
  if (prng.chance(0.5)) await deployer.recover()
  if (rollsBack) {
    stage.count('rollbacks')
    return rollOut(deployer, prng.shuffled(sites), { release: version })
  }
  if (holdVersion === undefined) return
  if (prng.chance(0.3)) return rollOut(deployer, prng.shuffled(sites), { release })
  await deployer.heal()
  if (prng.chance(0.5)) {
    await Promise.all([deployer.finalize(prng.pick(sites)), mishap(deployer)])
    await deployer.heal()
  }
  await deployer.recover()
  let isFinal = false
  // A replica tries a snapshot that has failed again only after some seconds.
  for (let left = 3; left > 0 && !isFinal; left--) isFinal = await deployer.finalize(prng.pick(sites))
  assert.ok(isFinal, `the version does not rise to ${release}, because finalize is refused`)
}

/** `apply` misbehaves on one node, which a fault may hit at once. The difference must show, and then be repaired. */
export async function difference(deployer: Deployer): Promise<void> {
  const { stage, application, operator } = deployer
  const { prng } = stage
  const site = prng.pick(application.replicas)
  const { host } = site
  // With refusals, a silent difference would soon throw.
  const kind = !application.setup.refusesCommands && prng.chance(0.4) ? 'silent' : 'throws'
  const struck = stage.nextEvent('wrong states')
  site.defect = { kind }
  application.suspect = site
  application.hasReportedDifference = false
  await deployer.stir()
  await struck
  if (prng.chance(0.5)) site.defect = undefined
  const isCutOff = prng.chance(0.4)
  if (isCutOff) operator.partition([host])
  if (prng.chance(0.5)) await deployer.restart(site)
  if (isCutOff) await operator.gap().then(() => operator.partition([]))
  // Nothing keeps a replica from receiving a silent difference.
  else if (kind === 'throws' && prng.chance(0.5)) await mishap(deployer)
  await deployer.heal()
  site.defect = undefined
  if (deployer.awaitsOperator) return stage.count('replicas that wait beside an undecided difference')
  // Until a majority has outvoted it, a wrong replica may pass its state on to one that is behind.
  const { wrong, replicas, hasReportedDifference } = application
  if (wrong.length > 0) {
    assert.ok(kind === 'silent' || hasReportedDifference, `no replica reports that node ${host.nodeId} differs`)
    if (wrong.length < replicas.length) {
      const result = await deployer.verify(prng.pick(replicas))
      assert.ok(result instanceof ClusterError, `verify does not report that node ${host.nodeId} differs`)
    }
    stage.count(`reported differences that remain (${kind}, on ${wrong.length})`)
    if (2 * wrong.length >= operator.voters.length) return
    await deployer.stop(wrong)
    deployer.replaceDisks(wrong)
  }
  await deployer.recover()
  application.suspect = undefined
}
