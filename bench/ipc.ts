// Compares our IPC server with a libqb server: round trips, events and one-way messages from a stock libqb client to an
// echo service, over both transports, alternating within one run. Needs libqb's headers, but not root.
// --write records the table in docs/reference/measurements.md.

import { spawnSync } from 'node:child_process'
import { Child } from '../test/support/processes/child.js'
import { EchoProcess } from '../test/support/runtime/ipc-echo-process.js'
import { compileClient } from '../test/support/testbed/clients.js'
import { besideGoal, ROUND_TRIP_GOAL } from './goals.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const options = readOptions({ rounds: { type: 'string', default: '7' }, write: { type: 'boolean', default: false } })
const rounds = Number(options.rounds)

interface Load {
  readonly what: string
  readonly args: readonly string[]
  /** Parses the client's output into microseconds per message. */
  read(text: string): number
}

const LOADS: readonly Load[] = [
  ...[64, 1024, 8192, 65536, 524288].map(bytes => ({
    what: `round trip, ${bytes} B`,
    args: ['bench', String(bytes > 100_000 ? 1000 : 10_000), String(bytes)],
    read: Number,
  })),
  ...[64, 1024, 8192].map(bytes => ({
    what: `event, ${bytes} B`,
    args: ['bench-events', String(Math.min(50_000, Math.floor(40_000_000 / bytes))), String(bytes)],
    read: Number,
  })),
  { what: 'one way, 4 B', args: ['bench-flood', '50000'], read: Number },
]

const qb = compileClient('qb')
const qbServer = compileClient('qb-server', ['qb'])

function run(name: string, load: Load): number {
  const done = spawnSync(qb, [name, ...load.args], { encoding: 'utf8', timeout: 60_000 })
  if (done.status !== 0) throw new Error(`${load.what}: ${done.stdout}${done.stderr}`)
  return load.read(done.stdout)
}

const rows: string[][] = []
for (const transport of ['shm', 'socket'] as const) {
  const ours = `bench-ours-${process.pid}`
  const theirs = `bench-libqb-${process.pid}`
  const server = await EchoProcess.start({ service: ours, transport, quiet: true })
  const c = new Child(qbServer, [theirs, transport])
  await c.until(/listening/)
  try {
    for (const load of LOADS) {
      // A datagram cannot exceed the client's socket buffer.
      if (transport === 'socket' && load.what.includes('524288')) continue
      const own: number[] = []
      const other: number[] = []
      run(ours, load)
      for (let i = 0; i < rounds; i++) {
        own.push(run(ours, load))
        other.push(run(theirs, load))
      }
      const [a, b] = [median(own), median(other)]
      const ratio = besideGoal(a / b, load.what.startsWith('round trip') ? ROUND_TRIP_GOAL : {})
      const row = [`${transport}, ${load.what}`, a.toFixed(2), b.toFixed(2), ratio]
      console.log(row.join(' | '))
      rows.push(row)
    }
  } finally {
    c.kill('SIGTERM')
    await c.ended
    await server.stop()
  }
}

if (options.write) {
  const table = markdownTable(['what', 'ours, us', 'libqb, us', 'ours/libqb'], rows)
  recordTable('ipc', `medians of ${rounds} rounds in turns`, table)
}
