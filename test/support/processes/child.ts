// A program under test as a child process, with its collected output and bounded waits for output and exit.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { removeSocketAtExit } from './daemon-socket.js'
import { WAIT_MS } from './eventually.js'

export interface Ended {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

export class Child {
  readonly process: ChildProcess
  readonly ended: Promise<Ended>
  stdout = ''
  stderr = ''
  #waiting: (() => void)[] = []

  /** `input` is what its standard input holds; nothing by default. */
  constructor(
    command: string,
    args: readonly string[],
    options: Pick<SpawnOptions, 'env' | 'cwd' | 'uid' | 'gid'> & { readonly input?: string } = {},
  ) {
    const { input, ...others } = options
    removeSocketAtExit(options.env?.COROSYNC_IPC_PREFIX, options.uid)
    this.process = spawn(command, args, { ...others, stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'] })
    this.process.stdin?.end(input)
    this.process.stdout?.on('data', data => {
      this.stdout += data
      this.#look()
    })
    this.process.stderr?.on('data', data => {
      this.stderr += data
      this.#look()
    })
    this.ended = new Promise((resolve, reject) => {
      this.process.on('error', reject)
      this.process.on('close', (code, signal) => {
        resolve({ code, signal })
        this.#look()
      })
    })
  }

  /** Waits until stdout or stderr matches the pattern. */
  async until(pattern: RegExp, timeoutMs = WAIT_MS): Promise<void> {
    const deadline = performance.now() + timeoutMs
    while (!pattern.test(this.stdout) && !pattern.test(this.stderr)) {
      const left = deadline - performance.now()
      if (left <= 0 || this.process.exitCode !== null) {
        throw new Error(`no ${pattern} within ${timeoutMs} ms; so far:\n${this.stdout}${this.stderr}`)
      }
      await this.#change(left)
    }
  }

  kill(signal: NodeJS.Signals): void {
    this.process.kill(signal)
  }

  /** Kills the process if it is still running. Use it for cleanup. */
  async stop(): Promise<void> {
    if (this.process.exitCode === null && this.process.signalCode === null) this.process.kill('SIGKILL')
    await this.ended
  }

  #change(timeoutMs: number): Promise<void> {
    return new Promise(resolve => {
      const timer = setTimeout(resolve, timeoutMs)
      this.#waiting.push(() => {
        clearTimeout(timer)
        resolve()
      })
    })
  }

  #look(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const wake of waiting) wake()
  }
}
