// A Linux watchdog device. From the moment it is opened, it resets the host unless it is fed within its timeout.

import { closeSync, constants, openSync, statSync, writeSync } from 'node:fs'
import { bindFunctions } from './native.js'

const WDIOC_GETSUPPORT = 0x8028_5700
const WDIOC_SETTIMEOUT = 0xc004_5706
const WDIOC_GETTIMEOUT = 0x8004_5707
const WDIOF_MAGICCLOSE = 0x100
/** The size of struct watchdog_info, in 32-bit words. Its first word holds the option flags. */
const INFO_LENGTH = 10
const MAGIC_CLOSE = 'V'

interface IoctlFunctions {
  ioctl(fd: number, request: number, argument: Int32Array): number
}

export interface WatchdogDevice {
  /** The watchdog's actual timeout, which differs from the requested one if the device does not support that. */
  readonly timeoutMs: number
  feed(): void
  /** Stops the countdown, and closes the device. */
  disarm(): void
}

/**
 * Opens and arms the watchdog. Throws if the path is not a watchdog, or is one that stops when this process is killed.
 */
export function openWatchdogDevice(path: string, timeoutMs: number): WatchdogDevice {
  if (!statSync(path).isCharacterDevice()) throw new Error(`${path} is not a device`)
  const { ioctl } = bindFunctions<IoctlFunctions>(null, { ioctl: ['int', ['int', 'ulong', 'void *']] })
  const fd = openSync(path, constants.O_WRONLY | constants.O_NOCTTY | constants.O_NONBLOCK)
  const disarm = (): void => {
    writeSync(fd, MAGIC_CLOSE)
    closeSync(fd)
  }
  const info = new Int32Array(INFO_LENGTH)
  if (ioctl(fd, WDIOC_GETSUPPORT, info) < 0) {
    closeSync(fd)
    throw new Error(`${path} is not a watchdog`)
  }
  const seconds = Int32Array.of(Math.ceil(timeoutMs / 1000))
  ioctl(fd, WDIOC_SETTIMEOUT, seconds)
  const hasTimeout = ioctl(fd, WDIOC_GETTIMEOUT, seconds) === 0 && seconds[0]! > 0
  if (!hasTimeout || (info[0]! & WDIOF_MAGICCLOSE) === 0) {
    disarm()
    throw new Error(`${path} ${hasTimeout ? 'stops when its process is killed' : 'does not report its timeout'}`)
  }
  return { timeoutMs: seconds[0]! * 1000, feed: () => void writeSync(fd, '\0'), disarm }
}
