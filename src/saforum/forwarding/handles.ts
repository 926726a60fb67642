// Translates between the server's handles and those that the application sees. The server's own values could collide
// with the handles of an embedded node, or with those of a restarted server. Only the upper half of a handle is
// replaced, so nothing is stored for each handle, and a closed handle keeps its value in a late callback.

const SHIFT = 32n
const LOWER_HALF = (1n << SHIFT) - 1n

/** Above the handles of this process, but below 2^53. A lock id has the node id here, which is unlikely to match. */
let lastPage = 0x11_0000n

/** The handles of one session. `owners` finds the session of any such handle. */
export class HandlePages<Owner> {
  readonly #owners: Map<bigint, Owner>
  readonly #owner: Owner
  readonly #toLocal = new Map<bigint, bigint>()
  /** Undefined for the pages of an earlier connection. */
  readonly #toServer = new Map<bigint, bigint | undefined>()

  constructor(owners: Map<bigint, Owner>, owner: Owner) {
    this.#owners = owners
    this.#owner = owner
  }

  static ownerOf<Owner>(owners: ReadonlyMap<bigint, Owner>, handle: unknown): Owner | undefined {
    return typeof handle === 'bigint' ? owners.get(handle >> SHIFT) : undefined
  }

  toLocal(id: bigint): bigint {
    let page = this.#toLocal.get(id >> SHIFT)
    if (page === undefined) {
      page = ++lastPage
      this.#toLocal.set(id >> SHIFT, page)
      this.#toServer.set(page, id >> SHIFT)
      this.#owners.set(page, this.#owner)
    }
    return (page << SHIFT) | (id & LOWER_HALF)
  }

  /** Returns undefined for a handle from before `expire`. */
  toServer(handle: bigint): bigint | undefined {
    const page = this.#toServer.get(handle >> SHIFT)
    return page === undefined ? undefined : (page << SHIFT) | (handle & LOWER_HALF)
  }

  expire(): void {
    for (const page of this.#toLocal.values()) this.#toServer.set(page, undefined)
    this.#toLocal.clear()
  }

  close(): void {
    for (const page of this.#toServer.keys()) this.#owners.delete(page)
  }
}
