// Keeps clients of an older release in step with a coordination server at feature level 4. Their copies of the state
// know only the first three commands, and count no revision for a delete. In: what the last command has changed. Out:
// commands in the first format that have the same effect, with the same versions.

import { bytesOf, type SnapshotView } from '../../codecs/snapshot-view.js'
import type { Owner } from '../state/tickets.js'
import { changeCommand, expireEntriesCommand } from './commands.js'
import type { SharedEntry } from './entry-record.js'

interface Step {
  readonly owner: Owner
  /** The affected entry; undefined if the sender's command was refused. */
  readonly entry: SharedEntry | undefined
  readonly isDelete: boolean
}

export class LegacyEffects {
  readonly openSnapshot: () => SnapshotView
  /**
   * The changes made by the last command or departure. Undefined if an older client gets them by applying it unchanged.
   */
  #steps: Step[] | undefined

  constructor(openSnapshot: () => SnapshotView) {
    this.openSnapshot = openSnapshot
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  beginSame(): void {
    this.#steps = undefined
  }

  beginList(): void {
    this.#steps = []
  }

  written(entry: SharedEntry): void {
    this.#steps?.push({ owner: entry.owner, entry, isDelete: false })
  }

  deleted(entry: SharedEntry, sender: Owner = entry.owner): void {
    this.#steps?.push({ owner: sender, entry, isDelete: true })
  }

  refused(sender: Owner): void {
    this.#steps?.push({ owner: sender, entry: undefined, isDelete: false })
  }

  effect(): 'same' | readonly { readonly owner: Owner; readonly command: Uint8Array }[] {
    return this.#steps?.map(step => ({ owner: step.owner, command: commandOf(step) })) ?? 'same'
  }
}

function commandOf({ entry, isDelete }: Step): Uint8Array {
  // An empty expire command changes nothing, and has the same result as a refused change.
  if (entry === undefined) return expireEntriesCommand([])
  if (isDelete) return expireEntriesCommand([entry])
  const { map, key, value, isEphemeral, ttlMs, version } = entry
  // Pass the version as the clock: an older client's version counter is never ahead, so it assigns the same version.
  return changeCommand({
    map,
    key,
    value,
    expected: 'any',
    isEphemeral,
    ttlMs,
    clock: /* rule: legacy-versions */ version,
  })
}
