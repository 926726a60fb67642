// Forward and reverse name lookups through the system resolver. In: names or addresses, and the caller's limits. Out:
// the result, or why there is none. By default a lookup takes as long as the resolver needs: with a dead first name
// server, that is 5 s for each search domain.

import { queryResolver, RESOLVER_HANG_MS, type ResolverQuery } from './resolver-process.js'

/** A lookup is reported as slow after this time, which is below the resolver's timeout for one name server. */
const SLOW_MS = 3000
export const LOOKUP_TIMED_OUT = 'the name lookup timed out'

export interface LookupOptions {
  readonly timeoutMs?: number
  /** Ends the wait, with the same result as a timeout. */
  readonly signal?: AbortSignal | undefined
  /** Called when a lookup is slow, and again if it then fails. */
  readonly warn?: ((message: string) => void) | undefined
}

export interface LookupResult {
  readonly found: readonly string[]
  /** Why the resolver gave no answer. Undefined if it did, even if the answer is that the name is unknown. */
  readonly failure?: string | undefined
}

/** Resolves a name to its addresses, in resolver order. Never rejects. */
export async function addressesOfName(name: string, options: LookupOptions = {}): Promise<LookupResult> {
  if (name === '' || name.includes('\0')) return { found: [] }
  const { found, failure } = await lookUp({ kind: 'addresses', text: name }, options)
  // A link-local address may have its interface appended.
  return { found: [...new Set(found.map(address => address.replace(/%.*/, '')))], failure }
}

/** Resolves an address to its name; undefined if it has none or the lookup fails. */
export async function nameOfAddress(address: string, options: LookupOptions = {}): Promise<string | undefined> {
  return (await lookUp({ kind: 'name', text: address }, options)).found.find(name => name !== address)
}

export type LookupListener = (name: string, addresses: readonly string[], failure?: string) => void

/** Repeated lookups: at most one for each name at a time, and none after `close`. */
export class NameLookups {
  readonly #answered: LookupListener
  readonly #running = new Map<string, AbortController>()
  #isClosed = false

  constructor(answered: LookupListener) {
    this.#answered = answered
  }

  async start(name: string): Promise<void> {
    if (this.#isClosed || this.#running.has(name)) return
    const controller = new AbortController()
    this.#running.set(name, controller)
    const { found, failure } = await addressesOfName(name, { signal: controller.signal })
    this.#running.delete(name)
    if (!this.#isClosed) this.#answered(name, found, failure)
  }

  close(): void {
    this.#isClosed = true
    for (const controller of this.#running.values()) controller.abort()
  }
}

async function lookUp(query: ResolverQuery, options: LookupOptions): Promise<LookupResult> {
  const { timeoutMs = RESOLVER_HANG_MS, signal, warn } = options
  const timedOut = { found: [], failure: LOOKUP_TIMED_OUT }
  if (signal?.aborted) return timedOut
  let giveUp = (): void => {}
  const outcome = new Promise<LookupResult>(resolve => {
    giveUp = () => resolve(timedOut)
    queryResolver(query).then(({ found, code }) => resolve({ found, failure: failureOf(code) }))
  })
  // This timer also keeps the process alive, for only as long as a caller waits.
  const limitTimer = setTimeout(giveUp, timeoutMs)
  let isSlow = false
  const slowTimer = setTimeout(() => {
    isSlow = true
    warn?.(`Waiting for the resolver to look up '${query.text}'. A name server may be down.`)
  }, SLOW_MS)
  signal?.addEventListener('abort', giveUp)
  const result = await outcome
  signal?.removeEventListener('abort', giveUp)
  clearTimeout(limitTimer)
  clearTimeout(slowTimer)
  if (isSlow && result.failure !== undefined) warn?.(`Cannot look up '${query.text}': ${result.failure}.`)
  return result
}

function failureOf(code: string | undefined): string | undefined {
  if (code === undefined || code === 'ENOTFOUND') return undefined
  if (code === 'ETIMEOUT') return LOOKUP_TIMED_OUT
  return code === 'EAI_AGAIN' ? 'the name server timed out or failed' : `the name lookup failed with ${code}`
}
