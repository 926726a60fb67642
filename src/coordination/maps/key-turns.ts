// Lets the read-modify-write calls of one process on one key run one after the other. Otherwise all but one of them
// would conflict in every round. In: attempts. Out: their results, in the order of the calls.

import { CsError } from '../../base/cs-errors.js'
import { WAITING_COMMANDS_MAX } from '../../connection/core/command-limit.js'
import { ClusterError, QueueFullError } from '../../connection/core/errors.js'

export class KeyTurns {
  /** The calls queued behind the running one, by key. A call that is woken with false starts over. */
  readonly #lines = new Map<string, ((hasTurn: boolean) => void)[]>()
  /** The unfinished calls by key, with the preparation of the first, which may take longer than those of the others. */
  readonly #calls = new Map<string, { count: number; first?: Promise<unknown> }>()

  /** The number of unfinished calls on a key. */
  callsOf(id: string): number {
    return this.#calls.get(id)?.count ?? 0
  }

  /**
   * Runs `work` after earlier calls on the same key. `prepare` contacts the other nodes, and runs concurrently for all
   * calls. After a cluster failure, the queued calls prepare again, so that they do not time out one after the other.
   */
  async run<Result>(id: string, prepare: () => Promise<unknown>, work: () => Promise<Result>): Promise<Result> {
    const calls = this.#calls.get(id) ?? { count: 0 }
    this.#calls.set(id, calls)
    calls.count++
    try {
      const preparing = prepare()
      calls.first ??= preparing.catch(() => {})
      await Promise.all([preparing, calls.first])
      while (!(await this.#turn(id))) await prepare()
      return await this.#work(id, work)
    } finally {
      if (--calls.count === 0) this.#calls.delete(id)
    }
  }

  async #work<Result>(id: string, work: () => Promise<Result>): Promise<Result> {
    let isReachable = true
    try {
      return await work()
    } catch (error) {
      isReachable = !isClusterFailure(error)
      throw error
    } finally {
      this.#pass(id, isReachable)
    }
  }

  #turn(id: string): boolean | Promise<boolean> {
    const line = this.#lines.get(id)
    if (line === undefined) {
      this.#lines.set(id, [])
      return true
    }
    if (line.length >= WAITING_COMMANDS_MAX) throw new QueueFullError(`${WAITING_COMMANDS_MAX} updates of one key`)
    return new Promise(resolve => line.push(resolve))
  }

  #pass(id: string, isReachable: boolean): void {
    const line = this.#lines.get(id)!
    if (isReachable && line.length > 0) {
      line.shift()!(true)
      return
    }
    this.#lines.delete(id)
    for (const resolve of line) resolve(false)
  }
}

/** True if the cluster caused the error; false for application errors, exceeded limits and undecodable values. */
function isClusterFailure(error: unknown): boolean {
  return error instanceof ClusterError && error.limit === undefined && error.number !== CsError.MESSAGE_ERROR
}
