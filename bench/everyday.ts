// Compares three standalone nodes with three etcd servers under an everyday load: one call now and then, on code that
// V8 has not optimised, and again after a warm-up. Both clusters run at once.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeSecrets } from '../test/support/access/secrets.js'
import { refuse, wholeNumber } from './command-line.js'
import { CALL_INTERVAL_MS, type CalledSystem, isolatedCalls, type Round, tableOfRounds } from './isolated-calls.js'
import { buildEtcdClient, LoadClient, SYSTEMS, warmUp } from './load-client.js'
import { readOptions } from './options.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median, residentMegabytes, sentDatagrams } from './readings.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, end } from './store.js'
import { startTlsServers, type TlsServers } from './tls-servers.js'

const DEFAULT_MAX_LEASE_S = 30
const POLL_MS = 10

const options = readOptions({
  rounds: { type: 'string', default: '1' },
  calls: { type: 'string', default: '300' },
  /** The seconds between the start and the load. */
  idle: { type: 'string', default: '20' },
  /** The writes between the cold and the warm figures; 0 leaves out the warm ones. */
  'warm-up': { type: 'string', default: '12000' },
  'no-fast-path': { type: 'boolean', default: false },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const roundCount = wholeNumber('rounds', options.rounds, 1)
const calls = wholeNumber('calls', options.calls, 1)
const idleSeconds = wholeNumber('idle', options.idle, 0)
const warmUpWrites = wholeNumber('warm-up', options['warm-up'], 0)
const flags = options['no-fast-path'] ? ['--no-fast-path'] : []
if (options.write && flags.length > 0) refuse('--write records only the default settings')
const blocker = buildEtcdClient()
if (blocker !== undefined) refuse(blocker)
checkDirectory(options.directory)
await expectQuiet(options.write)

const folder = mkdtempSync(join(options.directory, 'corosync-everyday-'))
const secrets = makeSecrets(join(folder, 'secrets'), ['localhost'])

/** The clients' own retries back off, which would add to the time of the start. */
async function untilListening({ processes }: TlsServers, address: string): Promise<void> {
  const [host, port] = address.split(':')
  while (processes.every(({ exitCode, signalCode }) => (exitCode ?? signalCode) === null)) {
    const socket = connect(Number(port), host)
    const isListening = await once(socket, 'connect').catch(() => false)
    socket.destroy()
    if (isListening) return
    await sleep(POLL_MS)
  }
  throw new Error('a server has exited')
}

async function measureLoad(
  title: string,
  kind: 'write' | 'read',
  clusters: TlsServers[],
  clients: LoadClient[],
): Promise<Round> {
  const systems = clients.map((client, i): CalledSystem => {
    const { processes, addresses } = clusters[i]!
    return {
      pids: processes.map(({ pid }) => pid!),
      call: async number => (await client.run({ kind, servers: [addresses[number % addresses.length]!] })).medianMs,
    }
  })
  const before = sentDatagrams()
  const round = await isolatedCalls(title, systems, calls)
  // etcd uses TCP.
  return { ...round, [`datagrams for each ${title}`]: [(sentDatagrams() - before) / calls, Number.NaN] }
}

async function measureWarm(clusters: TlsServers[], clients: LoadClient[]): Promise<Round> {
  if (warmUpWrites === 0) return {}
  const systems = clients.map((client, i) => ({ client, servers: clusters[i]!.addresses }))
  await warmUp(systems, warmUpWrites)
  return measureLoad(`write after ${warmUpWrites} others`, 'write', clusters, clients)
}

async function measureRound(): Promise<Round> {
  const clusters: TlsServers[] = []
  const access = { ca: secrets.ca, token: secrets.app.token }
  const clients = await Promise.all(SYSTEMS.map(system => LoadClient.start(system, access)))
  const startsMs: number[] = []
  try {
    const idle = sleep(idleSeconds * 1000)
    for (const [i, system] of SYSTEMS.entries()) {
      const startedAt = performance.now()
      const servers = startTlsServers(system, folder, DEFAULT_MAX_LEASE_S, { flags })
      clusters.push(servers)
      for (const address of servers.addresses) {
        await untilListening(servers, address)
        await clients[i]!.run({ kind: 'write', servers: [address] })
        startsMs[i] ??= performance.now() - startedAt
      }
      // The rest of one cluster's start must not slow that of the other.
      await sleep((idleSeconds * 1000) / 4)
    }
    await idle
    return {
      ...(await measureLoad('write', 'write', clusters, clients)),
      ...(await measureLoad('read', 'read', clusters, clients)),
      'from the start to the first write, ms': startsMs,
      'resident memory of a node, MB': clusters.map(each =>
        median(each.processes.map(({ pid }) => residentMegabytes(pid!))),
      ),
      ...(await measureWarm(clusters, clients)),
    }
  } finally {
    await Promise.all(clients.map(client => client.close()))
    await Promise.all(clusters.flatMap(({ processes }) => processes.map(child => end(child))))
  }
}

try {
  const rounds: Round[] = []
  while (rounds.length < roundCount) rounds.push(await measureRound())
  const load = `${calls} writes and ${calls} reads, one every ${CALL_INTERVAL_MS} ms, from ${idleSeconds} s after the start`
  const method = roundCount === 1 ? load : `medians of ${roundCount} rounds of ${load}`
  const table = tableOfRounds(['corosync-ts', 'etcd'], rounds)
  console.log(`${methodLine(method, ['etcd'])}\n\n${table}`)
  if (options.write) recordTable('everyday', method, table)
} finally {
  rmSync(folder, { recursive: true, force: true })
}
