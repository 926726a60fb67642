// The outside client of the failover benchmark. It opens a new connection to Redis every 10 ms, without waiting for the
// previous one, so that TCP retransmissions do not add to the measured time.
// In: the address and the password. Out: one line of JSON for each server process that replies.

import { connect } from 'node:net'

/** A Redis process that has replied. Times come from `Date.now()`. */
export interface ServerSeen {
  /** The pid within the PID namespace of its host. */
  readonly pid: number
  readonly firstReplyMs: number
  /** The last reply of the previous server process. */
  readonly previousReplyMs: number
}

const REDIS_PORT = 6379
const PROBE_MS = 10
const PROBE_TIMEOUT_MS = 500

const [address = '', password = ''] = process.argv.slice(2)
const runIds = new Set<string>()
let previousReplyMs = 0

function probe(): void {
  const socket = connect(REDIS_PORT, address, () => socket.write(`AUTH ${password}\r\nINFO server\r\n`))
  let reply = ''
  socket.setTimeout(PROBE_TIMEOUT_MS, () => socket.destroy())
  // Refused and unreachable connections are the outage that is measured.
  socket.on('error', () => {})
  socket.setEncoding('latin1').on('data', text => {
    reply += text
    const [, pid, runId] = /process_id:(\d+).*run_id:(\w+)\r/s.exec(reply) ?? []
    if (runId === undefined) return
    socket.destroy()
    const seen: ServerSeen = { pid: Number(pid), firstReplyMs: Date.now(), previousReplyMs }
    if (!runIds.has(runId)) console.log(JSON.stringify(seen))
    runIds.add(runId)
    previousReplyMs = seen.firstReplyMs
  })
}

setInterval(probe, PROBE_MS)
