// Operates the watchdog device in the guard process. Feeding stops when other nodes may be relying on a reset of this
// host to take over. In: the device to use, and whether the host is safe. Out: the device is fed or left to expire.

import type { WatchdogDevice } from '../../../base/sys/watchdog-device.js'
import type { WatchdogSetting } from './guard-messages.js'

type OpenWatchdog = (path: string, timeoutMs: number, log: (line: string) => void) => WatchdogDevice

export class GuardWatchdog {
  readonly #open: OpenWatchdog
  readonly #log: (line: string) => void
  #wanted: WatchdogSetting | undefined
  #device: WatchdogDevice | undefined
  /** A setting that was refused while the host was unsafe. An earlier guard may have left that device counting down. */
  #refused: WatchdogSetting | undefined
  #isFed = true

  constructor(log: (line: string) => void, open: OpenWatchdog) {
    this.#log = log
    this.#open = open
  }

  /** True if a device is open, or will be opened once the host is safe. */
  get isArmed(): boolean {
    return this.#device !== undefined || this.#refused !== undefined
  }

  /**
   * Arms the device and returns its timeout in ms, or an error text. An undefined setting disarms it, and returns 0.
   */
  use(setting: WatchdogSetting | undefined, isSafe: boolean): number | string {
    if (isSafe) this.#openRefused()
    else if (this.#device === undefined) this.#refused ??= setting
    // Closing the device would stop the countdown, and opening it would restart it.
    // rule: unsafe-host-keeps-countdown
    if (!isSafe) return 'a component may still be running'
    try {
      this.#device?.disarm()
      this.#device = undefined
      this.#wanted = setting
      this.#device = setting && this.#open(setting.device, setting.timeoutMs, this.#log)
      return this.#device?.timeoutMs ?? 0
    } catch (error) {
      return (error as Error).message
    }
  }

  /** Feeds the device if `isSafe`: no component may be running, or the lease is valid and no cleanup has failed. */
  review(isSafe: boolean): void {
    if (isSafe) this.#openRefused()
    if (this.#device === undefined) return
    const { device } = this.#wanted!
    if (isSafe !== this.#isFed) {
      const countdown = `${device} resets this host in ${this.#device.timeoutMs} ms, unless its components stop`
      this.#log(isSafe ? `the components have stopped, and ${device} is fed again` : countdown)
    }
    this.#isFed = isSafe
    try {
      // rule: unsafe-host-is-not-fed
      if (isSafe) this.#device.feed()
    } catch (error) {
      this.#log(`cannot feed ${device}: ${(error as Error).message}`)
    }
  }

  #openRefused(): void {
    const setting = this.#refused
    this.#refused = undefined
    const result = setting && this.use(setting, true)
    if (typeof result === 'string') this.#log(`cannot use the watchdog: ${result}`)
  }
}
