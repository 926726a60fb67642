// A reference-counted resource, such as a group membership. It is opened for the first user and closed after the last
// one. In: a function that opens the resource. Out: the resource and a function that releases it.

export interface Closable {
  /** True if the resource has closed on its own. The next `acquire` opens a new one. */
  readonly isOver: boolean
  close(): Promise<void>
}

interface Opened<Kept> {
  readonly opening: Promise<Kept>
  kept?: Kept
  users: number
}

export class RefCounted<Kept extends Closable> {
  readonly #create: () => Promise<Kept>
  #current: Opened<Kept> | undefined
  /** Resolves when all pending closes are complete. A failed resource and its replacement may close concurrently. */
  #closing: Promise<unknown> | undefined

  constructor(create: () => Promise<Kept>) {
    this.#create = create
  }

  /** Returns the resource, and opens it if necessary. Call `release` exactly once; it never rejects. */
  async acquire(): Promise<{ readonly kept: Kept; release(): Promise<void> }> {
    while (this.#closing !== undefined) await this.#closing
    if (this.#current?.kept?.isOver === true) this.#current = undefined
    this.#current ??= { opening: this.#create(), users: 0 }
    const opened = this.#current
    opened.users++
    try {
      opened.kept = await opened.opening
      return { kept: opened.kept, release: () => this.#release(opened) }
    } catch (error) {
      await this.#release(opened)
      throw error
    }
  }

  async #release(opened: Opened<Kept>): Promise<void> {
    if (--opened.users > 0) return
    if (this.#current === opened) this.#current = undefined
    const closed = opened.opening.then(kept => kept.close()).catch(() => {})
    const closing = Promise.all([this.#closing, closed])
    this.#closing = closing
    await closing
    if (this.#closing === closing) this.#closing = undefined
  }
}
