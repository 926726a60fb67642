// Reports the state of corosync-node to systemd. In: a started node's health, and the variables that systemd sets.
// Out: READY once, STATUS when the readiness changes, and WATCHDOG while the node passes its liveness check.

import { execFile } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { escapeControls } from '../../base/printable.js'
import { openUnixDatagrams } from '../../base/sys/unix-datagram.js'
import { aliveIntervalMs } from '../../daemon/service-manager.js'
import type { Health } from '../../node/health/api.js'

const STATUS_MS = 2000
const PROGRAM_TIMEOUT_MS = 10_000

/** Node.js has no Unix datagrams. Without the native binding, systemd's program sends them (NotifyAccess=all). */
function senderTo(path: string): (message: string) => Promise<unknown> {
  const socket = openUnixDatagrams(path)
  if (socket === undefined)
    return message => promisify(execFile)('systemd-notify', [message], { timeout: PROGRAM_TIMEOUT_MS })
  return async message => {
    if (socket.send(message) !== 'sent') throw new Error(`${path} does not accept messages`)
  }
}

/** Reports until `signal` aborts. */
export async function reportToSystemd(
  health: Health,
  signal: AbortSignal,
  warn: (message: string) => void,
): Promise<void> {
  const { env, pid } = process
  if (!env.NOTIFY_SOCKET) return
  const send = senderTo(env.NOTIFY_SOCKET)
  let hasFailed = false
  const notify = async (message: string): Promise<boolean> => {
    try {
      await send(message)
      hasFailed = false
    } catch (error) {
      if (!hasFailed && !signal.aborted) warn(`Cannot notify systemd: ${(error as Error).message.trim()}`)
      hasFailed = true
    }
    return !hasFailed
  }
  const later = (): Promise<void> => pause(STATUS_MS, undefined, { ref: false })
  const aliveMs = aliveIntervalMs(env, pid)
  // Twice as often as necessary, so that one lost message does not kill the node.
  if (aliveMs !== undefined) setInterval(() => health.liveness().isOk && notify('WATCHDOG=1'), aliveMs / 2).unref()
  // This does not wait for a majority, because the other nodes may be started after this one.
  while (!signal.aborted && !(await notify('READY=1'))) await later()
  for (let reported = ''; !signal.aborted; await later()) {
    const { isOk, reasons } = await health.readiness()
    const status = isOk ? 'Ready' : `Not ready: ${escapeControls(reasons.join('; '))}`
    if (status !== reported && (await notify(`STATUS=${status}`))) reported = status
  }
}
