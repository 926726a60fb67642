// One client of bench/server-clients.ts. In: a role and its arguments, and a line of input for each run of the role.
// Out: a line of JSON with the readings of each run. It imports the helpers only where it needs them, so that `start`
// measures the library alone.

import { readFileSync } from 'node:fs'
import type { Cluster } from 'corosync-ts'

const VALUE = 'x'.repeat(100)
const CONCURRENT = 64
const ETCD_PORT = 23_790

type Readings = Record<string, number>
type Call = (index: number) => Promise<unknown>

/** `mode` is 'thin', 'replicating', or the directory of another release. */
async function open(mode: string): Promise<Cluster> {
  if (mode === 'thin') return (await import('corosync-ts')).connect()
  if (mode !== 'replicating') return (await import(`${mode}/dist/src/index.js`)).connect()
  // The package does not export this switch.
  const { thinServicesOf } = await import('../src/library/coordination/service/server-choice.js')
  const cluster = await (await import('../src/index.js')).connect()
  thinServicesOf(cluster).clear()
  return cluster
}

/** Returns the elapsed time for each call, in milliseconds. */
async function concurrently(count: number, call: Call): Promise<number> {
  const start = performance.now()
  let next = 0
  const work = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: CONCURRENT }, work))
  return (performance.now() - start) / count
}

/** The median latency in milliseconds. */
async function latency(count: number, call: Call): Promise<number> {
  const { median } = await import('./readings.js')
  const times: number[] = []
  for (let i = 0; i < count; i++) {
    const start = performance.now()
    await call(i)
    times.push(performance.now() - start)
  }
  return median(times)
}

async function both(name: string, count: number, call: Call): Promise<Readings> {
  return { [name]: await latency(count, call), [`${name}, ${CONCURRENT} at once`]: await concurrently(5 * count, call) }
}

/** The peak of getrusage would include the parent's memory from before the exec. */
function peakMegabytes(): number {
  const [, kibibytes] = /VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8')) ?? []
  return (Number(kibibytes) * 1024) / 1e6
}

/** Disconnects afterwards, because an idle replica would slow the other clients down. */
async function calls(mode: string, count: number): Promise<Readings> {
  const cluster = await open(mode)
  await cluster.ready()
  const map = cluster.map<string>('calls')
  const readings = {
    'lock and release': await latency(count, async () => (await cluster.lock('bench')).release()),
    ...(await both('set', count, () => map.set('k', VALUE))),
    update: await latency(count, () => map.update('k', () => VALUE)),
    'local get': await latency(count, () => map.get('k', { local: true })),
    ...(await both('get', count, () => map.get('k'))),
    peak: peakMegabytes(),
  }
  await cluster.close()
  return readings
}

async function fill(bytes: string, entries: number): Promise<Readings> {
  const map = (await open('thin')).map('large', { bytes: true })
  const value = new Uint8Array(Number(bytes)).fill(1)
  return { set: await concurrently(entries, i => map.set(`${i}`, value)) }
}

async function start(mode: string): Promise<Readings> {
  const cluster = await open(mode)
  if ((await cluster.map('large', { bytes: true }).get('0')) === undefined) throw new Error('the map is empty')
  const seconds = performance.now() / 1000
  await (await cluster.lock('bench')).release()
  await cluster.map('calls').set('k', VALUE)
  return { 'start to first read, s': seconds, 'peak memory, MB': peakMegabytes() }
}

/** Connects to the leader of three members. The gRPC messages are prebuilt, so no client library slows etcd down. */
async function etcdReader(directory: string): Promise<Call> {
  const { startEtcd } = await import('./commit-servers.js')
  const http2 = await import('node:http2')
  const servers = startEtcd(directory, ETCD_PORT)
  process.on('exit', () => {
    for (const server of servers.processes) server.kill('SIGKILL')
  })
  const session = http2.connect(`http://${await servers.leader()}`)
  session.on('error', () => {})
  const caller = (method: string, ...fields: readonly string[]): (() => Promise<string>) => {
    const message = fields.flatMap((text, i) => [((i + 1) << 3) | 2, text.length, ...Buffer.from(text)])
    const body = Buffer.from([0, 0, 0, 0, message.length, ...message])
    const headers = { ':method': 'POST', ':path': `/etcdserverpb.KV/${method}`, 'content-type': 'application/grpc' }
    return () =>
      new Promise((resolve, reject) => {
        const chunks: Buffer[] = []
        const request = session.request(headers).on('error', reject)
        request
          .on('data', chunk => chunks.push(chunk))
          .on('end', () => resolve(chunks.join('')))
          .end(body)
      })
  }
  await caller('Put', 'k', VALUE)()
  const range = caller('Range', 'k')
  return async () => {
    if (!(await range()).includes(VALUE)) throw new Error('etcd did not return the value')
  }
}

let readEtcd: Call | undefined

async function etcd(directory: string, count: number): Promise<Readings> {
  readEtcd ??= await etcdReader(directory)
  return both('get', count, readEtcd)
}

const ROLES = { calls, fill, start, etcd }
const [role, text, count] = process.argv.slice(2)
for await (const _line of process.stdin) {
  console.log(JSON.stringify(await ROLES[role as keyof typeof ROLES](text!, Number(count))))
}
process.exit(0)
