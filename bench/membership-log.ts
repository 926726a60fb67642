// Reads the rings that one daemon has installed from its log file; C corosync and corosync-ts write the same lines. In:
// a log with `timestamp: hires`. Out: each ring with the timestamp of its line, so a late read loses no precision.
// Reads are incremental, because the reader competes with the daemons for CPU.

import { closeSync, existsSync, openSync, readSync } from 'node:fs'

const MEMBERSHIP = /A new membership \((\S+)\) was formed\.(?:.* left:([ \d]+))?/
const TIMESTAMP = /^(\w{3} +\d+) (\d\d:\d\d:\d\d\.\d{3}) /
/** Both daemons write the first over knet, and the second over udpu. */
const ENGINE_STARTED = /Initializing transport \(Kronosnet\)|The network interface .* is now up/
const FAILURE = 'A processor failed, forming new configuration'
const SYNCHRONIZED = 'Completed service synchronization'
const DAY_MS = 86_400_000

const chunk = Buffer.alloc(64 * 1024)

export interface InstalledRing {
  /** The ring id, which is the same on all members. */
  readonly id: string
  /** The time of installation, comparable with `Date.now()`. */
  readonly atMs: number
  readonly left: readonly number[]
}

export class MembershipLog {
  /** The installed rings, oldest first. A restarted daemon continues the list. */
  readonly rings: InstalledRing[] = []
  /** When the engine last started, which excludes the startup time of the process. */
  engineStartedMs: number | undefined
  /** The times at which the daemon abandoned a ring because a node had failed, oldest first. */
  readonly failuresMs: number[] = []
  /** Whether the services have synchronized in the last ring. */
  isSynchronized = false
  readonly #path: string
  #descriptor: number | undefined
  #partialLine = ''

  constructor(path: string) {
    this.#path = path
  }

  read(): void {
    if (this.#descriptor === undefined && !existsSync(this.#path)) return
    this.#descriptor ??= openSync(this.#path, 'r')
    for (let bytes = readSync(this.#descriptor, chunk); bytes > 0; bytes = readSync(this.#descriptor, chunk)) {
      const lines = (this.#partialLine + chunk.toString('latin1', 0, bytes)).split('\n')
      this.#partialLine = lines.pop()!
      for (const line of lines) this.#take(line)
    }
  }

  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor)
    this.#descriptor = undefined
  }

  #take(line: string): void {
    const [, id, left] = MEMBERSHIP.exec(line) ?? []
    if (id !== undefined) {
      this.rings.push({ id, atMs: timeOf(line), left: left?.trim().split(' ').map(Number) ?? [] })
      this.isSynchronized = false
    } else if (line.includes(SYNCHRONIZED)) this.isSynchronized = true
    else if (line.includes(FAILURE)) this.failuresMs.push(timeOf(line))
    else if (ENGINE_STARTED.test(line)) this.engineStartedMs = timeOf(line)
  }
}

/** A time stamp is local time without a year. One that seems to be in the future is from last year. */
function timeOf(line: string): number {
  const [, day, time] = TIMESTAMP.exec(line) ?? []
  if (day === undefined) throw new Error(`a log line has no time stamp: ${line}`)
  const year = new Date().getFullYear()
  const atMs = Date.parse(`${day} ${year} ${time}`)
  return atMs > Date.now() + DAY_MS ? Date.parse(`${day} ${year - 1} ${time}`) : atMs
}
