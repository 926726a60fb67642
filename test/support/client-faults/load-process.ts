// Clients that increment, lock, watch and publish. They share a process, so that it can check their guarantees without
// comparing clocks; it exits at the first violation or unexpected error. In: lines. Out: each line with a `LoadReport`,
// once every loop has completed a further step. The line `end` stops the loops, and compares the totals.

import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { type ClusterClient, connect, ResultUnknownError } from '../../../src/client.js'
import { eventually, pause } from '../processes/eventually.js'

/** The figures are those since the previous report. */
export interface LoadReport {
  readonly servers: readonly string[]
  readonly increments: number
  readonly longestWriteMs: number
  readonly moves: number
  readonly unknownPublications: number
  /** Those of them that have failed because a server stalled. */
  readonly stalledPublications: number
}

interface Publication {
  readonly from: string
  readonly number: number
  /** The publisher's last acknowledged publication. */
  readonly previous: number
}

const NAMES = ['a', 'b', 'c']
/** Almost the time that a stopping server gives its clients. */
const STALL_MS = 900
const NOTHING = { increments: 0, longestWriteMs: 0, moves: 0, unknownPublications: 0, stalledPublications: 0 }
const options = JSON.parse(process.argv[2]!)
const pauseMs = Number(process.argv[3])
const loops: { steps: number; ended?: Promise<void> }[] = []
const results = new Set<number>()
/** Publications with an unknown result, which may arrive late. */
const inDoubt = new Set<string>()
const watched = new Map<string, number>()
let figures = { ...NOTHING }
let holder: string | undefined
let lastFence = 0
let isEnding = false

function repeat(step: (number: number) => Promise<void>): void {
  const loop: (typeof loops)[number] = { steps: 0 }
  loops.push(loop)
  loop.ended = (async () => {
    for (; !isEnding; await pause(2 * pauseMs * Math.random())) {
      await step(loop.steps + 1)
      loop.steps++
    }
  })()
}

async function consume<Event>(events: AsyncIterable<Event>, check: (event: Event) => void): Promise<void> {
  for await (const event of events) check(event)
  assert.fail('a stream has ended')
}

async function increment(client: ClusterClient): Promise<void> {
  const began = performance.now()
  const values = await Promise.all([1, 2].map(() => client.map('counter').increment('n')))
  figures.longestWriteMs = Math.max(figures.longestWriteMs, Math.round(performance.now() - began))
  assert.ok(values[0]! < values[1]!, `increments were reordered: ${values}`)
  for (const value of values) {
    assert.ok(!results.has(value), `two increments have returned ${value}`)
    results.add(value)
    figures.increments++
  }
}

function contend(client: ClusterClient, name: string): Promise<void> {
  return client.lock('contended', async lock => {
    assert.equal(holder, undefined, `${name} and ${holder} hold the lock`)
    assert.ok(lock.fence > lastFence, 'a fencing token has not grown')
    holder = name
    lastFence = lock.fence
    await pause(pauseMs)
    lock.signal.throwIfAborted()
    holder = undefined
  })
}

async function watch(client: ClusterClient, name: string): Promise<void> {
  watched.set(name, 0)
  consume(await client.map<number>('counter').watch(), ({ value, isResync }) => {
    assert.deepEqual({ name, value, isResync }, { name, value: watched.get(name)! + 1, isResync: false })
    watched.set(name, value!)
  })
}

async function subscribe(client: ClusterClient, name: string): Promise<void> {
  const received = new Set(NAMES.map(from => `${from} 0`))
  /** The publishers from which an event has arrived since the last gap. */
  const current = new Set(NAMES)
  consume(await (await client.channel<Publication>('news')).subscribe(), ({ value, isAfterGap }) => {
    const { from, number, previous } = value
    const id = `${from} ${number}`
    if (isAfterGap) current.clear()
    assert.ok(!received.has(id), `${name} has received ${id} twice`)
    received.add(id)
    if (inDoubt.has(id)) return
    assert.ok(!current.has(from) || received.has(`${from} ${previous}`), `${name} has an unreported gap before ${id}`)
    current.add(from)
  })
}

async function publish(client: ClusterClient, from: string): Promise<void> {
  const channel = await client.channel<Publication>('news')
  let previous = 0
  repeat(async number => {
    const began = performance.now()
    try {
      await channel.publish({ from, number, previous })
      previous = number
    } catch (error) {
      if (!(error instanceof ResultUnknownError)) throw error
      console.error(`${from} publishes: ${error.message}`)
      inDoubt.add(`${from} ${number}`)
      figures.unknownPublications++
      if (performance.now() - began > STALL_MS || /no reply for/.test(error.message)) figures.stalledPublications++
    }
  })
}

async function open(name: string): Promise<ClusterClient> {
  const client = await connect({
    ...options,
    label: name,
    log: ({ message }) => console.error(`${new Date().toISOString()} ${name}: ${message}`),
  })
  client.on('reconnect', () => figures.moves++)
  client.on('sessionExpired', ({ service }) => assert.fail(`${name} has lost its session of ${service}`))
  client.on('stateLost', ({ message }) => assert.fail(message))
  const { signal } = await client.lock(`kept by ${name}`)
  signal.addEventListener('abort', () => assert.fail(`${name} has lost its lock: ${signal.reason}`))
  await client.map('present').set(name, true, { ephemeral: true })
  await watch(client, name)
  await subscribe(client, name)
  return client
}

async function awaitProgress(): Promise<void> {
  // The current step may have had its reply before the fault.
  const goals = loops.map(({ steps }) => steps + 2)
  const isDone = (): boolean => loops.every(({ steps }, i) => steps >= goals[i]!) && clients.every(each => each.server)
  await eventually('progress', isDone, () => `${loops.map(({ steps }) => steps)} of ${goals}`)
}

async function compareTotals(client: ClusterClient): Promise<void> {
  isEnding = true
  await Promise.all(loops.map(({ ended }) => ended))
  assert.equal(await client.map('counter').get('n'), results.size, 'increments were lost or doubled')
  await eventually('complete watches', () => [...watched.values()].every(value => value === results.size))
  const holders = (await client.locks()).flatMap(lock => lock.holders.map(each => each.client))
  assert.deepEqual(holders.sort(), NAMES)
  for (const name of NAMES) assert.equal(await client.map('present').get(name), true)
}

const clients = await Promise.all(NAMES.map(open))
for (const [i, client] of clients.entries()) {
  repeat(() => increment(client))
  repeat(() => contend(client, NAMES[i]!))
  await publish(client, NAMES[i]!)
}
for await (const line of createInterface({ input: process.stdin })) {
  await (line === 'end' ? compareTotals(clients[0]!) : awaitProgress())
  console.log(line, JSON.stringify({ ...figures, servers: clients.map(({ server }) => server!) } satisfies LoadReport))
  figures = { ...NOTHING }
}
