// Sends a node's death notice, but only after the kernel has reported the exit of the node's process. In: the prepared
// notice, from the companion's environment or from the file that systemd's ExecStopPost names. Out: UDP datagrams.

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NoticeRoute, PreparedNotice } from '../runtime/executive/death-notice.js'

/** The delay before each transmission of the notice. It is sent three times to tolerate packet loss. */
const PAUSES_MS = [0, 20, 80]
/**
 * How long to wait for the kernel to report the node's exit, which follows shortly after it closes the process's files.
 * After this time, no notice is sent.
 */
const EXIT_WAIT_MS = 5000
const EXIT_POLL_MS = 5

export async function main([file]: readonly string[]): Promise<void> {
  try {
    const notice = file === undefined ? await afterParentExit() : takeFile(file)
    if (notice === undefined) return
    const datagram = Buffer.from(notice.datagram, 'hex')
    // A link that is down must not hold back the others.
    const results = await Promise.allSettled(notice.routes.map(route => send(datagram, route)))
    for (const result of results) if (result.status === 'rejected') throw result.reason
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

/** Sends from the ring's address but from an ephemeral port, because a restarting daemon needs the ring's port. */
async function send(datagram: Uint8Array, { from, port, to }: NoticeRoute): Promise<void> {
  const socket = createSocket(from.includes(':') ? 'udp6' : 'udp4')
  try {
    await once(socket.bind(0, from), 'listening')
    for (const pauseMs of PAUSES_MS) {
      await sleep(pauseMs)
      await Promise.all(to.map(address => new Promise(sent => socket.send(datagram, port, address, sent))))
    }
  } finally {
    socket.close()
  }
}
