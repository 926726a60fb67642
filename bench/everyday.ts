// Compares three standalone nodes with three etcd servers under an everyday load: one call now and then, on code that
// V8 has not optimised, and again after a warm-up. Both clusters run at once. See store.ts for the prerequisites.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeSecrets } from '../test/support/access/secrets.js'
import { refuse, wholeNumber } from './command-line.js'
import {
  CALL_INTERVAL_MS,
  type CalledSystem,
  elapsedMs,
  isolatedCalls,
  keyOf,
  type Round,
  tableOfRounds,
} from './isolated-calls.js'
import { readOptions } from './options.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median, residentMegabytes, sentDatagrams } from './readings.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, end, etcdBlocker } from './store.js'
import { type LoadClient, loadEtcdClient, openClient } from './tls-clients.js'
import { startTlsServers, type TlsServers } from './tls-servers.js'

const SYSTEMS = ['ours', 'etcd'] as const
const DEFAULT_MAX_LEASE_S = 30
const POLL_MS = 10

const options = readOptions({
  rounds: { type: 'string', default: '3' },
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
const blocker = etcdBlocker()
if (blocker !== undefined) refuse(blocker)
checkDirectory(options.directory)
await expectQuiet(options.write)
loadEtcdClient()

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
  clients: LoadClient[][],
): Promise<Round> {
  const systems = clients.map(
    (each, i): CalledSystem => ({
      pids: clusters[i]!.processes.map(({ pid }) => pid!),
      call: number => elapsedMs(() => each[number % each.length]![kind](keyOf(number))),
    }),
  )
  const before = sentDatagrams()
  const round = await isolatedCalls(title, systems, calls)
  // etcd uses TCP.
  return { ...round, [`datagrams for each ${title}`]: [(sentDatagrams() - before) / calls, Number.NaN] }
}

/** The writes go one at a time, because V8 optimises the code of a batch only after thousands of batches. */
async function measureWarm(clusters: TlsServers[], clients: LoadClient[][]): Promise<Round> {
  if (warmUpWrites === 0) return {}
  await Promise.all(
    clients.map(async each => {
      for (let number = 0; number < warmUpWrites; number++) await each[number % each.length]!.write(keyOf(number))
    }),
  )
  return measureLoad(`write after ${warmUpWrites} others`, 'write', clusters, clients)
}

async function measureRound(): Promise<Round> {
  const clusters: TlsServers[] = []
  const clients: LoadClient[][] = SYSTEMS.map(() => [])
  const startsMs: number[] = []
  try {
    const idle = sleep(idleSeconds * 1000)
    for (const [i, system] of SYSTEMS.entries()) {
      const startedAt = performance.now()
      const servers = startTlsServers(system, folder, DEFAULT_MAX_LEASE_S, { flags })
      clusters.push(servers)
      for (const address of servers.addresses) {
        await untilListening(servers, address)
        const client = await openClient({ system, ca: secrets.ca, token: secrets.app.token }, address)
        clients[i]!.push(client)
        await client.write('first')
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
    await Promise.all(clients.flat().map(client => client.close()))
    await Promise.all(clusters.flatMap(({ processes }) => processes.map(child => end(child))))
  }
}

try {
  const rounds: Round[] = []
  while (rounds.length < roundCount) rounds.push(await measureRound())
  const load = `${calls} writes and ${calls} reads, one every ${CALL_INTERVAL_MS} ms, from ${idleSeconds} s after the start`
  const method = `medians of ${roundCount} rounds of ${load}`
  const table = tableOfRounds(['corosync-ts', 'etcd'], rounds)
  console.log(`${methodLine(method, ['etcd'])}\n\n${table}`)
  if (options.write) recordTable('everyday', method, table)
} finally {
  rmSync(folder, { recursive: true, force: true })
}
