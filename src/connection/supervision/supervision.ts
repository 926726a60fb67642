// One supervision, which executes the decisions of recovery.ts. In: the child's messages and exits, quorum, time,
// application calls. Out: processes, signals, keys, callbacks. Must not know: why a decision was made.

import { type ChildProcess, fork } from 'node:child_process'
import { constants } from 'node:os'
import { exitBySignal } from '../../base/sys/exit-by-signal.js'
import { invokeCallback } from '../core/callbacks.js'
import type { Tracking } from '../core/event-stream.js'
import type { QuorumTrackEvent } from '../core/quorum.js'
import type { ProcessKeys } from './keys.js'
import {
  checkSignal,
  markedMessage,
  SUPERVISOR_VARIABLE,
  type SupervisedMessage,
  supervisedMessage,
} from './messages.js'
import { ProcessRecovery, type RecoveryAction, type RecoveryRules, type SupervisionEndReason } from './recovery.js'
import type { ProcessExit, SuperviseOptions, SupervisionEnd } from './supervise.js'

export interface SupervisionPlan {
  readonly script: string
  readonly args: readonly string[]
  readonly options: SuperviseOptions
  readonly rules: RecoveryRules
  readonly keys: ProcessKeys | undefined
  readonly warnSignal: NodeJS.Signals
  readonly data: Uint8Array
}

/** The longest delay that setTimeout accepts. */
const MAX_TIMER_MS = 2 ** 31 - 1
/** How long to wait for a process's remaining messages after it has exited. */
const LAST_MESSAGES_MS = 1000
/** Termination signals, which are forwarded to the child and prevent a restart. */
const ENDING = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const
/** Application-defined signals, which are only forwarded. SIGUSR1 is reserved for the Node.js debugger. */
const PASSED = ['SIGHUP', 'SIGUSR2'] as const
/** Shells report a process that was killed by a signal as this value plus the signal's number. */
const SIGNAL_EXIT = 128

/** The supervisor's handle of a child process and its restarts, from `supervise`. */
export class Supervision {
  /** Resolves when the last process has exited and no restart will follow. Never rejects. */
  readonly ended: Promise<SupervisionEnd>
  readonly #plan: SupervisionPlan
  readonly #recovery: ProcessRecovery
  #resolve: (end: SupervisionEnd) => void = () => {}
  #child: ChildProcess | undefined
  #instance = 0
  #exit: ProcessExit = { code: null, signal: null }
  #error: Error | undefined
  #warnSignal: NodeJS.Signals
  #data: Uint8Array
  #timer: NodeJS.Timeout | undefined
  #quorum: Tracking<QuorumTrackEvent> | undefined
  /** The ids of the child's `watch` requests that are waiting for quorum. */
  #asking: number[] = []

  /** Created by `supervise`. */
  constructor(plan: SupervisionPlan) {
    this.#plan = plan
    this.#warnSignal = plan.warnSignal
    this.#data = plan.data
    this.#recovery = new ProcessRecovery(plan.rules)
    this.ended = new Promise(resolve => {
      this.#resolve = resolve
    })
  }

  /** The id of the current process, or undefined while there is none. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** The instance number: 0 before the first start, then increasing with each start. */
  get instance(): number {
    return this.#instance
  }

  /** A copy of the data that the process last stored. */
  get data(): Uint8Array {
    return this.#data.slice()
  }

  /** Stops the process with `signal`, by default the warning signal, and with SIGKILL after the grace period. */
  async stop(signal?: NodeJS.Signals): Promise<SupervisionEnd> {
    const warnSignal = signal ?? this.#warnSignal
    checkSignal('signal', warnSignal)
    this.#warnSignal = warnSignal
    this.#perform(this.#recovery.stop(performance.now()))
    return this.ended
  }

  /** Calls `stop` at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  /**
   * Starts the first instance.
   * @internal
   */
  begin(quorum: Tracking<QuorumTrackEvent> | undefined): void {
    this.#quorum = quorum
    if (this.#plan.options.endWithChild) this.#listen()
    this.#perform(this.#recovery.begin(performance.now()))
    if (quorum !== undefined) this.#follow(quorum)
  }

  async #follow(quorum: Tracking<QuorumTrackEvent>): Promise<void> {
    try {
      for await (const event of quorum) {
        if (event.type === 'quorum') this.#perform(this.#recovery.quorum(event.quorate, performance.now()))
      }
    } catch (error) {
      this.#error = error as Error
    }
    this.#perform(this.#recovery.loseSight(performance.now()))
  }

