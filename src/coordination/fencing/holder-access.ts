// The reads and writes of one holder in one service (docs/internals/replication/locks.md, "Writes under a lock"). It
// places a mark, and then confirms that it still holds the lock, so the mark of every later holder replaces its own.
// In: calls. Out: the same in their order, the writes with the mark.

import { withFate } from '../../connection/core/errors.js'
import type { DataAccess, WriteArguments, WriteTable, WriteTerms } from '../service/store-access.js'
import type { HolderName } from './mark-writes.js'
import { failureOfMark, MarkedCalls, type MarkSource } from './marked-calls.js'

export interface HeldClaim {
  /** Several only for the locks of `lock([a, b])`. */
  readonly holders: readonly HolderName[]
  /** Aborts when the claim is lost. */
  readonly signal: AbortSignal
  /** Throws if this process knows that the claim is lost or released. */
  check(): void
  /** Resolves if the claim was held at some time after the call. */
  confirm(): Promise<void>
}

export class HolderAccess<Store, Writes extends WriteTable> implements DataAccess<Store, Writes> {
  /** The writes that the application still waits for. */
  readonly pending = new Set<Promise<unknown>>()
  readonly #access: DataAccess<Store, Writes>
  readonly #source: MarkSource<string>
  readonly #calls = new MarkedCalls<string>('mark_lost', { readsWait: true })

  constructor(
    access: DataAccess<Store, Writes>,
    claim: HeldClaim,
    placeMark: () => Promise<{ readonly mark: string }>,
  ) {
    this.#access = access
    this.#source = { check: () => claim.check(), place: wasRefused => confirmedMark(claim, placeMark, wasRefused) }
  }

  read<Value>(action: (store: Store) => Promise<Value>, signal?: AbortSignal): Promise<Value> {
    return this.#calls.add(this.#source, false, signal, () => this.#access.read(action, signal))
  }

  write<Name extends keyof Writes & string>(
    name: Name,
    args: WriteArguments<Writes[Name]>,
    terms?: WriteTerms,
  ): ReturnType<Writes[Name]> {
    const send = (mark: string): Promise<unknown> => this.#access.write(name, Object.assign({ mark }, args), terms)
    return this.track(this.#calls.add(this.#source, true, terms?.signal, send)) as ReturnType<Writes[Name]>
  }

  track<Result>(write: Promise<Result>): Promise<Result> {
    this.pending.add(write)
    return (this.#access.track?.(write) ?? write).finally(() => this.pending.delete(write))
  }
}

/** Resolves with a mark that precedes those of all later holders. Its errors are for the calls that wait for it. */
export async function confirmedMark(
  claim: HeldClaim,
  place: () => Promise<{ readonly mark: string }>,
  wasRefused: boolean,
): Promise<string> {
  try {
    // The mark of a former holder is harmless, but makes the current one repeat its writes.
    if (wasRefused) await claim.confirm()
    const { mark } = await place()
    await claim.confirm()
    return mark
  } catch (error) {
    throw withFate(claim.signal.reason ?? failureOfMark(error as Error), 'no')
  }
}
