// Delays the start of a node until the host has its address. In: the rings' addresses, and a function that
// loads the configuration. Out: a configuration with real addresses, and notices for the service manager and the tools.

import { setTimeout } from 'node:timers/promises'
import type { Configuration } from '../engine/config/types.js'
import { reportListening } from './background.js'
import { ADDRESS_POLL_MS, type RingAddresses } from './ring-addresses.js'
import type { ServiceManager } from './service-manager.js'
import { type Wait, withWaitNotice } from './wait-notice.js'

/** Units that need the daemon wait this long. Then the boot goes on, because even a login prompt may depend on it. */
export const BOOT_DELAY_MAX_MS = 5 * 60_000
const NOTIFY_MS = 5000

export interface AddressWaitOptions {
  readonly addresses: RingAddresses
  readonly serviceManager: Pick<ServiceManager, 'waiting' | 'status' | 'ready' | 'aliveIntervalMs'>
  readonly stateDirectory: string
  /** Loads the configuration with `addresses.forStart`. */
  readonly load: () => Promise<Configuration>
}

/** The first ring without which the node cannot start. An RDMA link cannot get its address later. */
export function awaitedRing({ transport }: Configuration, addresses: RingAddresses): number | undefined {
  return addresses.rings.find(ring => (ring === 0 || transport === 'iba') && !addresses.isPresent(ring))
}

/** Returns `loaded` at once if it has all addresses that the node needs. */
export async function withAddresses(loaded: Configuration, options: AddressWaitOptions): Promise<Configuration> {
  let configuration = loaded
  while (awaitedRing(configuration, options.addresses) !== undefined) {
    const describe = (): Wait => options.addresses.waitFor(awaitedRing(configuration, options.addresses) ?? 0)
    await withWaitNotice(options.stateDirectory, describe, waitForAddresses(configuration, options))
    configuration = await options.load()
  }
  return configuration
}

async function waitForAddresses(
  configuration: Configuration,
  { addresses, serviceManager }: AddressWaitOptions,
): Promise<void> {
  const begun = performance.now()
  let notifyAt = begun
  for (;;) {
    addresses.poll()
    const ring = awaitedRing(configuration, addresses)
    if (ring === undefined) break
    reportListening()
    const now = performance.now()
    if (now >= notifyAt) {
      notifyAt = now + Math.min(NOTIFY_MS, (serviceManager.aliveIntervalMs ?? NOTIFY_MS) / 2)
      serviceManager.waiting(`Waiting for ${addresses.describe(ring)}`)
      if (now - begun >= BOOT_DELAY_MAX_MS) serviceManager.ready()
    }
    await setTimeout(ADDRESS_POLL_MS)
  }
  serviceManager.status('')
}
