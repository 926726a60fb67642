// Starts the thread of the option `maxBlockedMs`. In: orders. Out: its warnings and the servers that it has learned, or
// the reason why it cannot run.

import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { CsError } from '../../base/cs-errors.js'
import { BUNDLE_ADVICE, hasPackageFile, packageFile } from '../../base/sys/package-files.js'
import { ClusterError } from '../core/errors.js'
import type { RenewerListener } from './lease-renewer.js'
import type { RenewalOrder } from './shared-leases.js'

/** scripts/bundle.mjs builds it from lease-thread-program.ts. */
const PROGRAM = 'dist/exports/lease-thread-program.cjs'

export interface LeaseThread {
  postMessage(order: RenewalOrder): void
  terminate(): void
}

export async function startLeaseThread({ warn, learned, serverRefused }: RenewerListener): Promise<LeaseThread> {
  try {
    if (!hasPackageFile(PROGRAM)) throw new Error(BUNDLE_ADVICE)
    // Flags such as --input-type or --import concern the application.
    const worker = new Worker(packageFile(PROGRAM), { execArgv: [] })
    await once(worker, 'message')
    return worker
      .on('message', report => {
        if (typeof report === 'string') warn(report)
        else if (Array.isArray(report)) serverRefused?.(...(report as [string, string, boolean]))
        else learned(report)
      })
      .on('error', error => warn(`The thread of maxBlockedMs has failed: ${error}.`))
  } catch (cause) {
    throw new ClusterError(CsError.NOT_SUPPORTED, `maxBlockedMs needs a thread: ${(cause as Error).message}`, { cause })
  }
}
