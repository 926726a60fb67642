// Compares standalone nodes with etcd when packets between the servers are delayed, as between the zones of a region.
// Both clusters run at once on the same hosts and disk, with default settings and TLS. The clients have a host of their
// own and no delay. Needs root.

import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { makeSecrets } from '../test/support/access/secrets.js'
import { type Host, type HostProcess, interopSkipReason, Testbed, until } from '../test/support/testbed/testbed.js'
import { itemsOf, refuse, wholeNumber } from './command-line.js'
import { measureDelayed } from './delay/loads.js'
import { etcdArguments, etcdTlsArguments } from './etcd.js'
import { type Round, tableOfRounds } from './isolated-calls.js'
import { buildEtcdClient, LoadClient, type ServedClient, SYSTEMS, warmUp } from './load-client.js'
import { delayRoutes } from './network.js'
import { readOptions } from './options.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK } from './store.js'
import { NODE, tlsFiles } from './tls-servers.js'

const PORTS = { ours: 5410, etcd: 2379 }
const ETCD_PEER_PORT = 2380
const NODES_MAX = 16
const LOG_TAIL_CHARS = 2000
const START_MS = 60_000

interface Network {
  readonly nodes: number
  readonly delayMs: number
}

function networkOf(text: string): Network {
  const [, nodes, delay] = /^(\d+)x(\d+(?:\.\d+)?)$/.exec(text) ?? []
  if (nodes === undefined) refuse(`--rows: '${text}' is not NODESxMILLISECONDS, such as 5x1`)
  return { nodes: wholeNumber('rows', nodes, 2, NODES_MAX), delayMs: Number(delay) }
}

const options = readOptions({
  /** Each is the number of servers and the one-way delay in ms. */
  rows: { type: 'string', default: '3x1,5x1,5x5' },
  /** The isolated calls of each kind at each server. */
  calls: { type: 'string', default: '11' },
  /** The writes before the delay begins. */
  'warm-up': { type: 'string', default: '12000' },
  'no-fast-path': { type: 'boolean', default: false },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const networks = itemsOf(options.rows).map(networkOf)
const calls = wholeNumber('calls', options.calls, 1)
const warmUpWrites = wholeNumber('warm-up', options['warm-up'], 0)
const flags = options['no-fast-path'] ? ['--no-fast-path'] : []
if (options.write && flags.length > 0) refuse('--write records only the default settings')
const blocker = buildEtcdClient() ?? interopSkipReason()
if (blocker !== undefined) refuse(blocker)
checkDirectory(options.directory)
await expectQuiet(options.write)

function startServers(hosts: readonly Host[], folder: string): HostProcess[] {
  const addresses = hosts.map(host => host.address())
  const peerUrls = addresses.map(address => `https://${address}:${ETCD_PEER_PORT}`)
  return hosts.flatMap(host => [
    host.spawn(process.execPath, [
      ...[
        NODE,
        '--node-id',
        `${host.index}`,
        '--nodes',
        addresses.join(),
        '--listen',
        `${host.address()}:${PORTS.ours}`,
      ],
      ...['--state-dir', join(folder, `node${host.index}`), '--secrets-dir', join(folder, 'secrets', 'node'), ...flags],
    ]),
    host.spawn('etcd', [
      ...etcdArguments(host.index, folder, `https://${host.address()}:${PORTS.etcd}`, peerUrls),
      ...etcdTlsArguments(tlsFiles(folder)),
    ]),
  ])
}

async function measure({ nodes, delayMs }: Network): Promise<Round> {
  const testbed = await Testbed.create({ hosts: nodes + 1 })
  const folder = mkdtempSync(join(options.directory, 'corosync-delay-'))
  try {
    const hosts = testbed.hosts.slice(0, nodes)
    const addresses = hosts.map(host => host.address())
    const { ca, app } = makeSecrets(join(folder, 'secrets'), ['localhost', ...addresses])
    const servers = startServers(hosts, folder)
    const failures = (): string =>
      servers.flatMap(({ running, stderr }) => (running ? [] : stderr.slice(-LOG_TAIL_CHARS))).join('\n')
    const systems: ServedClient[] = []
    for (const system of SYSTEMS) {
      const launch = (command: string, args: string[]) => testbed.host(nodes + 1).spawn(command, args).child
      const client = await LoadClient.start(system, { ca, token: app.token }, launch)
      const own = addresses.map(address => `${address}:${PORTS[system]}`)
      const write = () => client.run({ kind: 'write', servers: own }).catch(() => undefined)
      await until(`a write at each server of ${system}`, START_MS, write, failures)
      systems.push({ client, servers: own })
    }
    // With the delay, the warm-up would take minutes.
    await warmUp(systems, warmUpWrites)
    await delayRoutes(testbed, hosts, delayMs)
    const figures = Object.entries(await measureDelayed(systems, delayMs, calls))
    return Object.fromEntries(figures.map(([title, each]) => [`${nodes} nodes, ${delayMs} ms: ${title}, ms`, each]))
  } finally {
    await testbed.down()
    rmSync(folder, { recursive: true, force: true })
  }
}

const round: Round = {}
for (const network of networks) Object.assign(round, await measure(network))
const method = `${calls} isolated calls of each kind at each server, after a warm-up of ${warmUpWrites} writes`
const table = tableOfRounds(['corosync-ts', 'etcd'], [round])
console.log(`${methodLine(method, ['etcd'])}\n\n${table}`)
if (options.write) recordTable('delay', method, table)
