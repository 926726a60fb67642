// An order of job ids, as rows of three numbers in short arrays, which the garbage collector does not scan. Splitting,
// appending and copying move whole arrays, so one command can affect a million jobs. The jobs are in job-records.ts.

const CHUNK_ROWS_MAX = 256
const WIDTH = 3

export interface JobRow {
  readonly rank: number
  readonly id: number
  readonly value: number
}

interface Chunk {
  readonly cells: number[]
  /** The sum of the values, and a lower bound of them. */
  sum: number
  min: number
  /** Bounds of the ids, so that a search skips most chunks. */
  minId: number
  maxId: number
  /** True if a copy of the order may read the chunk, so it must not change. */
  isShared: boolean
}

function compareRows(a: JobRow, b: JobRow): number {
  return a.rank - b.rank || a.id - b.id
}

/** Sorted by rank and id, unless it is filled with `push` and `append`, which make it a FIFO queue. */
export class JobOrder {
  /** No chunk is empty. */
  #chunks: Chunk[] = []
  size = 0

  get first(): JobRow | undefined {
    return this.size === 0 ? undefined : rowAt(this.#chunks[0]!.cells, 0)
  }

  get sum(): number {
    return this.#chunks.reduce((total, { sum }) => total + sum, 0)
  }

  copy(): JobOrder {
    for (const chunk of this.#chunks) chunk.isShared = true
    return JobOrder.#of([...this.#chunks])
  }

  has(rank: number, id: number): boolean {
    return this.#seek(rank, id).isFound
  }

  /** Like `has`, for an order that is not sorted. */
  hasId(id: number): boolean {
    return this.#search(id) !== undefined
  }

  /** Like `delete`, for an order that is not sorted. */
  deleteId(id: number): boolean {
    const found = this.#search(id)
    if (found !== undefined) this.#remove(found.index, found.at)
    return found !== undefined
  }

  /** The number of rows up to and including this rank. */
  countUntil(rank: number): number {
    const { index, at } = this.#seek(rank, Number.POSITIVE_INFINITY)
    return this.#chunks.slice(0, index).reduce((total, { cells }) => total + cells.length, at) / WIDTH
  }

  add(rank: number, id: number, value = 0): void {
    const { index, at } = this.#seek(rank, id)
    if (index === this.#chunks.length) {
      this.push(rank, id, value)
      return
    }
    const { cells } = this.#count(index, 1, id, value)
    cells.splice(at, 0, rank, id, value)
    const half = (WIDTH * CHUNK_ROWS_MAX) / 2
    if (cells.length > 2 * half)
      this.#chunks.splice(index, 1, chunkOf(cells.slice(0, half)), chunkOf(cells.slice(half)))
  }

  push(rank: number, id: number, value = 0): void {
    const last = this.#chunks.at(-1)
    if (last === undefined || last.cells.length === WIDTH * CHUNK_ROWS_MAX) {
      this.#chunks.push(chunkOf([rank, id, value]))
      this.size++
    } else this.#count(this.#chunks.length - 1, 1, id, value).cells.push(rank, id, value)
  }

  /** `other` must not be used afterwards. */
  append(other: JobOrder): void {
    if (other.size < CHUNK_ROWS_MAX) for (const { rank, id, value } of other.rows()) this.push(rank, id, value)
    else {
      for (const chunk of other.#chunks) this.#chunks.push(chunk)
      this.size += other.size
    }
  }

  delete(rank: number, id: number): boolean {
    const { index, at, isFound } = this.#seek(rank, id)
    if (isFound) this.#remove(index, at)
    return isFound
  }

  /** Removes the first row whose value is at most `maxValue`, and returns its id. */
  shift(maxValue = Number.POSITIVE_INFINITY): number | undefined {
    const found = this.#firstUpTo(maxValue)
    return found && this.#remove(found.index, found.at)
  }

  /** The id that `shift` would return. */
  peek(maxValue: number): number | undefined {
    const found = this.#firstUpTo(maxValue)
    return found && rowAt(this.#chunks[found.index]!.cells, found.at).id
  }

  #firstUpTo(maxValue: number): { index: number; at: number } | undefined {
    for (let index = 0; index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index]!
      if (chunk.min > maxValue) continue
      const { cells } = chunk
      for (let at = 0; at < cells.length; at += WIDTH) if (cells[at + 2]! <= maxValue) return { index, at }
      chunk.min = chunkOf(cells).min
    }
    return undefined
  }

  /** Removes the rows up to and including this rank and id, and returns them. */
  takeUntil(rank: number, id = Number.POSITIVE_INFINITY): JobOrder {
    const { index, at } = this.#seek(rank, id + 1)
    const chunks = this.#chunks.splice(0, index)
    if (at > 0) {
      const { cells } = this.#chunks[0]!
      chunks.push(chunkOf(cells.slice(0, at)))
      this.#chunks[0] = chunkOf(cells.slice(at))
    }
    const taken = JobOrder.#of(chunks)
    this.size -= taken.size
    return taken
  }

  /** The order must not change during the iteration. `offset` is added to the ranks. */
  *rows(offset = 0): Generator<JobRow, void> {
    for (const { cells } of this.#chunks)
      for (let at = 0; at < cells.length; at += WIDTH) yield rowAt(cells, at, offset)
  }

  *reversed(): Generator<JobRow, void> {
    for (const { cells } of this.#chunks.toReversed()) {
      for (let at = cells.length - WIDTH; at >= 0; at -= WIDTH) yield rowAt(cells, at)
    }
  }

  static #of(chunks: Chunk[]): JobOrder {
    const order = new JobOrder()
    order.#chunks = chunks
    for (const { cells } of chunks) order.size += cells.length / WIDTH
    return order
  }

  /** Finds the first row that is not below this rank and id. */
  #seek(rank: number, id: number): { index: number; at: number; isFound: boolean } {
    const chunks = this.#chunks
    const isBelow = (cells: number[], at: number): boolean => (cells[at]! - rank || cells[at + 1]! - id) < 0
    const index = countWhile(chunks.length, i => isBelow(chunks[i]!.cells, chunks[i]!.cells.length - WIDTH))
    const cells = chunks[index]?.cells ?? []
    const at = WIDTH * countWhile(cells.length / WIDTH, i => isBelow(cells, WIDTH * i))
    return { index, at, isFound: cells[at] === rank && cells[at + 1] === id }
  }

  #search(id: number): { index: number; at: number } | undefined {
    for (let index = 0; index < this.#chunks.length; index++) {
      const { cells, minId, maxId } = this.#chunks[index]!
      if (id < minId || id > maxId) continue
      for (let at = 0; at < cells.length; at += WIDTH) if (cells[at + 1] === id) return { index, at }
    }
    return undefined
  }

