// An embedded node, or a client of the etcd member on its host. In: a `StoreRole` as its argument, then a `WriteOrder`
// as a line of input. Out: `ready` once it can write, `ring TIME NODE...` for each membership, and the file that
// writer.ts reads.

import { once } from 'node:events'
import { openSync, writeSync } from 'node:fs'
import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { StartOptions } from 'corosync-ts'
import { clockMs } from '../readings.js'

export type StoreRole = { readonly etcdUrl: string } | StartOptions

export interface WriteOrder {
  readonly file: string
  readonly intervalMs: number
}

type Write = () => Promise<unknown>

/** etcd holds a request for 7 s if it was forwarded to a dead leader. A retry reaches the new leader much sooner. */
const ETCD_TIMEOUT_MS = 500
const RETRY_MS = 10

function etcdClient(url: string): Write {
  const body = JSON.stringify({ key: btoa('k'), value: btoa('v') })
  return async () => {
    const put = request(`${url}/v3/kv/put`, { method: 'POST', signal: AbortSignal.timeout(ETCD_TIMEOUT_MS) })
    // A timeout after the headers fails the response as well.
    put.on('error', () => {})
    const [response] = await once(put.end(body), 'response')
    await once(response.resume(), 'end')
    if (response.statusCode !== 200) throw new Error(`etcd returned status ${response.statusCode}`)
  }
}

async function embeddedNode(options: StartOptions): Promise<Write> {
  const { startNode } = await import('corosync-ts')
  const cluster = await startNode({
    ...options,
    log: ({ timeMs, message }) => console.error(new Date(timeMs).toISOString(), message),
  })
  const print = (members: readonly number[]): void => console.log(['ring', clockMs(), ...members].join(' '))
  print(cluster.members)
  cluster.on('ring', ({ members }) => print(members))
  cluster.on('end', error => {
    throw error
  })
  const map = cluster.map('bench')
  return () => map.set('k', 'v')
}

async function acknowledged(write: Write): Promise<void> {
  for (;;) {
    try {
      await write()
      return
    } catch (error) {
      console.error(new Date().toISOString(), `Retrying a write: ${error}`)
      await sleep(RETRY_MS)
    }
  }
}

const role: StoreRole = JSON.parse(process.argv[2]!)
const write = 'etcdUrl' in role ? etcdClient(role.etcdUrl) : await embeddedNode(role)
await acknowledged(write)
console.log('ready')

const [line] = await once(createInterface(process.stdin), 'line')
const { file, intervalMs }: WriteOrder = JSON.parse(line)
const descriptor = openSync(file, 'a')
for (;;) {
  const beginMs = clockMs()
  writeSync(descriptor, `${beginMs} `)
  await acknowledged(write)
  writeSync(descriptor, `${clockMs()}\n`)
  await sleep(Math.max(0, beginMs + intervalMs - clockMs()))
}
