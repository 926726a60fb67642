// Runs a command for as long as a lock, a leadership or a job is held. In: its lease, and the command.
// Out: how the command exited, once its processes are gone or may continue.

import type { ReapedChild } from '../../base/sys/child-exit.js'
import { SYSTEM_HOST } from '../../failover/agent/host/system-host.js'
import { hostClock } from '../../failover/agent/processes/host-clock.js'
import type { FamilyReach, ProcessFamily } from '../../failover/agent/processes/process-family.js'
import { ProcessSupervisor } from '../../failover/agent/processes/process-supervisor.js'
import type { CommandGuard } from './command-guard.js'
import {
  type CommandExit,
  commandExitOf,
  forwardSignals,
  prepareCommand,
  type WrappedCommand,
} from './command-process.js'
import { ShellOutcome } from './options.js'
import type { Holding, ShellBackend, ShellClaim } from './shell-backend.js'

/** The exit status after the command was stopped, as with timeout(1). */
const STOPPED_STATUS = 124
const TICK_MS = 100
const RENEW_MS = 1000
/** SIGTERM is sent this long before the lease ends. The rest of the lease still outlasts a membership change. */
const NOTICE_MS = 1000
/** Time after the command for a `tee` to write its last output, or for a daemon that has forked to call setsid. */
const LINGER_MS = 1000
const LEASE_EXPIRED =
  'the lease was not renewed: this node is partitioned, or the daemon, the coordination server or this process stalled'
/** Processes that survive SIGKILL for this long are named. */
const KILL_REPORT_MS = 3000

export interface SupervisorOptions extends Pick<CommandOutcome, 'kind' | 'stopsDetached'> {
  readonly backend: ShellBackend
  readonly guard: CommandGuard
  readonly held: Holding
  /** The time between SIGTERM and SIGKILL, unless the lease ends first. */
  readonly killAfterMs: number
  readonly warn: (message: string) => void
}

export class CommandSupervisor {
  readonly #options: SupervisorOptions
  /** Undefined before the command's start, and when it is gone. */
  #family: ProcessFamily | undefined
  #leaseEnd = 0
  #renewAt = 0
  #renewMs = RENEW_MS
  #noticeMs = NOTICE_MS
  #killAt = Number.POSITIVE_INFINITY
  #stopReason: string | undefined
  #hadDetached = false
  readonly #forwarded = new Set<NodeJS.Signals>()

  constructor(options: SupervisorOptions) {
    this.#options = options
  }

