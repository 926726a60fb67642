// Compares our IPC client with the stock libqb client: round trips, events and one-way messages against the same libqb
// echo server, alternating within one run. Needs libqb's headers, but not root.
// --write records the table in docs/reference/measurements.md.

import { spawnSync } from 'node:child_process'
import { IpcClient } from '../src/runtime/ipc/client.js'
import { Child } from '../test/support/processes/child.js'
import { compileClient } from '../test/support/testbed/clients.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const options = readOptions({ rounds: { type: 'string', default: '7' }, write: { type: 'boolean', default: false } })
const rounds = Number(options.rounds)

/** The request ids of the echo server. */
const Ask = { ECHO: 0, SILENT: 1, EVENTS: 2, COUNT: 3 } as const
const NOTHING = new Uint8Array(0)

/** Builds a request header followed by 32-bit words. `length` is the size of the body sent after them. */
function request(id: number, length: number, ...words: number[]): Uint8Array {
  const bytes = new Uint8Array(16 + 4 * words.length)
  const view = new DataView(bytes.buffer)
  view.setInt32(0, id, true)
  view.setInt32(8, bytes.length + length, true)
  for (const [i, word] of words.entries()) view.setUint32(16 + 4 * i, word, true)
  return bytes
}

interface Load {
  readonly what: string
  /** The number of messages per run. */
  readonly count: number
  /** The arguments of the libqb client, which prints microseconds per message. */
  readonly args: readonly string[]
  ours(client: IpcClient, count: number): Promise<void>
}

let events = 0
let wanted = 0
let allThere: () => void = () => {}

const LOADS: readonly Load[] = [
  ...[64, 1024, 8192, 65_536, 524_288].map(bytes => {
    const count = bytes > 100_000 ? 1000 : 10_000
    const head = request(Ask.ECHO, bytes)
    const body = new Uint8Array(bytes)
    return {
      what: `round trip, ${bytes} B`,
      count,
      args: ['bench', String(count), String(bytes)],
      async ours(client: IpcClient) {
        for (let n = 0; n < count; n++) await client.request(head, body)
      },
    }
  }),
  ...[64, 1024, 8192].map(bytes => {
    const count = Math.min(50_000, Math.floor(40_000_000 / bytes))
    return {
      what: `event, ${bytes} B`,
      count,
      args: ['bench-events', String(count), String(bytes)],
      async ours(client: IpcClient) {
        events = 0
        wanted = count
        const there = new Promise<void>(resolve => {
          allThere = resolve
        })
        await client.request(request(Ask.EVENTS, 0, count, bytes))
        await there
      },
    }
  }),
  {
    what: 'one way, 16 B',
    count: 50_000,
    args: ['bench-flood', '50000'],
    async ours(client: IpcClient, count: number) {
      const head = request(Ask.SILENT, 0)
      for (let n = 0; n < count; n++) await client.post(head, NOTHING, 1)
      await client.request(request(Ask.COUNT, 0))
    },
  },
]

const qb = compileClient('qb')
const qbServer = compileClient('qb-server', ['qb'])

function theirs(name: string, load: Load): number {
  const done = spawnSync(qb, [name, ...load.args], { encoding: 'utf8', timeout: 60_000 })
  if (done.status !== 0) throw new Error(`${load.what}: ${done.stdout}${done.stderr}`)
  return Number(done.stdout)
}

/** Measures our client on a new connection, because the libqb client also uses one per run. */
async function ours(name: string, load: Load): Promise<number> {
  const client = await IpcClient.connect(
    name,
    {},
    {
      event: () => {
        if (++events === wanted) allThere()
      },
      lost: error => {
        throw error
      },
    },
  )
  const began = performance.now()
  await load.ours(client, load.count)
  const us = ((performance.now() - began) * 1000) / load.count
  client.close()
  return us
}

const rows: string[][] = []
for (const transport of ['shm', 'socket'] as const) {
  const name = `bench-client-${process.pid}`
  const server = new Child(qbServer, [name, transport])
  await server.until(/listening/)
  try {
    for (const load of LOADS) {
      // A datagram cannot exceed the client's socket buffer.
      if (transport === 'socket' && load.what.includes('524288')) continue
      const own: number[] = []
      const other: number[] = []
      await ours(name, load)
      for (let i = 0; i < rounds; i++) {
        own.push(await ours(name, load))
        other.push(theirs(name, load))
      }
      const [a, b] = [median(own), median(other)]
      const row = [`${transport}, ${load.what}`, a.toFixed(2), b.toFixed(2), (a / b).toFixed(2)]
      console.log(row.join(' | '))
      rows.push(row)
    }
  } finally {
    server.kill('SIGTERM')
    await server.ended
  }
}

if (options.write) {
  const table = markdownTable(['what', 'library, us', 'libqb, us', 'library/libqb'], rows)
  recordTable('client', `medians of ${rounds} rounds in turns`, table)
}
