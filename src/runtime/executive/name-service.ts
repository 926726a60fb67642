// Forward and reverse name lookups through the system resolver. Each lookup is a separate getent process, and all run
// concurrently: Node.js runs only two at a time, so an unresponsive name server would delay other names, even those in
// /etc/hosts. A process can also be killed on timeout.

import { execFile } from 'node:child_process'
import { lookup, lookupService } from 'node:dns/promises'

/** A name server that does not answer must not hold up a start for longer than this. */
export const LOOKUP_TIMEOUT_MS = 10_000

export interface Limits {
  readonly timeoutMs?: number
  /** Aborts the lookup, with the same result as a timeout. */
  readonly signal?: AbortSignal | undefined
}

/** The exit status of getent for an unknown name. */
const UNKNOWN = 2

/** Resolves a name to its addresses, in resolver order; empty if it is unknown or the lookup times out. */
export async function addressesOfName(name: string, limits: Limits = {}): Promise<readonly string[]> {
  if (name.startsWith('-')) return []
  // Retry without --no-addrconfig for old versions of getent, which then omit address families that this host does not
  // use.
  for (const options of [['--no-addrconfig'], []]) {
    const lines = await getent([...options, 'ahosts', name], limits)
    // getent lists each address once per socket type, and appends the interface to link-local addresses. Remove both.
    if (lines !== undefined) return [...new Set(lines.map(([address = '']) => address.replace(/%.*/, '')))]
  }
  const found = await bounded(lookup(name, { all: true, verbatim: true }), limits)
  return (found ?? []).map(each => each.address)
}

/** The lookups of a running node: at most one for each name at a time, and none after `close`. */
export class NameLookups {
  readonly #answered: (name: string, addresses: readonly string[]) => void
  readonly #running = new Map<string, AbortController>()
  #isClosed = false

  constructor(answered: (name: string, addresses: readonly string[]) => void) {
    this.#answered = answered
  }

  async start(name: string): Promise<void> {
    if (this.#isClosed || this.#running.has(name)) return
    const controller = new AbortController()
    this.#running.set(name, controller)
    // A process that cannot be started, for lack of memory for example, counts as a failed lookup.
    const addresses = await addressesOfName(name, { signal: controller.signal }).catch(() => [])
    this.#running.delete(name)
    if (!this.#isClosed) this.#answered(name, addresses)
  }

  close(): void {
    this.#isClosed = true
    for (const controller of this.#running.values()) controller.abort()
  }
}

/** Resolves an address to its name; undefined if it has none or the lookup times out. */
export async function nameOfAddress(address: string, limits: Limits = {}): Promise<string | undefined> {
  const lines = await getent(['hosts', '--', address], limits)
  if (lines !== undefined) return lines[0]?.[1]
  const found = await bounded(lookupService(address, 0), limits)
  return found === undefined || found.hostname === address ? undefined : found.hostname
}

/** Runs getent and returns the words of each output line; undefined if getent is missing or rejects the arguments. */
function getent(args: readonly string[], limits: Limits): Promise<string[][] | undefined> {
  const { timeoutMs = LOOKUP_TIMEOUT_MS, signal } = limits
  return new Promise(resolve => {
    execFile('getent', args, { timeout: timeoutMs, killSignal: 'SIGKILL', signal }, (error, stdout) => {
      const lines = stdout.split('\n').filter(line => line !== '')
      if (error === null) resolve(lines.map(line => line.split(/\s+/)))
      else resolve(error.killed || signal?.aborted || error.code === UNKNOWN ? [] : undefined)
    })
  })
}

async function bounded<T>(
  answer: Promise<T>,
  { timeoutMs = LOOKUP_TIMEOUT_MS, signal }: Limits,
): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined
  const limit = new Promise<undefined>(resolve => {
    timer = setTimeout(() => resolve(undefined), timeoutMs)
    signal?.addEventListener('abort', () => resolve(undefined))
  })
  try {
    return await Promise.race([answer.catch(() => undefined), limit])
  } finally {
    clearTimeout(timer)
  }
}
