// The locks and jobs that clients believe they hold. In: grants. Throws if one has two holders, or is lost early.

import assert from 'node:assert/strict'
import type { Site, Worker } from './site.js'

/** A client that was frozen aborts its signals within this time. */
const THAW_MS = 130
const LONG_HOLD_MS = 4000

export interface Grant {
  readonly worker: Worker
  /** Such as "lock a". */
  readonly name: string
  readonly held: { readonly signal: AbortSignal; readonly isHeld: boolean; renew(): Promise<void> }
  /** The fencing token, or the attempt of a job. */
  readonly rank: number
  readonly ttlMs: number | undefined
  readonly askedAt: number
}

export class Holders {
  readonly #site: Site
  readonly #grants = new Set<Grant>()

  constructor(site: Site) {
    this.#site = site
  }

  /** Random options for a request. */
  options(): { readonly ttlMs?: number; readonly waitMs?: number } {
    const { prng } = this.#site.stage
    return {
      ...(prng.chance(0.3) && { ttlMs: prng.pick([300, 2000, 9000]) }),
      ...(prng.chance(0.5) && { waitMs: prng.pick([0, 10, 3000]) }),
    }
  }

  /** Holds the grant for a while. The caller then releases it. */
  async hold(grant: Grant): Promise<void> {
    const site = this.#site
    const { stage } = site
    const { worker, name, held, ttlMs } = grant
    const { server } = worker.client
    stage.tell(`${worker.name} gets ${name}${ttlMs === undefined ? '' : ` for ${ttlMs} ms`}`)
    for (const other of this.#grants) if (other.name === name) this.#checkEnded(other, worker)
    this.#grants.add(grant)
    const stopObserving = stage.exclusion?.add({ ...grant, who: worker.name, process: worker.process, isShared: false })
    held.signal.addEventListener('abort', () => {
      const line = `${worker.name} loses ${name}: ${held.signal.reason.message}`
      const isByTtl = ttlMs !== undefined && /held for longer than|have released/.test(line)
      const isEarly = line.includes('held for longer than') && stage.now < grant.askedAt + ttlMs! - 1
      site.check(!isEarly, `before the end of the TTL, ${line}`)
      stage.report(isByTtl ? 'losses by TTL' : 'other losses', line)
      site.check(!site.isTolerable || isByTtl || worker.isClosing, `in a tolerable fault, ${line}`)
    })
    // A pause ends at the next fault or repair.
    await (stage.prng.chance(0.25) ? stage.scheduler.sleep(LONG_HOLD_MS) : stage.pause())
    if (ttlMs !== undefined && stage.prng.chance(0.5)) {
      await held.renew().catch(error => held.signal.aborted || site.failed(worker, error))
      await stage.pause()
    }
    if (!held.signal.aborted && worker.client.server !== server) stage.count('holds across a move')
    stage.tell(`${worker.name} releases ${name}`)
    this.#grants.delete(grant)
    stopObserving?.()
  }

  #checkEnded({ worker, name, held }: Grant, next: Worker): void {
    const { stage } = this.#site
    if (held.signal.aborted || !worker.process.isAlive) return
    const fault = `${name} has two holders: ${next.name} gets it`
    assert.ok(stage.now <= worker.process.stall.to + THAW_MS, `${fault} before the signal of ${worker.name} aborts`)
    // `isHeld` reads the clock of its process.
    const isHeld = stage.scheduler.readIn(worker.process, () => held.isHeld)
    assert.ok(!isHeld, `${fault} while isHeld is true in ${worker.name}`)
    stage.count('grants beside a frozen holder')
  }
}
