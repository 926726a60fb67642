// The client process for our servers. load-client.ts has its protocol.

import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ClusterClient, connect } from 'corosync-ts/client'
import { elapsedMs, keyOf } from './isolated-calls.js'
import type { Access, ClientLoad, ClientReading } from './load-client.js'
import { mean, median } from './readings.js'

const VALUE = Buffer.alloc(100, 'a')
const CONNECTING_MAX = 16

type Load = Required<ClientLoad>
/** Makes one call on a connection, and resolves with its latency in ms. */
type Call = (kind: Load['kind']) => Promise<number>

const connections = new Map<string, Call[]>()
let nextKey = 0

function callOf(client: ClusterClient): Call {
  const map = client.map('bench', { bytes: true })
  return async kind => {
    if (kind === 'write') return elapsedMs(() => map.set(keyOf(nextKey++), VALUE))
    if (kind === 'read') return elapsedMs(() => map.get(keyOf(nextKey++)))
    const start = performance.now()
    const lock = await client.lock('bench')
    const acquired = performance.now()
    await lock.release()
    return (kind === 'lock' ? performance.now() : acquired) - start
  }
}

async function connectionsFor(access: Access, servers: readonly string[]): Promise<Call[]> {
  const chosen: Call[] = []
  for (const server of servers) {
    const open = connections.get(server) ?? []
    const call = open.find(each => !chosen.includes(each)) ?? callOf(await connect({ servers: [server], ...access }))
    if (!open.includes(call)) connections.set(server, [...open, call])
    chosen.push(call)
  }
  return chosen
}

async function hold(access: Access, { servers, seconds }: Load): Promise<object> {
  const start = performance.now()
  const holdOne = async (server: string, index: number): Promise<void> => {
    const client = await connect({ servers: [server], ...access })
    const { signal } = await client.lock(`idle-${index}`)
    signal.addEventListener('abort', () => signal.throwIfAborted())
  }
  const holding: Promise<void>[] = []
  for (const [index, server] of servers.entries()) {
    await holding[index - CONNECTING_MAX]
    await sleep(Math.max(0, start + (index / servers.length) * seconds * 1000 - performance.now()))
    holding.push(holdOne(server, index))
  }
  await Promise.all(holding)
  return {}
}

async function measure(access: Access, { kind, servers, inFlight, calls, seconds }: Load): Promise<ClientReading> {
  const chosen = await connectionsFor(access, servers)
  const start = performance.now()
  const run = async (call: Call): Promise<number[]> => {
    const own: number[] = []
    while (own.length < calls || performance.now() < start + seconds * 1000) own.push(await call(kind))
    return own
  }
  const times = await Promise.all(Array.from({ length: inFlight }, (_, i) => run(chosen[i % chosen.length]!)))
  const tookMs = performance.now() - start
  const count = times.reduce((sum, own) => sum + own.length, 0)
  return { calls: count, medianMs: mean(times.map(median)), perSecond: (count / tookMs) * 1000 }
}

let access: Access | undefined

async function replyTo(request: Access | Load): Promise<object> {
  if ('kind' in request) return (request.kind === 'hold' ? hold : measure)(access!, request)
  access = request
  return {}
}

for await (const line of createInterface(process.stdin))
  console.log(JSON.stringify(await replyTo(JSON.parse(line)).catch(error => ({ error: String(error) }))))
process.exit()