  #remove(index: number, at: number): number {
    const { id, value } = rowAt(this.#chunks[index]!.cells, at)
    const { cells } = this.#count(index, -1, id, value)
    if (cells.length === WIDTH) this.#chunks.splice(index, 1)
    else cells.splice(at, WIDTH)
    return id
  }

  /** Counts a row that is about to be added or removed, and returns its chunk for writing. */
  #count(index: number, sign: 1 | -1, id: number, value: number): Chunk {
    // rule: shared-job-order-is-copied
    if (this.#chunks[index]!.isShared) this.#chunks[index] = chunkOf([...this.#chunks[index]!.cells])
    const chunk = this.#chunks[index]!
    chunk.sum += sign * value
    chunk.min = Math.min(chunk.min, value)
    chunk.minId = Math.min(chunk.minId, id)
    chunk.maxId = Math.max(chunk.maxId, id)
    this.size += sign
    return chunk
  }
}

function rowAt(cells: readonly number[], at: number, offset = 0): JobRow {
  return { rank: cells[at]! + offset, id: cells[at + 1]!, value: cells[at + 2]! }
}

function chunkOf(cells: number[]): Chunk {
  const chunk = { cells, sum: 0, min: Number.POSITIVE_INFINITY, minId: cells[1]!, maxId: 0, isShared: false }
  for (let at = 2; at < cells.length; at += WIDTH) {
    chunk.sum += cells[at]!
    chunk.min = Math.min(chunk.min, cells[at]!)
    chunk.minId = Math.min(chunk.minId, cells[at - 1]!)
    chunk.maxId = Math.max(chunk.maxId, cells[at - 1]!)
  }
  return chunk
}

/** A binary search for the number of leading indexes that pass the test. */
function countWhile(length: number, passes: (index: number) => boolean): number {
  let low = 0
  for (let high = length; low < high; ) {
    const middle = (low + high) >> 1
    if (passes(middle)) low = middle + 1
    else high = middle
  }
  return low
}

/** Merges sorted sequences of rows. */
export function* mergeRows(sources: readonly Generator<JobRow, void>[]): Generator<JobRow, void> {
  if (sources.length < 2) return yield* sources[0] ?? []
  const half = sources.length >> 1
  const right = mergeRows(sources.slice(half))
  let next = right.next()
  for (const row of mergeRows(sources.slice(0, half))) {
    for (; !next.done && compareRows(next.value, row) < 0; next = right.next()) yield next.value
    yield row
  }
  for (; !next.done; next = right.next()) yield next.value
}
