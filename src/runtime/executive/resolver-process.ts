// Runs the system resolver in one child process, which starts on demand and exits when it is idle. In: queries. Out:
// their results, or the resolver's error codes.
//
// A lookup in this process could not be cancelled, so it would delay even process.exit(). It would also take one of
// the two threads that Node.js has for all lookups of the application. A process for each lookup would block a large
// application at every fork.

import { type ChildProcess, spawn } from 'node:child_process'
import { lookup, lookupService } from 'node:dns/promises'
import { basename } from 'node:path'
import { inheritedNodeFlags } from '../../base/sys/jit.js'

/** Longer than the interval between lookups of an absent peer, so that these share one process. */
const IDLE_MS = 15_000
/** A resolver that takes this long hangs. Three dead name servers and six search domains cost glibc 210 s. */
export const RESOLVER_HANG_MS = 300_000
/** After processes have failed twice for one query, none is started for this time. */
const RESPAWN_MS = 60_000
/** Half of these threads run lookups. Further queries wait for one of them. */
const THREADS = 64

/** As text, so that it works in a bundle. It ignores signals to the process group, and dies with its parent. */
const PROGRAM = `
process.title = 'name-resolver'
const dns = require('node:dns/promises')
const die = () => process.kill(process.pid, 'SIGKILL')
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT', 'SIGUSR1']) process.on(signal, () => {})
process.on('disconnect', die).on('error', die).on('message', async ({ id, kind, text }) => {
  try {
    const found = kind === 'addresses'
      ? (await dns.lookup(text, { all: true, verbatim: true })).map(each => each.address)
      : [(await dns.lookupService(text, 0)).hostname]
    process.send({ id, found })
  } catch ({ code }) {
    process.send({ id, found: [], code })
  }
})`

export interface ResolverQuery {
  readonly kind: 'addresses' | 'name'
  readonly text: string
}

export interface ResolverReply {
  readonly found: readonly string[]
  /** The error code of node:dns. */
  readonly code?: string | undefined
}

let current: ResolverProcess | undefined
let respawnAt = 0
const running = new Map<string, Promise<ResolverReply>>()

/** Equal queries share one lookup. Never rejects. The child process does not keep this one alive. */
export function queryResolver(query: ResolverQuery): Promise<ResolverReply> {
  const key = `${query.kind} ${query.text}`
  const reply = running.get(key) ?? run(query).finally(() => running.delete(key))
  running.set(key, reply)
  return reply
}

async function run(query: ResolverQuery): Promise<ResolverReply> {
  if (isPlainNode() && performance.now() >= respawnAt) {
    const reply = (await askChild(query)) ?? (await askChild(query))
    if (reply !== undefined) return reply
    respawnAt = performance.now() + RESPAWN_MS
  }
  try {
    if (query.kind === 'name') return { found: [(await lookupService(query.text, 0)).hostname] }
    return { found: (await lookup(query.text, { all: true, verbatim: true })).map(each => each.address) }
  } catch (error) {
    return { found: [], code: (error as NodeJS.ErrnoException).code }
  }
}

/** Electron or a single executable application would start the application again, instead of PROGRAM. */
function isPlainNode(): boolean {
  const { bun, deno } = process.versions
  if (bun !== undefined || deno !== undefined) return false
  return /^node(js)?[-\d.]*(\.exe)?$/i.test(basename(process.execPath)) && !process.getBuiltinModule('node:sea').isSea()
}

/** Undefined if the process cannot start, or exits before it replies. */
async function askChild(query: ResolverQuery): Promise<ResolverReply | undefined> {
  try {
    if (current === undefined || current.isStopped) current = new ResolverProcess()
    return await current.ask(query)
  } catch {
    current?.stop()
    return undefined
  }
}

class ResolverProcess {
  isStopped = false
  readonly #child: ChildProcess
  readonly #waiting = new Map<number, (reply: ResolverReply | undefined) => void>()
  #lastId = 0
  #idleTimer: NodeJS.Timeout | undefined

  constructor() {
    this.#child = spawn(process.execPath, [...inheritedNodeFlags(), '--v8-pool-size=1', '-e', PROGRAM], {
      cwd: '/',
      // The resolver reads variables such as RES_OPTIONS. The application's preloaded modules must not run.
      env: { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: `${THREADS}` },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      windowsHide: true,
    })
    this.#child.on('error', () => this.stop()).on('exit', () => this.stop())
    this.#child.on('message', (reply: ResolverReply & { id: number }) => this.#waiting.get(reply.id)?.(reply))
    this.#child.unref()
    this.#child.channel?.unref()
  }

  ask(query: ResolverQuery): Promise<ResolverReply | undefined> {
    const id = ++this.#lastId
    clearTimeout(this.#idleTimer)
    return new Promise(resolve => {
      const hangTimer = setTimeout(() => {
        resolve({ found: [], code: 'ETIMEOUT' })
        this.stop()
      }, RESOLVER_HANG_MS).unref()
      this.#waiting.set(id, reply => {
        clearTimeout(hangTimer)
        this.#waiting.delete(id)
        if (this.#waiting.size === 0) this.#idleTimer = setTimeout(() => this.stop(), IDLE_MS).unref()
        resolve(reply)
      })
      this.#child.send({ id, ...query })
    })
  }

  stop(): void {
    this.isStopped = true
    if (this.#child.pid !== undefined) this.#child.kill('SIGKILL')
    for (const settle of this.#waiting.values()) settle(undefined)
    clearTimeout(this.#idleTimer)
  }
}
