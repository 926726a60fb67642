// Keeps the guard's watchdog in line with the model. In: this node's setting. Out: the timeout of the armed device,
// which is the only value that other nodes may rely on.

import { isDeepStrictEqual } from 'node:util'
import type { WatchdogSetting } from '../guard/guard-messages.js'
import { guardOf } from '../guard/process-guard.js'
import type { Host } from '../host/host.js'

export class NodeWatchdog {
  readonly #host: Host
  readonly #log: (level: 'notice' | 'error', words: string) => void
  #armed: { readonly setting: WatchdogSetting; readonly timeoutMs: number } | undefined
  #changing: Promise<boolean> | undefined
  #failure: string | undefined

  constructor(host: Host, log: (level: 'notice' | 'error', words: string) => void) {
    this.#host = host
    this.#log = log
  }

  /** The watchdog's timeout, or undefined if no device is armed. */
  get timeoutMs(): number | undefined {
    return this.#armed?.timeoutMs
  }

  /** Resolves with false if the device could not be armed or disarmed. */
  async use(setting: WatchdogSetting | undefined): Promise<boolean> {
    // After a failure, the guard may still hold a device.
    if (this.#failure === undefined && isDeepStrictEqual(setting, this.#armed?.setting)) return true
    this.#changing ??= this.#change(setting).finally(() => {
      this.#changing = undefined
    })
    return this.#changing
  }

  async #change(setting: WatchdogSetting | undefined): Promise<boolean> {
    const result = await guardOf(this.#host).useWatchdog(setting)
    const failure = typeof result === 'string' ? result : undefined
    if (setting !== undefined && failure !== undefined && failure !== this.#failure) {
      this.#log('error', `cannot use the watchdog, and will not join without it: ${failure}`)
    }
    this.#failure = failure
    this.#armed = setting !== undefined && typeof result === 'number' ? { setting, timeoutMs: result } : undefined
    if (this.#armed) this.#log('notice', `the watchdog ${setting!.device} is armed, with a timeout of ${result} ms`)
    return failure === undefined
  }
}
