// A Linux watchdog device. From the moment it is opened, it resets the host unless it is fed within its timeout.
// With `nowayout` it can never be stopped again (the kernel's Documentation/watchdog/watchdog-api.rst).

import { closeSync, constants, openSync, statSync, writeSync } from 'node:fs'
import { constants as system } from 'node:os'
import { bindFunctions, errno } from './native.js'

const WDIOC_GETSUPPORT = 0x8028_5700
const WDIOC_SETOPTIONS = 0x8004_5704
const WDIOC_SETTIMEOUT = 0xc004_5706
const WDIOC_GETTIMEOUT = 0x8004_5707
const WDIOS_DISABLECARD = 1
const WDIOF_MAGICCLOSE = 0x100
/** The size of struct watchdog_info, in 32-bit words. Its first word holds the option flags. */
const INFO_LENGTH = 10
const MAGIC_CLOSE = 'V'
/** Timeouts for a device that cannot be stopped, so that a shutdown can finish. The first that it accepts is used. */
const IDLE_SECONDS = [600, 255, 120, 60]

interface IoctlFunctions {
  ioctl(fd: number, request: number, argument: Int32Array): number
}

export interface WatchdogDevice {
  /** The watchdog's actual timeout, which differs from the requested one if the device does not support that. */
  readonly timeoutMs: number
  feed(): void
  /** Stops the countdown or hands the device over, and closes it. If this throws, the device is still open. */
  disarm(): void
}

export interface WatchdogFile {
  readonly fd: number
  /** Returns 0, or the error number. */
  control(request: number, argument: Int32Array): number
}

export function openWatchdogFile(path: string): WatchdogFile {
  if (!statSync(path).isCharacterDevice()) throw new Error(`${path} is not a device`)
  const { ioctl } = bindFunctions<IoctlFunctions>(null, { ioctl: ['int', ['int', 'ulong', 'void *']] })
  const fd = openSync(path, constants.O_WRONLY | constants.O_NOCTTY | constants.O_NONBLOCK)
  return { fd, control: (request, argument) => (ioctl(fd, request, argument) < 0 ? errno() : 0) }
}

/**
 * Sets up an open watchdog. Throws if it is not a watchdog, or is one that stops when this process is killed.
 * `handOver` is called before a device that cannot be stopped is closed, and must have another process feed it.
 */
export function armWatchdog(
  path: string,
  { fd, control }: WatchdogFile,
  timeoutMs: number,
  handOver: (fd: number) => void,
): WatchdogDevice {
  // A close reports no error, so only this request shows whether the device has stopped.
  const refusesToStop = (): boolean =>
    control(WDIOC_SETOPTIONS, Int32Array.of(WDIOS_DISABLECARD)) === system.errno.EBUSY
  const disarm = (): void => {
    // rule: nowayout-stays-fed
    if (refusesToStop()) {
      handOver(fd)
      IDLE_SECONDS.some(idle => idle * 1000 <= timeoutMs || control(WDIOC_SETTIMEOUT, Int32Array.of(idle)) === 0)
    } else writeSync(fd, MAGIC_CLOSE)
    closeSync(fd)
  }
  const info = new Int32Array(INFO_LENGTH)
  if (control(WDIOC_GETSUPPORT, info) !== 0) {
    closeSync(fd)
    throw new Error(`${path} is not a watchdog`)
  }
  const seconds = Int32Array.of(Math.ceil(timeoutMs / 1000))
  control(WDIOC_SETTIMEOUT, seconds)
  const hasTimeout = control(WDIOC_GETTIMEOUT, seconds) === 0 && seconds[0]! > 0
  if (!hasTimeout || ((info[0]! & WDIOF_MAGICCLOSE) === 0 && !refusesToStop())) {
    disarm()
    throw new Error(`${path} ${hasTimeout ? 'stops when its process is killed' : 'does not report its timeout'}`)
  }
  return { timeoutMs: seconds[0]! * 1000, feed: () => void writeSync(fd, '\0'), disarm }
}
