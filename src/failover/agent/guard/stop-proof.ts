// Decides, in a guard whose input has closed, whether it may send the stop notice (../leases/stop-notices.ts). In: the
// cleanups after their last run, and the agent's address keepers. Out: why something may still run, if it may.
//
// It reads the host's addresses only after the address keeper has exited, because the keeper's last refresh may add one
// again after its cleanup.

import { copiesOfAddress } from '../addresses/address-interfaces.js'
import type { Host } from '../host/host.js'
import type { GuardCleanups } from './guard-cleanups.js'
import type { KeeperFacts } from './guard-messages.js'
import { isProcessRunning } from './run-records.js'
import { pollUntil } from './stop-deadlines.js'

/** How long to wait for the kernel to report the exits, which follow shortly after it closes the agent's files. */
const EXIT_WAIT_MS = 1000

/** Resolves with undefined if nothing of that agent runs or can start, apart from held components. Never rejects. */
export async function doubtAboutStop(
  host: Host,
  agent: number,
  cleanups: Pick<GuardCleanups, 'isEmpty' | 'hasOtherProcesses'>,
  keepers: readonly KeeperFacts[],
): Promise<string | undefined> {
  // rule: notice-needs-evidence
  if (!cleanups.isEmpty) return 'a cleanup has failed'
  const running = (): string | undefined => {
    // A closed pipe proves nothing. The parent's id changes when its last thread has exited.
    if (host.ppid === agent) return 'the agent has not exited'
    if (keepers.some(({ process }) => process && isProcessRunning(host, process)))
      return 'the address keeper has not exited'
    return cleanups.hasOtherProcesses ? 'a process has survived SIGKILL' : undefined
  }
  const deadline = host.uptimeMs() + EXIT_WAIT_MS
  await pollUntil(
    host,
    () => running() === undefined,
    () => deadline,
  )
  return running() ?? remainingAddress(host, keepers)
}

/** The cleanup of an address is not enough, because the keeper's last refresh may have followed it. */
function remainingAddress(host: Host, keepers: readonly KeeperFacts[]): string | undefined {
  const addresses = keepers.flatMap(each => each.addresses)
  if (addresses.length === 0) return undefined
  try {
    const dump = host.native.readInterfaces()
    const found = addresses.find(address => copiesOfAddress(dump, address).length > 0)
    return found && `the host still has the address ${found.ip}`
  } catch (error) {
    return `the addresses cannot be read: ${(error as Error).message}`
  }
}
