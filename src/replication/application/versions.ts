// Checks the version that an application's state machine declares, and its hold. In: the arguments of `replicate`.
// Out: the versions for the log (../consensus/upgrade.ts), or an error.

import { CsError } from '../../base/cs-errors.js'
import { ClusterError } from '../../connection/core/errors.js'
import { checkWhole } from '../../connection/core/validation/arguments.js'
import type { MachineVersions } from '../consensus/context.js'
import { MACHINE_VERSION_MAX } from '../consensus/feature-rules.js'

export function checkHoldVersion(name: string, value: unknown): void {
  checkWhole(name, value, 0, MACHINE_VERSION_MAX)
}

/** Undefined if the state machine declares no version. */
export function declaredVersions(
  { supportedVersion }: { readonly supportedVersion?: number },
  { holdVersion }: { readonly holdVersion?: number },
  hasMajority: boolean,
): Pick<MachineVersions, 'supported' | 'held'> | undefined {
  // As for every option, null counts as not given.
  const held = holdVersion ?? undefined
  if (supportedVersion === undefined) {
    if (held === undefined) return undefined
    throw new ClusterError(CsError.INVALID_PARAM, 'holdVersion needs a state machine with a supportedVersion')
  }
  checkWhole('machine.supportedVersion', supportedVersion, 1, MACHINE_VERSION_MAX)
  if (hasMajority) return { supported: supportedVersion, held }
  throw new ClusterError(CsError.INVALID_PARAM, "a state machine with a supportedVersion needs quorum 'majority'")
}
