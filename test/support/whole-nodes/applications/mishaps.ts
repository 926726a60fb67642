// Faults that an application must survive, also in the middle of a deployment. Each ends by itself. A state that is not
// durable loses at most a minority, and only while all its replicas are ready.

import type { Site } from './application.js'
import type { Deployer } from './deployer.js'

const EVENTS = ['calls of snapshot', 'calls of restore', 'new versions', 'new versions', 'elections', 'chunks']
const EVENT_MS = 1500
const DURATIONS_MS = [100, 1500, 4000, 12_000] as const

function hostsOf(sites: readonly Site[]): Site['host'][] {
  return sites.map(({ host }) => host)
}

/** At most a minority of the voters. `first` is among them. */
function minority({ stage, application, operator }: Deployer, first?: Site): readonly Site[] {
  const sites = stage.prng.shuffled(application.sites).sort((a, b) => Number(b === first) - Number(a === first))
  return sites.slice(0, 1 + stage.prng.int((operator.voters.length - 1) >> 1))
}

/** Any sites whose stop must lose nothing. */
async function victims(deployer: Deployer): Promise<readonly Site[]> {
  const { stage, application } = deployer
  const { sites, isDurable } = application
  if (!isDurable) await deployer.heal()
  const host = stage.prng.chance(0.5) ? await deployer.atEvent(EVENTS, EVENT_MS) : await deployer.stir()
  if (!isDurable || stage.prng.chance(0.3))
    return minority(deployer, host ? application.siteOf(host.nodeId) : undefined)
  return stage.prng.shuffled(sites).slice(stage.prng.pick([0, 0, 1, 2]))
}

function duration({ stage: { prng, scheduler } }: Deployer): Promise<void> {
  return scheduler.sleep(prng.float() * prng.pick(DURATIONS_MS))
}

async function startAgain({ operator, stage }: Deployer, sites: readonly Site[]): Promise<void> {
  for (const { host } of stage.prng.shuffled(sites)) {
    if (stage.prng.chance(0.5)) await operator.gap()
    await operator.start([host])
  }
}

async function crash(deployer: Deployer): Promise<void> {
  const sites = await victims(deployer)
  deployer.operator.kill(hostsOf(sites))
  await startAgain(deployer, sites)
}

/** All nodes lose power just after an acknowledgement. */
async function blackout(deployer: Deployer): Promise<void> {
  const { stage, application } = deployer
  if (!application.isDurable) return
  await deployer.stir()
  await deployer.atEvent(['acknowledgements'], EVENT_MS)
  stage.fault('blackouts', 'all nodes lose power')
  for (const { host } of application.sites) stage.deployment.cutPower(host)
  await startAgain(deployer, application.sites)
}

async function close(deployer: Deployer): Promise<void> {
  const sites = await victims(deployer)
  await deployer.stop(sites)
  await startAgain(deployer, sites)
}

async function partition(deployer: Deployer): Promise<void> {
  const { operator, stage } = deployer
  await (stage.prng.chance(0.5) ? deployer.atEvent(EVENTS, EVENT_MS) : deployer.stir())
  operator.partition(operator.some())
  await duration(deployer)
  await deployer.stir()
  operator.partition([])
}

async function pause(deployer: Deployer): Promise<void> {
  const { operator } = deployer
  await deployer.stir()
  const resume = await operator.pause(operator.some())
  await duration(deployer)
  await resume()
}

async function loss(deployer: Deployer): Promise<void> {
  const { stage } = deployer
  const share = stage.prng.pick([0.05, 0.2, 0.4])
  stage.fault('losses', `the network loses ${100 * share} %`)
  stage.deployment.engines!.setLoss(share)
  await deployer.stir()
  await duration(deployer)
  stage.deployment.engines!.setLoss()
}

/** Disks hang from now on, and during the next steps of the procedure. */
async function hungDisks({ stage, operator }: Deployer): Promise<void> {
  const ms = stage.prng.pick(DURATIONS_MS)
  for (const host of operator.some()) {
    stage.fault('hung disks', `the disk of node ${host.nodeId} hangs for ${ms} ms`)
    host.disksHangUntil = Math.max(host.disksHangUntil, stage.now + ms)
  }
}

async function emptyDisks(deployer: Deployer): Promise<void> {
  await deployer.heal()
  const sites = minority(deployer)
  if (deployer.stage.prng.chance(0.5)) deployer.operator.kill(hostsOf(sites))
  else await deployer.stop(sites)
  deployer.replaceDisks(sites)
  await startAgain(deployer, sites)
}

/** Snapshots fail from now on, and during the next steps of the procedure. */
async function failingSnapshots({ stage, application }: Deployer): Promise<void> {
  const { prng, scheduler } = stage
  const ms = prng.pick(DURATIONS_MS)
  for (const site of prng.shuffled(application.replicas).slice(0, 1 + prng.int(application.replicas.length))) {
    if (site.failsSnapshots) continue
    stage.fault('failing snapshots', `the snapshots of node ${site.host.nodeId} fail for ${ms} ms`)
    site.failsSnapshots = true
    scheduler.after(ms, undefined, () => (site.failsSnapshots = false))
  }
}

export const MISHAPS = {
  crash,
  blackout,
  close,
  partition,
  pause,
  loss,
  emptyDisks,
  hungDisks,
  failingSnapshots,
} as const
