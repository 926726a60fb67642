// The manual's exceptions to "the service returns without an operator", as lasting faults that the generator ends. In:
// the hosts, and what they have reported. Out: the operator's steps, each with a note. Must not know whether the
// service is up, or what `explain` says.

import { isCopy } from '../../../../src/failover/manager/copies/run-state.js'
import { hasKey } from './component-types.js'
import type { Host } from './host.js'
import { lockAndRepair } from './operator.js'
import type { World } from './world.js'

type Absence = `absent node ${'in doubt' | 'in maintenance mode' | 'that may be quorate' | 'without fencing'}`
type Doubt =
  | 'copy without evidence'
  | 'possible move'
  | 'ordered stop without evidence'
  | 'two doubts'
  | 'misled monitor'

export type Exception = `exception: ${Absence | Doubt | 'foreign address' | 'no monitor'}`

export async function endLastingFaults(world: World): Promise<void> {
  const note = (exception: Exception): void => {
    world.progress(`== ${exception}`)
    world.checker.note(exception)
  }
  for (const host of world.hosts) {
    const address = host.workload.copies.get('address')
    if (address?.origin === 'hand') {
      note('exception: foreign address')
      address.process.kill()
    }
    const { copy } = host.workload
    if (copy !== undefined && world.isIdleOn(host) && world.hosts.some(each => each.workload.wasMisled)) {
      note('exception: misled monitor')
      copy.process.kill()
    }
  }
  for (const host of world.hosts) {
    const lasting = host.daemon === undefined ? lastingAbsence(host) : lastingDoubt(host)
    if (lasting !== undefined) {
      note(`exception: ${lasting}`)
      if (host.daemon === undefined) host.restore()
      else await lockAndRepair(host)
    } else if (hasUnnoticedExit(host)) {
      note('exception: no monitor')
      world.administer(amf => amf.restart(`web-${host.name}`))
    }
  }
}

/** A failed cleanup or a copy. */
function hasReportedDoubt({ world: { state }, name }: Host): boolean {
  return [...state.components].some(
    ([dn, { presence }]) =>
      dn.includes(`-${name},`) && (presence === 'termination_failed' || isCopy(state.observations?.get(dn))),
  )
}

function lastingAbsence(host: Host): Absence | undefined {
  const { site, maintenance } = host.world
  if (site.fencing === 'fence' || host.offCause === 'an administrator') return undefined
  if (site.quorum === 'split') return 'absent node that may be quorate'
  if (maintenance !== undefined) return 'absent node in maintenance mode'
  if (host.world.needsConfirmation && !host.world.isIdleOn(host)) return 'absent node without fencing'
  return hasReportedDoubt(host) ? 'absent node in doubt' : undefined
}

/** True if even intact commands cannot show that the workload has stopped. */
function lacksEvidence({ workload, world: { type } }: Host): boolean {
  if (workload.isEngineDead) return true
  if (workload.copy !== undefined || type.stoppedCode !== undefined) return false
  return type.isStopStrict === true || workload.lastCopy?.isEscaped === true
}

function lastingDoubt(host: Host): Doubt | undefined {
  const { world, workload } = host
  const isInDoubt = (each: Host): boolean => lacksEvidence(each) && world.presenceOn(each) === 'termination_failed'
  if (!lacksEvidence(host) || !hasReportedDoubt(host) || !world.hasJoined(host)) return undefined
  if (workload.lastCopy?.origin === 'hand' && workload.lastCopy.stoppedBy !== host.daemon)
    return 'copy without evidence'
  if (world.mayHaveMoved && world.type.stoppedCode !== undefined) return 'possible move'
  if (workload.wasMisled) return 'misled monitor'
  if (isInDoubt(host) && world.state.next !== undefined) return 'ordered stop without evidence'
  // A copy is not stopped while another node may be active, and it blocks the retries there.
  const isRival = (each: Host): boolean => isInDoubt(each) || (isInDoubt(host) && each.workload.copy?.origin === 'hand')
  return world.hosts.some(each => each !== host && isRival(each)) ? 'two doubts' : undefined
}

/** Without a monitor, nothing notices the exit of a server that a start script has not left behind. */
function hasUnnoticedExit(host: Host): boolean {
  const { world, workload } = host
  if (world.type.monitor !== 'none' || hasKey(world.type, 'run') || !host.isConnected) return false
  return world.presenceOn(host) === 'instantiated' && workload.copy === undefined
}
