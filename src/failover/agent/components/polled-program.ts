// Adds a periodic monitor to a component. The component counts as started when the monitor first succeeds, and as
// failed when `monitor_failures` later runs fail in a row. In: a ComponentProgram. Out: a monitored one.

import type { Component } from '../../../engine/config/amf/model.js'
import { DEFAULT_MONITOR_FAILURES } from '../../../engine/config/amf/monitor-keys.js'
import type { Host } from '../host/host.js'
import { startLongTimer } from '../processes/long-timer.js'
import { guardKeyOf, monitorOf, runMonitor, startTimeoutError } from './component-commands.js'
import type { ComponentProgram, HeldProcesses, WorkAssignment } from './component-program.js'

const FIRST_PAUSE_MS = 20
const PAUSE_MAX_MS = 1000

/** One start of the component, until it is stopped. */
interface Run {
  hasStarted: boolean
  /** The reason why the start has failed. */
  failure?: string
  isDegraded: boolean
  /** The number of monitor failures since the last success, not counting those during the start. */
  failures: number
  timer?: ReturnType<typeof startLongTimer>
}

export class PolledProgram implements ComponentProgram {
  readonly #host: Host
  readonly #dn: string
  readonly #component: Component
  readonly #program: ComponentProgram
  readonly #failed: (reason: string) => void
  readonly #warn: (line: string) => void
  #run: Run | undefined
  /** Called with each result of the monitor. */
  onResult: ((isHealthy: boolean) => void) | undefined

  constructor(
    host: Host,
    dn: string,
    component: Component,
    create: (failed: (reason: string) => void) => ComponentProgram,
    failed: (reason: string) => void,
    warn: (line: string) => void,
  ) {
    this.#host = host
    this.#warn = warn
    this.#dn = dn
    this.#component = component
    this.#failed = failed
    this.#program = create(reason => {
      if (this.#run?.hasStarted === false) this.#run.failure = reason
      else failed(reason)
    })
  }

  async instantiate(...work: Parameters<ComponentProgram['instantiate']>): Promise<void> {
    this.#stopPolling()
    const run: Run = { hasStarted: false, isDegraded: false, failures: 0 }
    this.#run = run
    const { commands, monitor } = this.#component
    const timeoutMs = commands.instantiate?.timeoutMs ?? monitor!.timeoutMs
    const deadline = this.#host.uptimeMs() + timeoutMs
    await this.#program.instantiate(...work)
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS)) {
      const failure = this.#run === run ? await this.#check(run) : undefined
      if (this.#run !== run) throw new Error('it was stopped before it had started')
      if (run.failure !== undefined) throw new Error(run.failure)
      // rule: start-waits-for-monitor
      if (failure === undefined) break
      if (this.#host.uptimeMs() >= deadline)
        throw startTimeoutError(`it is not running ${timeoutMs} ms after its start: ${failure}`)
      await this.#host.pause(pauseMs)
    }
    run.hasStarted = true
    this.#poll(run)
  }

  /** Restarts the pause before the next run of the monitor, whose interval may have changed or is too long. */
  reschedule(withinMs?: number): void {
    if (this.#run?.timer === undefined) return
    this.#run.timer.cancel()
    this.#poll(this.#run, withinMs)
  }

  #poll(run: Run, withinMs = Number.POSITIVE_INFINITY): void {
    run.timer = startLongTimer(this.#host, Math.min(this.#component.monitor!.intervalMs, withinMs), async () => {
      delete run.timer
      const failure = await this.#check(run)
      if (this.#run !== run) return
      if (failure === undefined || this.#tolerates(run, failure)) this.#poll(run)
      else this.#failed(run.failures > 1 ? `${failure} (${run.failures} failures in a row)` : failure)
    })
  }

  /** Counts a failure of the monitor. Returns false once the component has failed. */
  #tolerates(run: Run, failure: string): boolean {
    const { monitorFailures = DEFAULT_MONITOR_FAILURES } = this.#component
    if (++run.failures >= monitorFailures) return false
    this.#warn(`${this.#dn} has monitor failure ${run.failures} of ${monitorFailures} (monitor_failures): ${failure}`)
    return true
  }

  /** Resolves with the reason if the monitor has failed. */
  async #check(run: Run): Promise<string | undefined> {
    const monitor = monitorOf(this.#host, this.#dn, this.#component)!
    const { verdict, outcome, text } = await runMonitor(this.#host, monitor, guardKeyOf(this.#dn, this.#component))
    // The monitor cannot be spawned, so waiting would not help.
    if (`${outcome}`.startsWith('spawn ')) run.failure ??= `monitor ${text}`
    if (this.#run === run) this.onResult?.(verdict === 'running')
    if (verdict !== 'running') return `monitor ${text}`
    run.failures = 0
    if (run.isDegraded !== (outcome !== 0)) {
      run.isDegraded = !run.isDegraded
      this.#warn(`${this.#dn} ${run.isDegraded ? `runs, but is degraded: monitor ${text}` : 'is no longer degraded'}`)
    }
    return undefined
  }

  #stopPolling(): void {
    this.#run?.timer?.cancel()
    this.#run = undefined
  }

  get launched(): ComponentProgram['launched'] {
    return this.#program.launched
  }

  async hold(): Promise<void> {
    this.#stopPolling()
    await this.#program.hold!()
  }

  async adopt(...processes: HeldProcesses): Promise<boolean> {
    const run: Run = { hasStarted: false, isDegraded: false, failures: 0 }
    this.#run = run
    if (!(await this.#program.adopt!(...processes))) return false
    let failure = await this.#check(run)
    while (failure !== undefined && run.failure === undefined && this.#tolerates(run, failure)) {
      // The end of maintenance mode waits for this result.
      await this.#host.pause(Math.min(this.#component.monitor!.intervalMs, PAUSE_MAX_MS))
      if (this.#run !== run) return false
      failure = await this.#check(run)
    }
    failure ??= run.failure
    if (failure !== undefined) this.#warn(`${this.#dn} has failed in maintenance mode: ${failure}`)
    if (failure !== undefined || this.#run !== run) return false
    run.hasStarted = true
    this.#poll(run)
    return true
  }

  terminate(): Promise<void> {
    this.#stopPolling()
    return this.#program.terminate()
  }

  cleanUp(): Promise<void> {
    this.#stopPolling()
    return this.#program.cleanUp()
  }

  assign(assignment: WorkAssignment): Promise<void> {
    return this.#program.assign(assignment)
  }
}
