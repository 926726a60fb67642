// A replica process to be run under faults. Arguments: 'inside' (embedded node) or 'client' (of its host's daemon), a
// configuration file, a file for its records, a unique start number, and a directory if the state is to be on disk. Its
// clients make random calls: compare-and-set on registers, queue operations and reads. If the replica closes with its
// daemon, the process reconnects and rejoins without a state.
//
// It prints 'holds' when the replica has a state, and 'lost' when the replica has closed. It reads a word and a number
// on standard input, and echoes them when done: 'settle' when a later command is acknowledged, 'quiet' when all its
// clients have stopped, 'end' when it has recorded its final state.

import { openSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { type Cluster, ClusterError, connect, type Replica, replicate, startNode } from 'corosync-ts'
import type { KeyValueCommand, QueueCommand } from '../../../src/sim/workload/machines.js'
import { pause } from '../testbed/testbed.js'
import { type Applied, ObjectStore } from './replica-process-machine.js'
import { monotonicNs, type ReplicaRecord, writeRecord } from './replica-process-records.js'

const [engine, configFile, recordsFile, start, directory] = process.argv.slice(2) as string[] &
  [string, string, string, string]

const WRITERS = 2
/** The number of commands that a writer has in flight. */
const BURST = 4
const THINK_MS = 30
const REGISTERS = 3
const QUEUES = 2
/** Objects are left behind after this time, so that each has a short history. */
const OBJECT_LIFE_NS = 2e9
const QUORUM_TIMEOUT_MS = 1500
const RETRY_MS = 50

const records = openSync(recordsFile, 'a')
const write = (record: ReplicaRecord): void => writeRecord(records, record)
const random = (below: number): number => Math.floor(Math.random() * below)

let clients = 0
let commands = 0
let isQuiet = false
/** The current replica, with its state machine. */
let current: Life | undefined

class Life {
  readonly store: ObjectStore
  readonly replica: Replica<Applied>
  readonly clients: Promise<void>[]

  constructor(store: ObjectStore, replica: Replica<Applied>) {
    this.store = store
    this.replica = replica
    this.clients = [this.#reads(), ...Array.from({ length: WRITERS }, () => this.#writes())]
  }

  get #goesOn(): boolean {
    return !isQuiet && this.replica.state !== 'closed'
  }

  async #writes(): Promise<void> {
    const client = clientNumber()
    while (this.#goesOn) {
      await Promise.all(Array.from({ length: 1 + random(BURST) }, () => this.call(client)))
      await pause(random(THINK_MS))
    }
  }

  /** Submits one command. Returns false if it was not acknowledged. */
  async call(client: number): Promise<boolean> {
    const name = `${start}.${++commands}`
    const [object, step] = this.#choose(name)
    const command = { name, object, step }
    write({ is: 'call', at: monotonicNs(), client, command })
    try {
      const { place, output } = await this.replica.submit(JSON.stringify(command))
      write({ is: 'answer', at: monotonicNs(), name, place, output })
      return true
    } catch (error) {
      const applied = error instanceof ClusterError ? error.applied : undefined
      write({ is: 'error', name, applied, error: String(error) })
      return false
    }
  }

  #choose(name: string): [string, KeyValueCommand | QueueCommand] {
    if (random(3) === 0)
      return [objectName('queue', QUEUES), random(9) < 5 ? { op: 'push', item: name } : { op: 'pop' }]
    const key = objectName('register', REGISTERS)
    const kind = random(10)
    if (kind === 0) return [key, { op: 'delete', key }]
    if (kind === 1) return [key, { op: 'put', key, value: name }]
    return [key, { op: 'compareAndSet', key, expected: this.store.read(key) || null, value: name }]
  }

  async #reads(): Promise<void> {
    const client = clientNumber()
    await this.replica.active().catch(() => {})
    while (this.#goesOn) {
      const isCurrent = random(2) === 0
      const object = objectName('register', REGISTERS)
      const called = monotonicNs()
      try {
        if (isCurrent) await this.replica.sync()
        const { place } = this.store
        const value = this.store.read(object)
        write({ is: 'read', client, called, answered: monotonicNs(), object, value, place, current: isCurrent })
      } catch {
        // Without a quorum, no linearizable read is possible.
      }
      await pause(random(THINK_MS))
    }
  }
}

function clientNumber(): number {
  return Number(start) * 10_000 + ++clients
}

function objectName(kind: string, count: number): string {
  return `${kind} ${random(count)} of ${Math.floor(monotonicNs() / OBJECT_LIFE_NS)}`
}

const log = ({
  timeMs,
  level,
  subsystem,
  message,
}: {
  timeMs: number
  level: string
  subsystem: string
  message: string
}) => console.error(`${new Date(timeMs).toISOString()} ${level} [${subsystem}] ${message}`)

async function openCluster(): Promise<Cluster> {
  if (engine === 'inside') return startNode({ config: configFile, log })
  for (;;) {
    try {
      return await connect({ log })
    } catch (error) {
      log({ timeMs: Date.now(), level: 'info', subsystem: 'PROGRAM', message: String(error) })
      await pause(RETRY_MS)
    }
  }
}

/** Runs one replica, from connecting until it closes. */
async function live(): Promise<void> {
  const cluster = await openCluster()
  write({ is: 'replica', node: cluster.nodeId })
  const store = new ObjectStore((place, entry) => write({ is: 'entry', place, entry }))
  let ended = (): void => {}
  const end = new Promise<void>(resolve => {
    ended = resolve
  })
  const say = (message: string): void => log({ timeMs: Date.now(), level: 'info', subsystem: 'PROGRAM', message })
  const replica = await replicate(cluster, 'objects', store, {
    quorum: 'majority',
    quorumTimeoutMs: QUORUM_TIMEOUT_MS,
    ...(directory === undefined ? { memoryOnly: true } : { directory }),
    onChange: (state, members, { blockingReason }) =>
      say(
        `${state}, replicas on ${members.map(({ nodeId }) => nodeId).join(' ')}; ${blockingReason?.text ?? 'no obstacle'}`,
      ),
    onEnd: error => {
      say(`the replica has ended: ${error}`)
      ended()
    },
  })
  replica.active().then(
    () => console.log('holds'),
    () => {},
  )
  current = new Life(store, replica)
  await end
  current = undefined
  console.log('lost')
  await cluster.close().catch(() => {})
}

async function settle(): Promise<void> {
  const client = clientNumber()
  while (!(await current?.call(client))) await pause(RETRY_MS)
}

/** Returns the replica once it has applied every acknowledged command. */
async function currentState(): Promise<Life> {
  for (;;) {
    const life = current
    const isCurrent = await life?.replica.sync().then(
      () => true,
      () => false,
    )
    if (life !== undefined && isCurrent) return life
    await pause(RETRY_MS)
  }
}

async function perform(word: string): Promise<void> {
  if (word === 'settle') return settle()
  if (word === 'quiet') {
    isQuiet = true
    await Promise.all(current?.clients ?? [])
    return
  }
  const { store } = await currentState()
  write({ is: 'end', place: store.place, digest: store.checksum })
}

createInterface({ input: process.stdin })
  .on('line', async line => {
    await perform(line.split(' ')[0]!)
    console.log(line)
  })
  .on('close', () => process.exit(0))

for (;;) {
  await live()
  if (engine === 'inside') process.exit(3)
}
