// corosync-services: who holds what of the things that programs share, and the host that keeps their state while no
// program runs (docs/sharing.md). In: options. Out: a list for people or, with --json, for programs; an exit status.

import { setTimeout as pause } from 'node:timers/promises'
import { SHARED_GROUP_PREFIX } from '../engine/services/cpg/group-watch.js'
import type { Cluster } from '../library/cluster.js'
import { connect } from '../library/connect.js'
import type { AnyServiceReplica } from '../library/coordination/backend/service-replica.js'
import { CoordinationServer } from '../library/coordination/server.js'
import { nodesInWords } from '../library/core/members.js'
import { EAGER_SERVICES, keepReplica, usedServices } from '../library/services.js'
import { getopt } from './getopt.js'
import { doubtLines, onlyNamed, overviewLines } from './services/lines.js'
import { overviewOf } from './services/overview.js'
import { deleteSharedCounts, publishSharedCounts } from './services/shared-counts.js'
import { Failure, statusOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-services'
const SERVE = 'serve'
/** Root and its group. */
const SOCKET_MODE = '660'
/** How often the host looks for services that other nodes have begun to use, and tells the daemon what there is. */
const LOOK_MS = 2000

const USAGE = `usage: ${PROGRAM} [--json] [NAME]   list what programs share, such as locks and queues: all, or of that name
       ${PROGRAM} --begin           let it continue without nodes that will not come; what only they know is lost
       ${PROGRAM} serve [options]   keep it for the programs of this host, also while none runs, until SIGTERM

options of serve:
  --socket PATH   where programs find it (/run/corosync-services.sock)
  --mode MODE     who may use it: the mode of the socket (${SOCKET_MODE})

exit status: 0, or 1 with a message, also where the list may be out of date`

export function servicesTool(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  const isServing = args[0] === SERVE
  const { options, operands } = getopt(PROGRAM, isServing ? args.slice(1) : args, {
    short: 'h',
    long: isServing ? { help: 'h' } : { help: 'h', json: 'json', begin: 'begin' },
    ...(isServing ? { longWithArgument: ['socket', 'mode'] } : {}),
  })
  let path: string | undefined
  let mode = SOCKET_MODE
  let json = false
  let isOrder = false
  for (const { name, value } of options) {
    if (name === '?') throw new Failure(`${value}\n${USAGE}`)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'json') json = true
    if (name === 'begin') isOrder = true
    if (name === 'socket') path = value
    if (name === 'mode') mode = value
  }
  const [name, extra] = isServing ? [undefined, ...operands] : operands
  if (extra !== undefined) throw new Failure(`${PROGRAM}: unexpected argument: '${extra}'\n${USAGE}`)
  if (isOrder && (json || name !== undefined)) throw new Failure(`${PROGRAM}: --begin stands alone\n${USAGE}`)
  if (!/^[0-7]{3,4}$/.test(mode)) throw new Failure(`${PROGRAM}: --mode must be like ${SOCKET_MODE}, not '${mode}'`)
  const cluster = await connect()
  try {
    if (isServing) await serve(cluster, path, Number.parseInt(mode, 8), terminal)
    else if (isOrder) await begin(cluster, terminal)
    else await list(cluster, name, json, terminal)
    return 0
  } finally {
    await cluster.close()
  }
}

async function serve(cluster: Cluster, chosen: string | undefined, mode: number, terminal: Terminal): Promise<void> {
  const path = chosen ?? cluster.context.serverSocket
  if (path === undefined) throw new Failure(`${PROGRAM}: --socket is missing`)
  // This process is the server, so it holds the replicas itself.
  cluster.context.serverSocket = undefined
  const replicas = new Map<string, AnyServiceReplica>()
  const replicaOf = async (service: string): Promise<AnyServiceReplica | undefined> => {
    const replica = await keepReplica(cluster, service)
    if (replica !== undefined) replicas.set(service, replica)
    return replica
  }
  const host = new CoordinationServer({
    path,
    mode,
    replicaOf,
    log: line => terminal.err(`${PROGRAM}: ${line}`),
  })
  const stopped = new AbortController()
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => stopped.abort())
  let lost: Error | undefined
  cluster.once('end', error => {
    lost = error
    stopped.abort()
  })
  await host.listen().catch(error => {
    throw new Failure(`${PROGRAM}: cannot listen at ${path}: ${(error as Error).message}`)
  })
  terminal.out(`serves programs at ${path}`)
  for (const service of EAGER_SERVICES) await replicaOf(service)
  while (!stopped.signal.aborted) {
    for (const service of await usedServices(cluster).catch(() => [])) await replicaOf(service)
    // Metrics are no reason to end.
    await publishSharedCounts(cluster, replicas).catch(() => {})
    await pause(LOOK_MS, undefined, { signal: stopped.signal }).catch(() => {})
  }
  await host.close()
  if (lost !== undefined) throw new Failure(`${PROGRAM}: ${lost.message}`)
  await deleteSharedCounts(cluster).catch(() => {})
}

async function begin(cluster: Cluster, terminal: Terminal): Promise<void> {
  // The state would be gone with this program.
  const keepers = new Map<string, number[]>()
  for (const { group, nodeId } of await cluster.cpg.processes()) {
    if (group.startsWith(SHARED_GROUP_PREFIX)) keepers.set(group, [...(keepers.get(group) ?? []), nodeId])
  }
  for (const [group, nodes] of keepers) {
    if (nodes.includes(cluster.nodeId)) continue
    const words = `no program on this node keeps ${group.slice(SHARED_GROUP_PREFIX.length)}`
    throw new Failure(`${PROGRAM}: ${words}: run this on ${nodesInWords([...new Set(nodes)])}`)
  }
  const begun = await cluster.beginShared()
  for (const service of begun) terminal.out(`${service}: continue without the nodes that are missing`)
  if (begun.length === 0) terminal.out('nothing waits for missing nodes')
}

async function list(cluster: Cluster, name: string | undefined, json: boolean, terminal: Terminal): Promise<void> {
  const overview = onlyNamed(await overviewOf(cluster), name)
  if (json) terminal.out(JSON.stringify({ schema: 'corosync-services/1', ...overview }, null, 2))
  else for (const line of overviewLines(overview, name)) terminal.out(line)
  const doubts = doubtLines(overview.uncertain).map(line => `${PROGRAM}: ${line}`)
  if (doubts.length > 0) throw new Failure(doubts.join('\n'))
}
