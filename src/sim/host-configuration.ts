// The parts of a host's configuration that can change at run time: the encryption key, the links and the fast path.
// Tracks the file's content and the changes that the running node has not applied yet. A paused node applies them when
// it resumes, and a starting node reads the current file. A key change has three separately timed phases.

import type { TotemParameters } from '../engine/totem/parameters.js'
import type { SimNode } from './sim-node.js'

/** The phases of a key change, as in KnetEndpointApi: accept both keys, send with the new key, discard the old key. */
export const KEY_PHASES = ['load', 'activate', 'cleanUp'] as const
export type KeyPhase = (typeof KEY_PHASES)[number]

export class HostConfiguration {
  /** The number of the configured key. 0 means no encryption. */
  key = 0
  /** The phases that the node has not applied yet, and how many of them are due. */
  #phases: KeyPhase[] = []
  #phasesDue = 0
  /** For each link, the number of active faults that remove it. */
  readonly #removals: Uint16Array
  #linksChanged = false
  totem: TotemParameters
  readonly #originalTotem: TotemParameters
  #totemChanged = false

  constructor(links: number, totem: TotemParameters) {
    this.#removals = new Uint16Array(links)
    this.totem = totem
    this.#originalTotem = totem
  }

  invertFastPath(isInverted: boolean): void {
    const usesFastPath = this.#originalTotem.usesFastPath !== isInverted
    if (usesFastPath === this.totem.usesFastPath) return
    this.totem = { ...this.totem, usesFastPath }
    this.#totemChanged = true
  }

  changeKey(key: number): void {
    this.key = key
    this.#phases = [...KEY_PHASES]
    this.#phasesDue = 0
  }

  stepKey(): void {
    if (this.#phasesDue < this.#phases.length) this.#phasesDue++
  }

  has(link: number): boolean {
    return this.#removals[link] === 0
  }

  removeLink(link: number): void {
    if (this.#removals[link]!++ === 0) this.#linksChanged = true
  }

  restoreLink(link: number): void {
    if (this.#removals[link]! > 0 && --this.#removals[link]! === 0) this.#linksChanged = true
  }

  /** Restores all links and the fast path, and makes all remaining key phases due. */
  settle(): void {
    this.#phasesDue = this.#phases.length
    this.#linksChanged ||= this.#removals.some(reasons => reasons > 0)
    this.#removals.fill(0)
    this.invertFastPath(false)
  }

  /** Whether there are changes that the node has not applied. */
  get hasNews(): boolean {
    return this.#phasesDue > 0 || this.#linksChanged || this.#totemChanged
  }

  tell(now: number, node: SimNode): void {
    for (; this.#phasesDue > 0; this.#phasesDue--) node.changeKey?.(now, this.#phases.shift()!, this.key)
    if (this.#linksChanged) node.linksChanged?.(now)
    this.#linksChanged = false
    if (this.#totemChanged) node.setTotemParameters?.(now, this.totem)
    this.#totemChanged = false
  }

  /** Clears pending changes, because a restarted node reads the whole configuration. */
  restart(): void {
    this.#phases = []
    this.#phasesDue = 0
    this.#linksChanged = false
    this.#totemChanged = false
  }
}
