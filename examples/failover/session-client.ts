// A client of the session server (docs/how-to/stateful-failover.md). It sends one step after another, and repeats a
// step on a new connection until it is acknowledged. After Ctrl-C, it prints a summary, and exits with 1 if a step was
// lost or counted twice. Arguments: the server's address, and its port (7000).

import { randomBytes, randomInt } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { createInterface, type Interface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'

/** A dead host closes no connection, so only a timeout reveals its failure. These two suit a local network. */
const CONNECT_MS = 50
const REPLY_MS = 200
const PAUSE_MS = 10
/** The reply timeout grows while the server is slow, because each retry adds to its load. */
const BACKOFF_MAX = 5

const [host = '127.0.0.1', port = '7000'] = process.argv.slice(2)
const name = randomBytes(8).toString('hex')
const counts = { acknowledged: 0, lost: 0, wrong: 0, longestGapMs: 0 }
let connection: { socket: Socket; lines: Interface } | undefined
let backoff = 1
let repliedAt: number | undefined

/** Resolves with undefined if the connection fails or the reply is late. */
async function request(line: string): Promise<string | undefined> {
  if (connection === undefined || connection.socket.destroyed) {
    const socket = connect(Number(port), host)
    setTimeout(() => socket.connecting && socket.destroy(), CONNECT_MS)
    connection = { socket, lines: createInterface(socket).on('error', () => socket.destroy()) }
  }
  const { socket, lines } = connection
  socket.write(`${line}\n`)
  const reply = await new Promise<string | undefined>(resolve => {
    const settle = (text?: string): void => {
      clearTimeout(timer)
      socket.off('close', fail)
      lines.off('line', settle)
      resolve(text)
    }
    const fail = (): void => settle()
    const timer = setTimeout(() => {
      backoff = Math.min(2 * backoff, BACKOFF_MAX)
      fail()
    }, backoff * REPLY_MS)
    socket.on('close', fail)
    lines.on('line', settle)
  })
  if (reply === undefined) socket.destroy()
  else backoff = Math.max(1, 0.9 * backoff)
  return reply
}

function measureGap(): number {
  const gapMs = Math.round(performance.now() - (repliedAt ?? performance.now()))
  counts.longestGapMs = Math.max(counts.longestGapMs, gapMs)
  return gapMs
}

function finish(): never {
  measureGap()
  const { acknowledged, lost, wrong, longestGapMs } = counts
  console.log(`${acknowledged} steps acknowledged, ${lost} lost, ${wrong} wrong totals; longest gap ${longestGapMs} ms`)
  process.exit(acknowledged > 0 && lost + wrong === 0 ? 0 : 1)
}
process.on('SIGINT', finish).on('SIGTERM', finish)

for (let [step, total] = [0, 0]; ; await pause(PAUSE_MS)) {
  const amount = randomInt(1, 1000)
  const line = `${name} ${step + 1} ${amount}`
  const before = connection
  let reply = await request(line)
  // A retry has the same step number, by which the server recognises it.
  while (reply === undefined) reply = await pause(PAUSE_MS).then(() => request(line))
  const [storedStep = 0, storedTotal = 0] = reply.split(' ').map(Number)
  const gapMs = measureGap()
  if (repliedAt === undefined) console.log(`session ${name} has begun`)
  else if (connection !== before) console.log(`step ${step + 1}: reconnected after a gap of ${gapMs} ms`)
  repliedAt = performance.now()
  if (storedStep < step) {
    counts.lost += step - storedStep
    console.log(`LOST: step ${step} was acknowledged, but the server is at step ${storedStep}`)
  } else if (storedStep !== step + 1 || storedTotal !== total + amount) {
    counts.wrong++
    console.log(`WRONG: expected '${step + 1} ${total + amount}', but got '${reply}'`)
  } else counts.acknowledged++
  step = storedStep
  total = storedTotal
}