  #perform(actions: readonly RecoveryAction[]): void {
    for (const action of actions) this.#act(action)
    clearTimeout(this.#timer)
    const wait = this.#recovery.nextDeadline - performance.now()
    if (wait === Number.POSITIVE_INFINITY) return
    // Read pending messages before declaring a timeout, because this process may have been too busy to read them.
    const expire = () => setImmediate(() => this.#perform(this.#recovery.expire(performance.now())))
    this.#timer = setTimeout(expire, Math.min(Math.max(0, Math.ceil(wait)), MAX_TIMER_MS))
  }

  #act(action: RecoveryAction): void {
    const { onRestart, onWarning } = this.#plan.options
    switch (action.do) {
      case 'start':
        this.#instance = action.instance
        this.#start()
        if (action.reason !== undefined) {
          const event = { ...this.#exit, instance: action.instance, reason: action.reason }
          invokeCallback(() => onRestart?.(event))
        }
        break
      case 'warn':
        invokeCallback(() => onWarning?.({ pid: this.pid, instance: this.#instance, reason: action.reason }))
        this.#child?.kill(this.#warnSignal)
        break
      case 'kill':
        this.#child?.kill('SIGKILL')
        break
      case 'state':
        this.#plan.keys?.state(action.state)
        break
      case 'watch':
        this.#answerAsking()
        break
      case 'end':
        this.#end(action.reason)
    }
  }

  #start(): void {
    const { script, args, options } = this.#plan
    this.#error = undefined
    let child: ChildProcess
    try {
      child = fork(script, args, {
        ...options,
        env: { ...(options.env ?? process.env), [SUPERVISOR_VARIABLE]: `${process.pid}` },
        serialization: 'advanced',
      })
    } catch (error) {
      this.#error = error as Error
      setImmediate(() => this.#exited({ code: null, signal: null }))
      return
    }
    this.#child = child
    this.#asking = []
    child.on('message', message => {
      const known = supervisedMessage(message)
      if (known !== undefined && this.#child === child) this.#received(known)
    })
    child.on('error', error => {
      // Only spawn errors matter here. This event also fires for messages that could not be sent.
      if (child.pid !== undefined || this.#child !== child) return
      this.#error = error
      this.#exited({ code: null, signal: null })
    })
    child.on('exit', (code, signal) => {
      // The child's last messages may still be in the channel.
      let rest: NodeJS.Timeout | undefined
      const finish = () => {
        clearTimeout(rest)
        if (this.#child === child) this.#exited({ code, signal })
      }
      if (!child.connected) return finish()
      rest = setTimeout(finish, LAST_MESSAGES_MS)
      child.once('disconnect', finish)
    })
    invokeCallback(() => options.onStart?.(child, this.#instance))
  }

  #received(message: SupervisedMessage): void {
    const now = performance.now()
    this.#plan.keys?.touch()
    switch (message.call) {
      case 'hello': {
        const { intervalMs, graceMs } = this.#plan.rules
        const terms = {
          instance: this.#instance,
          data: this.#data,
          intervalMs,
          graceMs,
          warnSignal: this.#warnSignal,
        }
        this.#answer({ id: message.id, terms })
        break
      }
      case 'watch':
        this.#asking.push(message.id)
        this.#perform(this.#recovery.register(now))
        break
      case 'alive':
        this.#recovery.alive(now)
        this.#perform([])
        break
      case 'release':
        this.#perform(this.#recovery.release())
        this.#answerAsking()
        this.#answer({ id: message.id })
        break
      case 'store':
        this.#data = message.data
        this.#answer({ id: message.id })
        break
      case 'warn':
        this.#warnSignal = message.signal
        this.#answer({ id: message.id })
        break
      case 'failed':
        this.#perform(this.#recovery.fail())
    }
  }

  /** Responds to the pending `watch` requests, once the process is watched or has released the watch. */
  #answerAsking(): void {
    for (const id of this.#asking.splice(0)) this.#answer({ id })
  }

  #answer(answer: Parameters<typeof markedMessage>[0]): void {
    // Ignore send errors: if the child has exited, the exit event handles that.
    if (this.#child?.connected) this.#child.send(markedMessage(answer), () => {})
  }

  #exited(exit: ProcessExit): void {
    this.#child = undefined
    this.#exit = exit
    this.#perform(this.#recovery.exited(performance.now()))
  }

  async #end(reason: SupervisionEndReason): Promise<void> {
    const error = this.#error
    await this.#quorum?.stop().catch(() => {})
    const hasFailed = reason !== 'finished' && reason !== 'stopped'
    await this.#plan.keys?.end(hasFailed)
    this.#ignore()
    this.#resolve({ ...this.#exit, reason, instance: this.#instance, ...(error === undefined ? {} : { error }) })
    if (this.#plan.options.endWithChild) endAs(this.#exit, hasFailed)
  }

  readonly #stopBy = (signal: NodeJS.Signals): void => {
    // If no child is running, exit as if one had been killed by this signal.
    if (this.#child === undefined) this.#exit = { code: null, signal }
    this.stop(signal)
  }

  readonly #pass = (signal: NodeJS.Signals): void => {
    this.#child?.kill(signal)
  }

  #listen(): void {
    for (const signal of ENDING) process.on(signal, this.#stopBy)
    for (const signal of PASSED) process.on(signal, this.#pass)
  }

  #ignore(): void {
    for (const signal of ENDING) process.off(signal, this.#stopBy)
    for (const signal of PASSED) process.off(signal, this.#pass)
  }
}

/** Exits with the child's status. A failure always gives a non-zero code, so that it does not look intentional. */
function endAs({ code, signal }: ProcessExit, hasFailed: boolean): void {
  if (!hasFailed && signal !== null && (ENDING as readonly string[]).includes(signal)) exitBySignal(signal)
  else if (signal !== null) process.exit(SIGNAL_EXIT + constants.signals[signal])
  else process.exit(code || (hasFailed ? 1 : 0))
}
