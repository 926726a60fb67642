// Reads and observes the log of a replica of any release. Up to 0.4.0, the kernel was a part of the core's `memory`.

import type { ConsensusCore } from '../../../../src/replication/consensus/core.js'
import type { Kernel } from '../../../../src/replication/consensus/kernel/kernel.js'
import { EntryKind, type LogEntry } from '../../../../src/replication/consensus/log.js'

type Methods = Record<string, (entry: LogEntry, ...rest: unknown[]) => void>

export function kernelOf(core: ConsensusCore): Pick<Kernel, 'log' | 'remembers'> {
  return core.kernel ?? (core as unknown as { memory: Kernel }).memory
}

/** Calls `opens` before the replica appends the OPEN of its term, and `appended` after that and each further entry. */
export function observeEntries(core: ConsensusCore, appended: () => void, opens: (opening: LogEntry) => void): void {
  const kernel = kernelOf(core) as unknown as Methods
  const isReleased = core.kernel === undefined
  const name = isReleased ? 'follow' : '#startTerm'
  const [append, startTerm] = [kernel.append!.bind(kernel), kernel[name]!.bind(kernel)]
  kernel.append = entry => {
    append(entry)
    // Releases append this kind with another method.
    if (entry.kind !== EntryKind.UPGRADE) appended()
  }
  kernel[name] = (opening, ...rest) => {
    opens(opening)
    startTerm(opening, ...rest)
    // Releases have called `append`.
    if (!isReleased) appended()
  }
}
