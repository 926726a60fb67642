// One supervision: carries out what recovery.ts decides. In: messages and exits of the process, quorum, time, calls
// of the program. Out: processes, signals, keys, callbacks. Must not know: why a decision is as it is.

import { type ChildProcess, fork } from 'node:child_process'
import { constants } from 'node:os'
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

/** Longest time for a timer of Node.js. */
const MAX_TIMER_MS = 2 ** 31 - 1
/** How long messages of a process are waited for after its end. */
const LAST_MESSAGES_MS = 1000
/** Signals that ask a program to end: the process gets them, and no other one follows. */
const ENDING = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const
/** Signals that a program gives a meaning to. SIGUSR1 belongs to the debugger of Node.js. */
const PASSED = ['SIGHUP', 'SIGUSR2'] as const
/** Shells add this to the number of the signal that has ended a program. */
const SIGNAL_EXIT = 128

export class Supervision {
  /** Resolves when there is no process any more, and none will follow. Never rejects. */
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
  /** Requests of the process to be watched, which wait for quorum. */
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

  /** Of the present process; undefined while there is none. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** From 1; each restart adds one. 0 before the first start. */
  get instance(): number {
    return this.#instance
  }

  /** What the process has stored last. */
  get data(): Uint8Array {
    return this.#data.slice()
  }

  /** Ends the process: by the warning signal or the given one, and by SIGKILL if it takes too long. */
  async stop(signal?: NodeJS.Signals): Promise<SupervisionEnd> {
    const warnSignal = signal ?? this.#warnSignal
    checkSignal('signal', warnSignal)
    this.#warnSignal = warnSignal
    this.#perform(this.#recovery.stop(performance.now()))
    return this.ended
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  /**
   * Starts the first instance.
   * @internal
   * @deprecated `supervise` has already started it.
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
    // What this program was too busy to read is read before the process is taken for silent.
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
      // Also for messages that did not reach it any more.
      if (child.pid !== undefined || this.#child !== child) return
      this.#error = error
      this.#exited({ code: null, signal: null })
    })
    child.on('exit', (code, signal) => {
      // Its last messages may still be in the channel.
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

  /** The process is watched, or no longer wants to be. */
  #answerAsking(): void {
    for (const id of this.#asking.splice(0)) this.#answer({ id })
  }

  #answer(answer: Parameters<typeof markedMessage>[0]): void {
    // It may have ended meanwhile, which shows by itself.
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
    // Without a process, this program ends as if there had been one.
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

/** Ends this program as another one has ended. A failure must not look like an end on purpose to what started it. */
function endAs({ code, signal }: ProcessExit, hasFailed: boolean): void {
  if (!hasFailed && signal !== null && (ENDING as readonly string[]).includes(signal)) process.kill(process.pid, signal)
  else if (signal !== null) process.exit(SIGNAL_EXIT + constants.signals[signal])
  else process.exit(code || (hasFailed ? 1 : 0))
}
