// Runs several simulated processes in this one, in virtual time. Each task belongs to a process, and its promise
// callbacks finish before the next task starts, so `current` is always the process whose code runs. A blocked process
// runs no task until it continues. In: tasks with a delay. Out: calls of them, in a deterministic order.

import { Fifo } from '../../../src/base/fifo.js'

export interface SimulatedHost {
  /** The time of day at virtual time 0. */
  clockStartMs: number
  /** The rates of its wall clock and of its monotonic clocks; 1 is exact. */
  wallRate: number
  monotonicRate: number
  readonly socketPath: string
}

export interface Task {
  at: number
  readonly process: SimulatedProcess | undefined
  readonly act: () => void
  readonly isTimer: boolean
  isCancelled: boolean
}

export class SimulatedProcess {
  readonly pid: number
  readonly host: SimulatedHost
  /** When its monotonic clock was 0. */
  startedAt: number
  readonly exitListeners: (() => void)[] = []
  /** Tasks that became due while it was blocked. */
  readonly backlog: Task[] = []
  isAlive = true
  isBlocked = false
  /** The most recent period in which the process was blocked. */
  stall = { from: Number.NEGATIVE_INFINITY, to: Number.NEGATIVE_INFINITY }

  constructor(pid: number, host: SimulatedHost, startedAt: number) {
    this.pid = pid
    this.host = host
    this.startedAt = startedAt
  }

  kill(): void {
    this.isAlive = false
    for (const listener of this.exitListeners.splice(0)) listener()
  }
}

/** More tasks than this without a step of the clock are a loop. */
const TASKS_AT_ONE_TIME = 100_000

export class Scheduler {
  now = 0
  /** Undefined while the simulation itself runs. */
  current: SimulatedProcess | undefined
  /** Called after each task and its promise callbacks. It returns the process in which it has caused further ones. */
  afterStep: (() => SimulatedProcess | undefined) | undefined
  /** Sorted, with the next task at the end. */
  readonly #later: Task[] = []
  readonly #due = new Fifo<Task>()
  #tasksNow = 0
  #stop: ((error?: unknown) => void) | undefined

  after(ms: number, process: SimulatedProcess | undefined, act: () => void, isTimer = false): Task {
    return this.at(this.now + ms, process, act, isTimer)
  }

  /** A time in the past means now. */
  at(time: number, process: SimulatedProcess | undefined, act: () => void, isTimer = false): Task {
    const task = { at: Math.max(time, this.now), process, act, isTimer, isCancelled: false }
    if (task.at === this.now) this.#due.push(task)
    else this.#later.splice(this.#later.findLastIndex(({ at }) => at > task.at) + 1, 0, task)
    return task
  }

  /** Lets the running task continue at a later time, and returns true, unless another task is due until then. */
  continueAt(time: number): boolean {
    if (this.#due.length > 0 || time >= (this.#later.at(-1)?.at ?? time)) return false
    if (time > this.now) this.#tasksNow = 0
    this.now = Math.max(time, this.now)
    return true
  }

  /** Calls `read` with the clocks of another process. */
  readIn<Result>(process: SimulatedProcess, read: () => Result): Result {
    const { current } = this
    this.current = process
    try {
      return read()
    } finally {
      this.current = current
    }
  }

  /** Continues in the current process. */
  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.after(ms, this.current, resolve, ms > 0))
  }

  block(process: SimulatedProcess): void {
    process.isBlocked = true
    process.stall = { from: this.now, to: Number.POSITIVE_INFINITY }
  }

  /** Suspends the monotonic clock of a blocked process for that time. */
  holdClock(process: SimulatedProcess, ms: number): void {
    process.startedAt += ms
    for (const task of this.#later) if (task.process === process && task.isTimer) task.at += ms
    this.#later.sort((a, b) => b.at - a.at)
  }

  /** Node.js may run the timers that are due before it reads what has arrived, or afterwards. */
  unblock(process: SimulatedProcess, areTimersFirst: boolean): void {
    process.isBlocked = false
    process.stall.to = this.now
    const rank = ({ isTimer }: Task): number => Number(isTimer !== areTimersFirst)
    for (const task of process.backlog.splice(0).sort((a, b) => rank(a) - rank(b))) this.#due.push(task)
  }

  /** Runs tasks until `script` settles or `fail` is called. The real event loop gets no turn meanwhile. */
  run(script: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#stop = error => {
        this.#stop = undefined
        if (error === undefined) resolve()
        else reject(error)
      }
      this.after(0, undefined, () => script().then(() => this.#stop?.(), this.fail))
      this.#afterMicrotasks()
    })
  }

  readonly fail = (error: unknown): void => this.#stop?.(error)

  /** Node.js runs a tick that a microtask has queued only when no microtask is left. */
  readonly #afterMicrotasks = (): void => process.nextTick(this.#step)

  readonly #step = (): void => {
    if (this.#stop === undefined) return
    try {
      this.current = this.afterStep?.()
      const task = this.current === undefined ? this.#next() : undefined
      this.current ??= task?.process
      task?.act()
    } catch (error) {
      this.fail(error)
    }
    Promise.resolve().then(this.#afterMicrotasks)
  }

  #next(): Task {
    for (;;) {
      const task = this.#due.shift()
      if (task === undefined) this.#advance()
      else if (task.isCancelled || task.process?.isAlive === false) continue
      else if (task.process?.isBlocked) task.process.backlog.push(task)
      else if (++this.#tasksNow > TASKS_AT_ONE_TIME) throw new Error(`process ${task.process?.pid} spins`)
      else return task
    }
  }

  #advance(): void {
    const next = this.#later.at(-1)
    if (next === undefined) throw new Error('the script waits, and no task is left')
    this.now = next.at
    this.#tasksNow = 0
    while (this.#later.at(-1)?.at === this.now) this.#due.push(this.#later.pop()!)
  }
}
