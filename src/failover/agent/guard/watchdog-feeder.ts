// Keeps a `nowayout` watchdog from resetting a host that has stopped cleanly. A shell process, the feeder, inherits
// the open device, and feeds it until the next guard kills that process. A device has only one opener, so a feeder
// can never feed one that a guard has armed. In: a device's path. Out: the armed device; a record of the feeder.

import { basename, join } from 'node:path'
import type { WatchdogDevice } from '../../../base/sys/watchdog-device.js'
import type { Host } from '../host/host.js'
import { readProcess } from '../processes/process-table.js'
import { openRunFolder } from './run-records.js'

/** packaging/kill-leftovers spares the process with this name. */
const FEEDER_NAME = 'corosync-amf-watchdog'
const FEED = 'while printf .; do sleep 0.5 >/dev/null; done'
/** The guard blocks while a killed feeder exits, for at most 50 ms. After that, the agent tries again. */
const EXIT_CHECKS = 25
const EXIT_CHECK_MS = 2

/** Opens and arms the watchdog; see `armWatchdog`. */
export function openWatchdog(
  host: Host,
  path: string,
  timeoutMs: number,
  log: (line: string) => void,
  open = host.native.openWatchdogFile,
): WatchdogDevice {
  const handOver = (fd: number): void =>
    log(`${path} cannot be stopped (nowayout), so process ${startFeeder(host, path, fd)} keeps feeding it`)
  for (let checks = 0; ; checks++) {
    try {
      return host.native.armWatchdog(path, open(path), timeoutMs, handOver)
    } catch (error) {
      const isBusy = (error as NodeJS.ErrnoException).code === 'EBUSY'
      if (!isBusy || checks === EXIT_CHECKS || (checks === 0 && !killFeeder(host, path))) throw error
      host.block(EXIT_CHECK_MS)
    }
  }
}

/** /dev/watchdog and /dev/watchdog0 are the same device. */
function recordOf(host: Host, path: string): string {
  return join(
    openRunFolder(host),
    `${basename(host.files.realpathSync(path)).replace(/^watchdog$/, 'watchdog0')}.feeder`,
  )
}

/** Distinguishes a process from later ones with the same id. */
function identityOf(host: Host, pid: number): string {
  return `${pid} ${readProcess(host, pid)?.startTime} ${host.bootId}`
}

function startFeeder(host: Host, path: string, fd: number): number {
  // It stays in the guard's session, so that it is not mistaken for the orphan of a component.
  const feeder = host.spawn('/bin/sh', ['-c', FEED, FEEDER_NAME], {
    cwd: '/',
    env: {},
    stdio: ['ignore', fd, 'ignore'],
  })
  feeder.on('error', () => {}).unref()
  if (feeder.pid === undefined) throw new Error(`${path} cannot be stopped (nowayout), and /bin/sh does not start`)
  try {
    host.files.writeFileSync(recordOf(host, path), identityOf(host, feeder.pid))
  } catch (error) {
    // The guard keeps the device, and must be the only one to feed it.
    feeder.kill('SIGKILL')
    throw error
  }
  return feeder.pid
}

/** Returns false if the device has no feeder, so another program is using it. */
function killFeeder(host: Host, path: string): boolean {
  try {
    const identity = host.files.readFileSync(recordOf(host, path), 'latin1')
    const pid = Number.parseInt(identity, 10)
    return identity === identityOf(host, pid) && host.kill(pid, 'SIGKILL')
  } catch {
    return false
  }
}
