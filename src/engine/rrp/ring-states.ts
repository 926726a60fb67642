// Tracks which rings are FAULTY and each ring's last event. The active and passive algorithms share it with the ring
// tests. In: state changes. Out: events, and the next ring to use. It does not detect faults itself.

import { RINGS_MAX, type RingStatus, type RrpEvent } from './types.js'

export class RingStates {
  readonly rings: number
  /** Bit i is set while ring i is not FAULTY. */
  working: number
  readonly #last: (RrpEvent | undefined)[]
  readonly #told: (now: number, event: RrpEvent) => void

  constructor(rings: number, told: (now: number, event: RrpEvent) => void) {
    if (rings < 1 || rings > RINGS_MAX) throw new Error(`${rings} rings`)
    this.rings = rings
    this.working = (1 << rings) - 1
    this.#last = new Array<RrpEvent | undefined>(rings).fill(undefined)
    this.#told = told
  }

  works(ring: number): boolean {
    return (this.working & (1 << ring)) !== 0
  }

  /**
   * Returns the next ring after `ring` that is not FAULTY, which may be `ring` itself, or -1 if all rings are FAULTY.
   */
  after(ring: number): number {
    for (let step = 1; step <= this.rings; step++) {
      const next = (ring + step) % this.rings
      if (this.works(next)) return next
    }
    return -1
  }

  tell(now: number, event: RrpEvent): void {
    if (event.kind === 'faulty') this.working &= ~(1 << event.ring)
    else if (event.kind === 'recovered' || event.kind === 'enabled') this.working |= 1 << event.ring
    this.#last[event.ring] = event
    this.#told(now, event)
  }

  status(ring: number): RingStatus {
    return { faulty: !this.works(ring), last: this.#last[ring] }
  }
}
