// The floating addresses of a node. It runs the address keeper while there are any, and replaces a keeper that exits or
// hangs. In: the lease, and a goal for each address. Out: when a goal is reached, and the state of the interfaces.

import type { ChildProcess } from 'node:child_process'
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import type { FloatingAddress } from '../../../engine/config/amf/model.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host, HostTimer } from '../host/host.js'
import type { ProcessIdentity } from '../processes/process-family.js'
import { readProcess } from '../processes/process-table.js'
import { ADDRESS_TICK_MS, type AddressLease, KERNEL_LATE_MS } from './address-lifetime.js'
import type { AddressTask, KeeperReport, KeeperRequest } from './address-messages.js'

/** Counted in ticks, so that a stall of this process is not blamed on the keeper. A new one gets START_TICKS more. */
const SILENT_TICKS = 10
const START_TICKS = 300
const RESTART_TICKS = 10
const POLL_MS = 5
/** A shorter loss of the carrier moves nothing. */
const CARRIER_LOSS_MS = 1000

interface OpenTask extends AddressTask {
  outcome: boolean | string
  failed?: ((reason: string) => void) | undefined
}

interface LinkState {
  readonly problem: string | null
  readonly isTaken: boolean
  readonly at: number
}

/** The arguments for Node.js that run address-keeper-program.ts. */
export function keeperArguments(host: Host, ...words: readonly string[]): readonly string[] {
  const program = host.packageFile('bin/address-keeper-program.cjs')
  return [...host.inheritedNodeFlags(), '--max-semi-space-size=1', program, ...words]
}

export class NodeAddresses {
  /** Called when the result of `linkProblemOf` has changed. */
  linkChanged: () => void = () => {}
  readonly #host: Host
  readonly #warn: (words: string) => void
  /** By component. */
  readonly #tasks = new Map<string, OpenTask>()
  readonly #links = new Map<string, LinkState>()
  #watched: KeeperRequest['watched'] = {}
  #lease: AddressLease = { until: 0, expiresBy: 0 }
  #goneAt = 0
  #lastId = 0
  #keeper: ChildProcess | undefined
  #keeperIdentity: ProcessIdentity | undefined
  /** The addresses that a keeper may have added, and has not removed or made permanent since. */
  readonly #leased = new Map<string, FloatingAddress>()
  /** True if the keeper lacks the latest request. */
  #isUnsent = false
  #timer: HostTimer | undefined
  #silentTicks = 0

  constructor(host: Host, warn: (words: string) => void) {
    this.#host = host
    this.#warn = warn
  }

