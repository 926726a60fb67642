// Measures Node.js clients of the coordination server on three testbed hosts: calls beside a client that replicates the
// state, linearizable reads beside etcd, and the start of a client once the maps are large. Needs root, and etcd and
// etcdctl in PATH for their rows. The clients are in server-client-process.ts.

import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, until } from '../test/support/testbed/testbed.js'
import { refuse, wholeNumber } from './command-line.js'
import { missingServer } from './commit-servers.js'
import { besideGoal, type Goal } from './goals.js'
import { benchCommand, readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median } from './readings.js'
import { machine } from './record.js'

const CLIENT = fileURLToPath(new URL('./server-client-process.js', import.meta.url))
const SERVICES = fileURLToPath(new URL('../../bin/corosync-services', import.meta.url))

type Readings = Readonly<Record<string, number>>

const options = readOptions({
  megabytes: { type: 'string', default: '500' },
  'value-bytes': { type: 'string', default: '10000' },
  calls: { type: 'string', default: '3000' },
  rounds: { type: 'string', default: '5' },
  'memory-only': { type: 'boolean' },
})
const megabytes = wholeNumber('megabytes', options.megabytes, 1, 700)
const valueBytes = wholeNumber('value-bytes', options['value-bytes'], 1, 1_000_000)
const calls = wholeNumber('calls', options.calls, 1)
const rounds = wholeNumber('rounds', options.rounds, 1)
if (interopSkip()) refuse(`${interopSkip()}`)

// The default timers, because the short ones of the tests may break the ring under this load.
const cluster = await ServiceCluster.form(['ours', 'ours', 'ours'], { totem: () => '' })

function spawn(node: number, ...args: readonly unknown[]): HostProcess {
  const host = cluster.host(node)
  const env = { ...process.env, COROSYNC_SERVICES_SOCKET: join(host.directory, 'services.sock') }
  return host.spawn(process.execPath, args.map(String), env)
}

async function run(...args: readonly unknown[]): Promise<Readings> {
  const client = spawn(1, CLIENT, ...args)
  if ((await client.exited) !== 0) throw new Error(`the client '${args.join(' ')}' failed: ${client.stderr}`)
  console.error(`${Math.round(process.uptime())} s: ${args.join(' ')}: ${client.stdout.trim()}`)
  return JSON.parse(client.stdout)
}

/** Runs the clients in turn, and returns the medians of each. */
async function alternate(...clients: readonly (readonly unknown[])[]): Promise<readonly Readings[]> {
  const runs = clients.map((): Readings[] => [])
  for (let round = 0; round < rounds; round++) {
    for (const [i, args] of clients.entries()) runs[i]!.push(await run(...args))
  }
  return runs.map(all =>
    Object.fromEntries(Object.keys(all[0]!).map(name => [name, median(all.map(each => each[name]!))])),
  )
}

function row(what: string, own: number, peer: string, other: number, goal: Goal = {}): string[] {
  return [what, own.toFixed(3), peer, other.toFixed(3), besideGoal(own / other, goal)]
}

async function callRows(): Promise<string[][]> {
  const missing = missingServer('etcd')
  if (missing !== undefined) console.error(`etcd is skipped: ${missing} is not in PATH`)
  // Otherwise the first client would pay for the compilation of the daemons' and servers' code.
  await run('calls', 'replicating', calls)
  const peers = missing === undefined ? [['etcd', cluster.host(1).directory, calls]] : []
  const [thin = {}, copy = {}, etcd] = await alternate(
    ['calls', 'thin', calls],
    ['calls', 'replicating', calls],
    ...peers,
  )
  const beside = (name: string, goal?: Goal): string[] =>
    row(`${name}, ms`, thin[name]!, 'replicating', copy[name]!, goal)
  return [
    ...['lock and release', 'set', 'set, 64 at once'].map(name => beside(name, { most: 1 })),
    row('update, ms', thin.update!, 'replicating + a local get', copy.update! + thin['local get']!, { most: 1 }),
    ...['local get', 'get', 'get, 64 at once'].map(name => beside(name)),
    ...Object.entries(etcd ?? {}).map(([name, ms]) => row(`${name}, ms`, thin[name]!, 'etcd', ms, { most: 1 })),
    row('peak memory during these calls, MB', thin.peak!, 'replicating', copy.peak!),
  ]
}

async function startRows(): Promise<string[][]> {
  await run('fill', valueBytes, Math.ceil((megabytes * 1e6) / valueBytes))
  const [thin = {}] = await alternate(['start', 'thin'])
  const copy = await run('start', 'replicating')
  return Object.entries({ 'start to first read, s': 0.3, 'peak memory, MB': 70 }).map(([name, most]) =>
    row(`${megabytes} MB in maps: ${name}`, thin[name]!, 'replicating', copy[name]!).with(
      1,
      besideGoal(thin[name]!, { most }),
    ),
  )
}

try {
  for (const node of [1, 2, 3]) {
    const storage = options['memory-only'] ? ['--memory-only'] : ['--state-dir', cluster.host(node).directory]
    const server = spawn(node, SERVICES, 'serve', ...storage)
    await until(
      'the server',
      60_000,
      () => /serves programs/.exec(server.stdout) ?? undefined,
      () => server.stderr,
    )
  }
  const rows = [...(await callRows()), ...(await startRows())]
  console.log(`\`${benchCommand()}\`: medians of ${rounds} rounds of ${calls} calls; ${machine()}.\n`)
  console.log(markdownTable(['', 'thin client', 'beside', 'its figure', 'ratio'], rows))
} finally {
  await cluster.down()
}
