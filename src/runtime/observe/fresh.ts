// Limits how often a value is fetched, regardless of the number of HTTP clients that ask for it.

/** Maximum age of a cached value, ms. */
export const FRESH_MS = 200

/** Caches a value for FRESH_MS. */
export class Fresh<Value> {
  readonly #read: () => Promise<Value>
  #last: { readonly at: number; readonly value: Promise<Value> } | undefined

  constructor(read: () => Promise<Value>) {
    this.#read = read
  }

  get(): Promise<Value> {
    const now = performance.now()
    if (this.#last === undefined || now - this.#last.at > FRESH_MS) this.#last = { at: now, value: this.#read() }
    return this.#last.value
  }

  /** Makes the next `get` fetch the value. */
  expire(): void {
    this.#last = undefined
  }
}
