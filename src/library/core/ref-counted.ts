// What parts of a program use together, such as a membership in a group: it opens with the first user and closes with
// the last one. In: how to open it. Out: the thing, and its release. Must not know: what it is.

export interface Closable {
  /** It has ended by itself. The next user opens another one. */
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
  /** Of all that close: one that has ended by itself may close beside its successor. */
  #closing: Promise<unknown> | undefined

  constructor(create: () => Promise<Kept>) {
    this.#create = create
  }

  /** To be released once. `release` never rejects. */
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