  /** The time until every lifetime that may have been set has expired. Other nodes must wait this long. */
  get goneWithinMs(): number {
    return Math.round(this.#goneAt - this.#host.uptimeMs())
  }

  extend(lease: AddressLease): void {
    // A lease is shortened before its heartbeat is confirmed, which must not extend a lifetime.
    const limit = lease.until < this.#lease.until ? this.#lease.expiresBy : lease.expiresBy
    this.#lease = { ...lease, expiresBy: Math.min(lease.expiresBy, limit) }
    this.#send()
  }

  watch(addresses: readonly FloatingAddress[]): void {
    const watched = Object.fromEntries(addresses.map(address => [keyOf(address), address]))
    if (isDeepStrictEqual(watched, this.#watched)) return
    this.#watched = watched
    for (const key of this.#links.keys()) if (!(key in watched)) this.#links.delete(key)
    this.#send()
  }

  /** The problem of the interface of a watched address: null if none, and undefined until that is known. */
  linkProblemOf(address: FloatingAddress): string | null | undefined {
    return this.#links.get(keyOf(address))?.problem
  }

  /** True if the problem of a watched address is that this host has it without a task. */
  isTaken(address: FloatingAddress): boolean {
    return this.#links.get(keyOf(address))?.isTaken === true
  }

  has(dn: string): boolean {
    return this.#tasks.has(dn)
  }

  /** Resolves when the kernel has made the change. `failed` is called if a leased address cannot be kept later. */
  async change(
    dn: string,
    wanted: Omit<AddressTask, 'id'>,
    timeoutMs: number,
    failed?: (reason: string) => void,
  ): Promise<void> {
    const task: OpenTask = { ...wanted, id: ++this.#lastId, outcome: false }
    const deadline = this.#host.uptimeMs() + timeoutMs
    this.#tasks.set(dn, task)
    if (task.goal !== 'removed') this.#leased.set(keyOf(task.address), task.address)
    this.#send()
    const isCurrent = (): boolean => this.#tasks.get(dn) === task
    while (isCurrent() && task.outcome === false && this.#host.uptimeMs() < deadline) await this.#host.pause(POLL_MS)
    if (!isCurrent()) throw new Error(failureText(task, 'a later order has cancelled that'))
    if (task.outcome !== true) throw new Error(failureText(task, task.outcome || `no result within ${timeoutMs} ms`))
    if (task.goal === 'leased') task.failed = failed
    else {
      this.#tasks.delete(dn)
      this.#leased.delete(keyOf(task.address))
    }
    this.#send()
  }

  close(): void {
    this.#tasks.clear()
    this.#watched = {}
    this.#send()
  }

  #send(): void {
    if (this.#tasks.size === 0 && Object.keys(this.#watched).length === 0) {
      this.#host.clearTimer(this.#timer)
      this.#timer = undefined
      this.#keeper?.kill('SIGKILL')
      this.#tellGuard()
      return
    }
    if (this.#timer === undefined) {
      this.#timer = this.#host.setInterval(() => this.#tick(), ADDRESS_TICK_MS).unref()
      this.#keeper ??= this.#startKeeper()
    }
    this.#goneAt = Math.max(this.#goneAt, this.#lease.expiresBy + KERNEL_LATE_MS)
    // The guard's stop notice must cover all that the keeper may do.
    this.#isUnsent = !this.#tellGuard()
    if (this.#isUnsent) return
    const request: KeeperRequest = { lease: this.#lease, watched: this.#watched, tasks: [...this.#tasks.values()] }
    this.#keeper?.stdin?.write(`${JSON.stringify(request)}\n`)
  }

  #tellGuard(): boolean {
    return guardOf(this.#host).noteKeeper(this, {
      process: this.#keeperIdentity,
      addresses: [...this.#leased.values()],
    })
  }

  /** A new keeper starts only when the last one has exited, so that changes reach the kernel in order. */
  #tick(): void {
    if (++this.#silentTicks > SILENT_TICKS) this.#keeper?.kill('SIGKILL')
    if (this.#isUnsent) this.#send()
    if (this.#keeper !== undefined || this.#silentTicks < 0) return
    this.#keeper = this.#startKeeper()
    this.#send()
  }

  #startKeeper(): ChildProcess | undefined {
    this.#silentTicks = -START_TICKS
    let child: ChildProcess
    try {
      child = this.#host.spawn(this.#host.execPath, keeperArguments(this.#host, 'keep', `${this.#host.pid}`), {
        cwd: '/',
        env: {},
        detached: true,
      })
    } catch (error) {
      return void this.#exited((error as Error).message)
    }
    const { pid } = child
    this.#keeperIdentity = pid === undefined ? undefined : { pid, startTime: readProcess(this.#host, pid)?.startTime }
    let output = ''
    child.on('error', ({ message }) => {
      output = message
    })
    child.stderr?.on('data', data => {
      output ||= `${data}`.trim().slice(0, 200)
    })
    child.on('close', (code, signal) => this.#exited(output || (signal ?? `exit code ${code}`)))
    child.stdin?.on('error', () => {})
    // A keeper that is killed may leave a partial line.
    if (child.stdout)
      this.#host.readLines(child.stdout).on('line', line => line.endsWith(']}') && this.#take(JSON.parse(line)))
    for (const handle of [child, child.stdin, child.stdout, child.stderr]) (handle as Socket | null)?.unref()
    try {
      this.#host.setPriority(child.pid ?? -1, constants.priority.PRIORITY_HIGHEST)
    } catch {
      // Without the privilege, the keeper has the agent's priority.
    }
    return child
  }

  #exited(reason: string): void {
    this.#keeper = undefined
    this.#keeperIdentity = undefined
    this.#tellGuard()
    if (this.#timer === undefined) return
    if (this.#silentTicks >= 0) this.#warn(`restarting the address keeper, which exited or was too slow: ${reason}`)
    else {
      this.#silentTicks = -RESTART_TICKS
      for (const key of Object.keys(this.#watched)) this.#noteLink(key, `the address keeper cannot start: ${reason}`)
    }
  }

  #take({ links, taken, tasks, warnings }: KeeperReport): void {
    this.#silentTicks = 0
    for (const words of warnings) this.#warn(words)
    for (const [key, problem] of Object.entries(links)) {
      const address = this.#watched[key]
      if (address !== undefined) this.#noteLink(key, problem, taken.includes(key))
    }
    for (const task of this.#tasks.values()) {
      task.outcome = tasks[task.id] ?? false
      if (typeof task.outcome !== 'string') continue
      task.failed?.(failureText(task, task.outcome))
      task.failed = undefined
    }
  }

  #noteLink(key: string, problem: string | null, isTaken = false): void {
    const [last, at] = [this.#links.get(key), this.#host.uptimeMs()]
    const isBrief = problem !== null && last?.problem === null && at < last.at + CARRIER_LOSS_MS
    if (isBrief && !isTaken) return
    this.#links.set(key, { problem, isTaken, at })
    // Deferred, because the listener calls `watch`, which may be the caller of this method.
    if (problem !== last?.problem) queueMicrotask(this.linkChanged)
  }
}

function keyOf({ ip, interface: name = '' }: FloatingAddress): string {
  return `${ip}%${name}`
}

function failureText({ goal, address }: AddressTask, reason: string): string {
  return `cannot ${goal === 'removed' ? 'remove' : 'set'} the address ${address.ip}: ${reason}`
}
