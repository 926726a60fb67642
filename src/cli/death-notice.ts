// Sends a node's death notice, but only after the kernel has reported the exit of the node's process. In: the prepared
// notice, from the companion's environment or from the file that systemd's ExecStopPost names. Out: UDP datagrams.

import { readFileSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { PreparedNotice } from '../runtime/executive/death-notice.js'
import { sendNotice } from '../runtime/executive/notice-sender.js'

/**
 * How long to wait for the kernel to report the node's exit, which follows shortly after it closes the process's files.
 * After this time, no notice is sent.
 */
const EXIT_WAIT_MS = 5000
const EXIT_POLL_MS = 5

export async function main([file]: readonly string[]): Promise<void> {
  try {
    const notice = file === undefined ? await afterParentExit() : takeFile(file)
    if (notice !== undefined) await sendNotice(Buffer.from(notice.datagram, 'hex'), notice.routes)
  } catch (error) {
    console.error(`Cannot send the death notice: ${(error as Error).message}`)
    process.exitCode = 1
  }
}

/**
 * Returns the notice once the parent has exited, or undefined on timeout. The kernel changes this process's parent id
 * when the old parent's last thread exits, even before it is reaped.
 */
async function afterParentExit(): Promise<PreparedNotice | undefined> {
  if (process.env.NOTICE === undefined) throw new Error('usage: death-notice.cjs FILE')
  const notice: PreparedNotice = JSON.parse(process.env.NOTICE)
  for (let waitedMs = 0; process.ppid === notice.pid; waitedMs += EXIT_POLL_MS) {
    if (waitedMs >= EXIT_WAIT_MS) return undefined
    await sleep(EXIT_POLL_MS)
  }
  return notice
}

/**
 * Reads and deletes the notice file. Returns undefined if there is none, as after a clean stop, or if its process still
 * exists.
 */
function takeFile(file: string): PreparedNotice | undefined {
  let text: string
  try {
    text = readFileSync(file, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  const notice: PreparedNotice = JSON.parse(text)
  if (!isGone(notice.pid)) return undefined
  rmSync(file, { force: true })
  return notice
}

function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH'
  }
}