  /** Throws a ShellOutcome with STOPPED_STATUS if a loss stopped the command, or daemons that would have continued. */
  async run(command: WrappedCommand): Promise<CommandExit> {
    const { backend, guard, warn } = this.#options
    const processes = new ProcessSupervisor(SYSTEM_HOST, warn)
    processes.exempt(guard.child)
    processes.start()
    // The lease in the grant counts from the request, which may have waited for hours.
    await backend.unlessFrozen(this.#renew())
    const { lifeline } = backend
    if (lifeline === undefined) this.#fitToLease()
    const { family, exited, start, closeInput } = await prepareCommand(command, lifeline?.fd, processes)
    this.#family = family
    guard.watch({ family: family.identity, leaseEnd: this.#leaseEnd })
    this.#watchOwnership(lifeline)
    const stopForwarding = forwardSignals(family, signal => this.#forwarded.add(signal))
    const timer = setInterval(() => this.#tick(), TICK_MS)
    this.#tick()
    if (this.#stopReason === undefined) start()
    const reaped = await exited
    const exit = commandExitOf(reaped)
    if (exit === 'SIGKILL') await this.#confirmOwnership()
    const reason = this.#stopReason
    const lateLoss = await this.#cleanUp(family, reaped)
    this.#family = undefined
    closeInput()
    clearInterval(timer)
    stopForwarding()
    if (reason !== undefined) throw new ShellOutcome(`stopped the command: ${reason}`, STOPPED_STATUS)
    if (lateLoss !== undefined)
      throw new ShellOutcome(`stopped the command's detached processes: ${lateLoss}`, STOPPED_STATUS)
    return exit
  }

  /** The lease of a session may be as short as one second. */
  #fitToLease(): void {
    const leftMs = this.#leaseEnd - hostClock()
    this.#noticeMs = Math.min(NOTICE_MS, leftMs / 4)
    this.#renewMs = Math.min(RENEW_MS, leftMs / 20)
    this.#renewAt = 0
  }

  #watchOwnership(lifeline: ShellBackend['lifeline']): void {
    const { guard, held, killAfterMs } = this.#options
    guard.failed.then(reason => this.#stop(reason, killAfterMs))
    // When the server exits, other nodes grant the lock without waiting for the lease.
    lifeline?.closed.then(error => this.#stop(error.message, 0))
    held.lost().then(
      ({ reason, validMs }) => this.#stop(reason, Math.min(killAfterMs, validMs)),
      error => this.#stop(error.message, 0),
    )
  }

  async #renew(): Promise<void> {
    const { guard, held } = this.#options
    const sentAt = hostClock()
    this.#renewAt = Number.POSITIVE_INFINITY
    const leaseEnd = await held.leaseEnd()
    // The guard may have acted on the old lease while this reply was unread.
    if (this.#hasExpired) this.#stop(LEASE_EXPIRED, 0)
    this.#leaseEnd = leaseEnd
    this.#renewAt = sentAt + this.#renewMs
    if (this.#family !== undefined) guard.watch({ family: this.#family.identity, leaseEnd: this.#leaseEnd })
  }

  /** True if the lease ends before the next tick. */
  get #hasExpired(): boolean {
    return hostClock() + TICK_MS >= this.#leaseEnd
  }

  #tick(): void {
    const { killAfterMs } = this.#options
    const now = hostClock()
    if (now >= this.#killAt || this.#hasExpired) this.#stop(LEASE_EXPIRED, 0)
    else if (now + this.#noticeMs >= this.#leaseEnd) this.#stop(LEASE_EXPIRED, killAfterMs)
    if (now >= this.#renewAt) this.#renew().catch(error => this.#stop(error.message, killAfterMs))
  }

  #stop(reason: string, graceMs: number): void {
    if (this.#family === undefined) return
    if (graceMs === 0) this.#family.signal('SIGKILL')
    else if (this.#stopReason === undefined) this.#family.signal('SIGTERM')
    this.#hadDetached ||= this.#family.hasDetached
    // After a stall of this process, the expiry is the cause of whatever it notices first.
    this.#stopReason ??= this.#hasExpired ? LEASE_EXPIRED : reason
    this.#killAt = Math.min(this.#killAt, hostClock() + graceMs)
  }

  /** The guard may have noticed a loss, and killed the command, before this process did. */
  async #confirmOwnership(): Promise<void> {
    this.#tick()
    if (this.#stopReason !== undefined) return
    const { backend, held } = this.#options
    await backend.unlessFrozen(held.leaseEnd()).catch(error => this.#stop(error.message, 0))
  }

  /** Returns the loss, if one during the cleanup has stopped detached processes. */
  async #cleanUp(family: ProcessFamily, exit: ReapedChild): Promise<string | undefined> {
    const { kind, stopsDetached, guard } = this.#options
    // Evaluated again after each wait, during which a signal or a loss may arrive.
    const reasonToStop = (): string | undefined =>
      reasonToStopDetached({ kind, stopsDetached, exit, forwarded: this.#forwarded, loss: this.#stopReason })
    const hasFinished = reasonToStop() === undefined
    if (hasFinished) {
      // After a loss, the guard may kill them before this process looks again.
      this.#hadDetached = family.isAlive && family.hasDetached
      await this.#stopLeftovers(family, 'session')
      this.#hadDetached ||= family.isAlive
      if (this.#hadDetached) await this.#confirmOwnership()
    }
    const reason = reasonToStop()
    if (reason !== undefined) await this.#stopLeftovers(family, 'all', `, including detached ones: ${reason}`)
    else if (family.isAlive) {
      family.disown()
      this.#family = undefined
      guard.watch({ family: undefined, leaseEnd: this.#leaseEnd })
    }
    return hasFinished && this.#hadDetached ? this.#stopReason : undefined
  }

  async #stopLeftovers(family: ProcessFamily, reach: FamilyReach, note = ''): Promise<void> {
    const { killAfterMs, warn } = this.#options
    if (this.#stopReason === undefined && !(await family.exits(LINGER_MS, reach))) {
      family.signal('SIGTERM', reach)
      warn(`the command has exited; stopping its background processes${note}`)
    }
    if (!(await family.exits(killAfterMs, reach))) warn('sending SIGKILL to the remaining processes; see --kill-after')
    if (await family.kill(KILL_REPORT_MS, reach)) return
    const pids = family.identity.roots?.map(({ pid }) => pid).join(', ')
    warn(`cannot kill process ${pids}, which may belong to another user; nothing is released until it exits`)
    await family.kill(Number.POSITIVE_INFINITY, reach)
  }
}

// Decides whether the processes that have left a command's session, such as daemons, outlive the lock or the job.
// In: how the command ended. Out: the reason to stop them, if there is one. Must not know any process.

/** By default these terminate no process. They come from job control, or from resizing the terminal. */
const NOT_TERMINATING: readonly NodeJS.Signals[] = ['SIGWINCH', 'SIGSTOP', 'SIGCONT']

export interface CommandOutcome {
  readonly kind: ShellClaim['kind']
  /** True with `--stop-detached`. */
  readonly stopsDetached: boolean
  readonly exit: ReapedChild
  /** The signals that the wrapper has forwarded. */
  readonly forwarded: Iterable<NodeJS.Signals>
  /** Why the ownership is lost or in doubt. */
  readonly loss: string | undefined
}

/** Returns undefined only if the command has finished by itself, so that it meant to leave these processes running. */
export function reasonToStopDetached(outcome: CommandOutcome): string | undefined {
  const { kind, stopsDetached, exit, forwarded, loss } = outcome
  if (kind !== 'lock' && kind !== 'job') return 'the leadership ends'
  if (stopsDetached) return '--stop-detached is set'
  for (const signal of forwarded) if (!NOT_TERMINATING.includes(signal)) return `${signal} was forwarded`
  if (!('status' in exit)) return `signal ${exit.signal} killed the command`
  return loss
}
