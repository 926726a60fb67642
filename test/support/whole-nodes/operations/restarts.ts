// Procedures that restart nodes without waiting for `ready()` (docs/reference/voters.md#restarts).

import type { Operator } from './operator.js'

/** From the end of a handover until the node has left. */
const EXIT_MS = 200
/** Longer than the first election timeout, and shorter than the second. */
const SNAPSHOT_MS = 7000
const SLOW_SNAPSHOTS_MS = 60_000
/** Longer than the time in which the others must serve. */
const HANG_MS = 30_000

/** Each node stops once the previous one has started, and may return with a new disk. That loses nothing. */
export async function rollingRestart(operator: Operator): Promise<void> {
  const { prng, setup } = operator.stage
  // A state in memory needs only one holder, so another node may be down all the time.
  const order = operator.without([])
  const [spare, ...rest] = order
  const skipsSpare = !setup.isDurable && !operator.followsQuorum && operator.suffice(rest) && prng.chance(0.5)
  const running = skipsSpare ? rest : order
  if (skipsSpare) await operator.stop([spare!])
  const newDisks = prng.pick([0, 0.5, 1])
  const checks = prng.pick([0, 0.5])
  // A node that follows the quorum is in sync only once it is ready. Half of the disks continue only with all voters.
  const mustServe = !operator.followsQuorum && (newDisks === 0 || operator.voters.length % 2 === 1)
  // One of two voters that gets a second new disk before its first one counts needs a forced recovery.
  for (const host of prng.chance(0.5) ? running : [...running, ...running]) {
    await operator.stop([host])
    const others = prng.shuffled(running.filter(other => other !== host))
    // A handover does not wait for a voter that is too busy to stay in the view, so this disk may still be needed.
    const keepsDisk = others.some(({ client }) => client!.blocked.last > operator.stage.now - EXIT_MS)
    if (mustServe && operator.suffice(others) && prng.chance(checks)) await operator.continueOn(others[0]!)
    if (prng.chance(newDisks) && !keepsDisk) operator.replaceDisks([host])
    await operator.gap()
    await operator.start([host])
    // Without a disk, a node that gets its vote before its first quorum decision never learns that it is committed.
    if (operator.followsQuorum && !setup.isDurable) await operator.audit.browse(host)
    await operator.gap()
  }
}

/** Voters crash in one or two waves. A state in memory survives on a non-voter, or its loss is reported. */
export async function crashes(operator: Operator): Promise<void> {
  const { audit, stage, voters, hosts } = operator
  const { prng, setup, scheduler } = stage
  const [nonVoter] = operator.without(voters)
  const first = prng.chance(0.3) || nonVoter !== undefined ? prng.shuffled(voters) : operator.some(voters)
  const isCutOff = nonVoter !== undefined && prng.chance(0.4) && !operator.followsQuorum
  if (!setup.isDurable) audit.mayLose(first.length < hosts.length, nonVoter === undefined || isCutOff ? undefined : [])
  if (isCutOff) operator.partition([nonVoter])
  else if (nonVoter !== undefined && prng.chance(0.6)) operator.block(nonVoter, 9000).catch(scheduler.fail)
  operator.kill(first)
  await operator.gap()
  await operator.start(first.slice(1))
  // All voters on a ring of their own would create a new state.
  if (nonVoter !== undefined && !isCutOff) await operator.awaitRing(operator.without(first.slice(0, 1)))
  await operator.start(first.slice(0, 1))
  if (isCutOff) {
    await audit.serve(first[0]!)
    operator.partition([])
  }
  if (nonVoter !== undefined || audit.isUnused) return
  await operator.awaitRing(hosts)
  await operator.calm()
  // The restarted nodes learn that there is a state.
  await scheduler.sleep(2000)
  const rest = operator.without(first)
  operator.kill(rest)
  await operator.gap()
  await operator.start(rest)
  const mayWait = !setup.isDurable && 2 * rest.length >= voters.length
  if (!mayWait || (await audit.tryServe(first[0]!, 8000)) !== undefined) return
  const endSlowness = prng.chance(0.5) ? blockDonors(operator) : undefined
  await operator.forceRecovery(hosts)
  endSlowness?.()
}

/** A node crashes and returns while the process of another one hangs. The others serve if they are a majority. */
export async function restartBesideHang(operator: Operator): Promise<void> {
  const [hung, ...others] = operator.without([])
  if (operator.followsQuorum || !operator.suffice(others)) return
  const hang = operator.block(hung!, HANG_MS)
  await operator.gap()
  const restarted = others.slice(0, 1)
  operator.kill(restarted)
  await operator.gap()
  await operator.start(restarted)
  await operator.continueOn(restarted[0]!)
  await hang
}

/** A node returns empty, and gets the state although snapshots are slow. */
export async function slowSnapshots(operator: Operator): Promise<void> {
  const host = operator.stage.prng.pick(operator.hosts)
  await operator.stop([host])
  operator.replaceDisks([host])
  const endSlowness = blockDonors(operator)
  await operator.start([host])
  await operator.audit.serve(host, SLOW_SNAPSHOTS_MS)
  endSlowness()
}

/** Each snapshot blocks the process that takes it, until the returned function is called. */
function blockDonors(operator: Operator): () => void {
  const { stage } = operator
  let isOver = false
  const watch = async (): Promise<void> => {
    while (!isOver) {
      const donor = await stage.nextEvent('snapshots')
      if (donor !== undefined && !isOver) operator.block(donor, SNAPSHOT_MS).catch(stage.scheduler.fail)
    }
  }
  watch().catch(stage.scheduler.fail)
  return () => {
    isOver = true
  }
}
