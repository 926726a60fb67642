// What an administrator does about a blocked service. Each command states something, which is made true first.

import { explainAmf } from '../../../../src/failover/manager/explanations/explain.js'
import type { Host } from './host.js'
import type { World } from './world.js'

export function explain({ state, type }: World): string {
  const services = type.hasNeighbour ? ['web', 'db'] : ['web']
  return services.flatMap(name => explainAmf(state, `safSi=${name},safApp=${name}`)).join(' ')
}

export function repair(host: Host): void {
  host.workload.copy?.process.kill()
  host.world.administer(amf => amf.repair(`web-${host.name}`))
}

/** The lock ends the retries, which might start the workload again. */
export async function lockAndRepair(host: Host): Promise<void> {
  const { world, name } = host
  world.administer(amf => amf.lock(`web-${name}`))
  await world.settle()
  repair(host)
  await world.settle()
  world.administer(amf => amf.unlock(`web-${name}`))
}

export function confirmDown(host: Host): void {
  // Without another node to receive the command, the cluster sees only a power loss.
  const isHeard = host.world.hosts.some(each => each !== host && each.isConnected)
  host.powerOff(isHeard ? 'an administrator' : 'a power loss')
  host.world.administer(amf => amf.confirmDown(host.name))
}

/** Takes the steps that `explain` names. */
export async function followAdvice(world: World): Promise<void> {
  const advice = explain(world)
  world.tell?.(`== explain: ${advice}`)
  for (const host of world.hosts) {
    const names = (verb: string): boolean => new RegExp(`corosync-amf ${verb} (web-)?${host.name}`).test(advice)
    if (names('repair')) {
      world.checker.note(names('lock') ? 'advised lock and repair' : 'advised repair')
      await (names('lock') ? lockAndRepair(host) : repair(host))
    } else if (names('confirm-down')) {
      world.checker.note('advised confirm-down')
      confirmDown(host)
    } else if (new RegExp(`${host.name} (may have a copy|cannot be active: its host has)`).test(advice)) {
      world.checker.note('advised a stop by hand')
      host.workload.copy?.process.kill()
    }
  }
}
