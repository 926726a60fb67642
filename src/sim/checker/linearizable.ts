// Checks one object for linearizability with the search of Wing and Gong ("Testing and Verifying Concurrent Objects",
// 1993). It looks for a sequential order of the operations that explains every result, and in which a completed
// operation precedes all that were called later. Input: the operations and their effects. Output: a verdict. The search
// memoizes each set of placed operations with its resulting state (Lowe, "Testing for linearizability", 2017), so
// equivalent orders are explored once.
//
// The operations of one client must also keep their call order, which the library guarantees for commands submitted
// through one replica.

/**
 * The sequential specification of an operation. States are compared as strings, and the initial state is the empty
 * string.
 */
export type ObjectStep = (state: string) => ObjectOutcome

export interface ObjectOutcome {
  readonly state: string
  readonly output: string
}

export interface Operation {
  readonly client: number
  readonly step: ObjectStep
  /** The time of the call, on a logical clock that never repeats a value. */
  readonly called: number
  /**
   * The time of the result, or Infinity if there was none. In that case the operation may have taken effect at any time
   * after its call, or never.
   */
  readonly answered: number
  /** The result, or undefined if there was none. */
  readonly output: string | undefined
  /**
   * The estimated position in the order, which decides what the search tries first. The time of the result is a good
   * estimate.
   */
  readonly place: number
}

export type OrderVerdict =
  | { readonly kind: 'linearizable' }
  /** The search gave up: too many operations were concurrent, or there were too many orders to try. */
  | { readonly kind: 'undecided' }
  /** No valid order exists. `operation` is the one expected next at the furthest point of the search. */
  | { readonly kind: 'violated'; readonly operation: Operation }

/**
 * The limit on concurrent operations that could each come next; beyond it the search may explode. Operations that must
 * follow an earlier one of the same client do not count.
 */
export const MAX_OPEN_OPERATIONS = 64
/** The limit on search positions. Reaching it takes about a second, and 50 MB with states of 1000 bytes. */
const MAX_TRIED = 50_000

export function checkLinearizable(operations: readonly Operation[]): OrderVerdict {
  return new Search(operations).run()
}

function byCall(a: Operation, b: Operation): number {
  return a.called - b.called
}

function byPlace(a: Operation, b: Operation): number {
  return a.place === b.place ? byCall(a, b) : a.place - b.place
}

/**
 * A node of the search tree: the object's state after some operations have been ordered or permanently skipped.
 * Operations are identified by index.
 */
interface Position {
  readonly state: string
  /** The operations that may come next, most likely first. */
  readonly candidates: readonly number[]
  /** The number of candidates tried so far. */
  tried: number
  /** Undo information: the operations placed by this step, and the previous value of `#first`. */
  readonly placed: readonly number[]
  readonly first: number
}

class Search {
  /** The completed operations, then the incomplete ones, each in call order. */
  readonly #operations: readonly Operation[]
  readonly #answered: number
  /** For each operation, the previous operation of the same client, or -1. */
  readonly #before: readonly number[]
  readonly #placed: Uint8Array
  /** The index of the first completed operation that is not yet placed. */
  #first = 0
  readonly #seen: Set<string> = new Set()
  #mostOpen = 0
  #furthest = -1
  #culprit: Operation | undefined

  constructor(operations: readonly Operation[]) {
    const answered = operations.filter(({ output }) => output !== undefined).sort(byCall)
    const open = operations.filter(({ output }) => output === undefined).sort(byCall)
    this.#operations = [...answered, ...open]
    this.#answered = answered.length
    this.#placed = new Uint8Array(operations.length)
    const before = new Array<number>(operations.length).fill(-1)
    const last = new Map<number, number>()
    const order = this.#operations.map((_, index) => index)
    order.sort((a, b) => byCall(this.#operations[a]!, this.#operations[b]!))
    for (const index of order) {
      const { client } = this.#operations[index]!
      before[index] = last.get(client) ?? -1
      last.set(client, index)
    }
    this.#before = before
  }

  run(): OrderVerdict {
    const path: Position[] = [this.#enter('', [], 0)!]
    while (this.#first < this.#answered) {
      if (this.#mostOpen > MAX_OPEN_OPERATIONS || this.#seen.size > MAX_TRIED) return { kind: 'undecided' }
      const position = path.at(-1)
      if (position === undefined) return { kind: 'violated', operation: this.#culprit! }
      const candidate = position.candidates[position.tried++]
      if (candidate === undefined) {
        path.pop()
        this.#takeBack(position.placed, position.first)
        continue
      }
      const next = this.#place(candidate, position.state)
      if (next !== undefined) path.push(next)
    }
    return { kind: 'linearizable' }
  }

  /**
   * Places an operation next. Returns undefined if its output would differ or the resulting position was already
   * visited.
   */
  #place(index: number, from: string): Position | undefined {
    const { step, output } = this.#operations[index]!
    const outcome = step(from)
    if (output !== undefined && output !== outcome.output) return undefined
    const first = this.#first
    const placed = this.#withSkipped(index)
    for (const each of placed) this.#placed[each] = 1
    while (this.#placed[this.#first] === 1 && this.#first < this.#answered) this.#first++
    const position = this.#enter(outcome.state, placed, first)
    if (position === undefined) this.#takeBack(placed, first)
    return position
  }

  #takeBack(placed: readonly number[], first: number): void {
    for (const each of placed) this.#placed[each] = 0
    this.#first = first
  }

  /**
   * Returns the operation together with its client's earlier incomplete operations, which are then treated as never
   * taking effect.
   */
  #withSkipped(index: number): number[] {
    const all = [index]
    for (let each = this.#before[index]!; each >= 0 && this.#placed[each] === 0; each = this.#before[each]!) {
      all.push(each)
    }
    return all
  }

  /** Creates a search position. Returns undefined if another order already reached it. */
  #enter(state: string, placed: readonly number[], first: number): Position | undefined {
    const operations = this.#operations
    // The time of the earliest result among the unplaced operations. An operation called after it cannot come next.
    let deadline = Number.POSITIVE_INFINITY
    // For each client, the call time of its first unplaced completed operation. Its later operations must follow that
    // one.
    const firstCalls = new Map<number, number>()
    const open: number[] = []
    let key = `${this.#first}`
    const look = (index: number) => {
      const { client, called, answered } = operations[index]!
      if (this.#placed[index] === 1) {
        key += `,${index}`
        return
      }
      deadline = Math.min(deadline, answered)
      if (called > (firstCalls.get(client) ?? Number.POSITIVE_INFINITY)) return
      if (index < this.#answered) firstCalls.set(client, called)
      open.push(index)
    }
    for (let i = this.#first; i < this.#answered && operations[i]!.called < deadline; i++) look(i)
    for (let i = this.#answered; i < operations.length && operations[i]!.called < deadline; i++) look(i)
    key += ` ${state}`
    if (this.#seen.has(key)) return undefined
    this.#seen.add(key)
    const candidates = open
      .filter(index => operations[index]!.called < deadline)
      .sort((a, b) => byPlace(operations[a]!, operations[b]!))
    this.#mostOpen = Math.max(this.#mostOpen, candidates.length)
    this.#note(candidates.find(index => index < this.#answered))
    return { state, candidates, tried: 0, placed, first }
  }

  /** Records the furthest point of the search, for the verdict. */
  #note(next: number | undefined): void {
    if (next === undefined || this.#first <= this.#furthest) return
    this.#furthest = this.#first
    this.#culprit = this.#operations[next]
  }
}
