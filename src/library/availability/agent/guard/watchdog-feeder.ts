// Keeps a `nowayout` watchdog from resetting a host that has stopped cleanly. A shell process, the feeder, inherits
// the open device, and feeds it until the next guard kills that process. A device has only one opener, so a feeder
// can never feed one that a guard has armed. In: a device's path. Out: the armed device; a record of the feeder.

import { spawn } from 'node:child_process'
import { readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { armWatchdog, openWatchdogFile, type WatchdogDevice } from '../../../../base/sys/watchdog-device.js'
import { readProcess } from '../processes/process-table.js'
import { BOOT_ID, openRunFolder } from './run-records.js'

/** packaging/kill-leftovers spares the process with this name. */
const FEEDER_NAME = 'corosync-amf-watchdog'
const FEED = 'while printf .; do sleep 0.5 >/dev/null; done'
/** The guard blocks while a killed feeder exits, for at most 50 ms. After that, the agent tries again. */
const EXIT_CHECKS = 25
const EXIT_CHECK_MS = 2

/** Opens and arms the watchdog; see `armWatchdog`. */
export function openWatchdog(
  path: string,
  timeoutMs: number,
  log: (line: string) => void,
  open = openWatchdogFile,
): WatchdogDevice {
  const handOver = (fd: number): void =>
    log(`${path} cannot be stopped (nowayout), so process ${startFeeder(path, fd)} keeps feeding it`)
  for (let checks = 0; ; checks++) {
    try {
      return armWatchdog(path, open(path), timeoutMs, handOver)
    } catch (error) {
      const isBusy = (error as NodeJS.ErrnoException).code === 'EBUSY'
      if (!isBusy || checks === EXIT_CHECKS || (checks === 0 && !killFeeder(path))) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, EXIT_CHECK_MS)
    }
  }
}

/** /dev/watchdog and /dev/watchdog0 are the same device. */
function recordOf(path: string): string {
  return join(openRunFolder(), `${basename(realpathSync(path)).replace(/^watchdog$/, 'watchdog0')}.feeder`)
}

/** Distinguishes a process from later ones with the same id. */
function identityOf(pid: number): string {
  return `${pid} ${readProcess(pid)?.startTime} ${BOOT_ID}`
}

function startFeeder(path: string, fd: number): number {
  // It stays in the guard's session, so that it is not mistaken for the orphan of a component.
  const feeder = spawn('/bin/sh', ['-c', FEED, FEEDER_NAME], { cwd: '/', env: {}, stdio: ['ignore', fd, 'ignore'] })
  feeder.on('error', () => {}).unref()
  if (feeder.pid === undefined) throw new Error(`${path} cannot be stopped (nowayout), and /bin/sh does not start`)
  try {
    writeFileSync(recordOf(path), identityOf(feeder.pid))
  } catch (error) {
    // The guard keeps the device, and must be the only one to feed it.
    feeder.kill('SIGKILL')
    throw error
  }
  return feeder.pid
}

/** Returns false if the device has no feeder, so another program is using it. */
function killFeeder(path: string): boolean {
  try {
    const identity = readFileSync(recordOf(path), 'latin1')
    const pid = Number.parseInt(identity, 10)
    return identity === identityOf(pid) && process.kill(pid, 'SIGKILL')
  } catch {
    return false
  }
}
