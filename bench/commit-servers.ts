// Starts three etcd, ZooKeeper or NATS servers on loopback for bench/commit.ts. In: their data directory. Out: the
// leader's address, and the processes, which the caller must stop.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const IDS = [1, 2, 3]
const START_MS = 60_000
/** Where Debian has ZooKeeper's classes. */
const ZOOKEEPER_JAR = '/usr/share/java/zookeeper.jar'

export interface Servers {
  readonly processes: readonly ChildProcess[]
  /** The client addresses of the servers. */
  readonly addresses: readonly string[]
  /** Resolves with the address of the leader, once there is one. */
  leader(): Promise<string>
}

/** Returns the missing command or file, or undefined if this machine can run the system's servers. */
export function missingServer(system: 'etcd' | 'zookeeper' | 'nats'): string | undefined {
  const needed = { etcd: ['etcd', 'etcdctl'], zookeeper: ['java'], nats: ['nats-server'] }[system]
  const folders = (process.env.PATH ?? '').split(delimiter)
  const missing = needed.find(command => !folders.some(folder => existsSync(join(folder, command))))
  return missing ?? (system === 'zookeeper' && !existsSync(ZOOKEEPER_JAR) ? ZOOKEEPER_JAR : undefined)
}

function launch(directory: string, command: string, args: readonly string[]): ChildProcess {
  return spawn(command, args, { cwd: directory, stdio: 'ignore' })
}

async function until<T>(what: string, look: () => Promise<T | undefined>): Promise<T> {
  const end = performance.now() + START_MS
  while (performance.now() < end) {
    const found = await look().catch(() => undefined)
    if (found !== undefined) return found
    await sleep(100)
  }
  throw new Error(`${what} has no leader after ${START_MS / 1000} s`)
}

/** Sends a request and reads the response until the server closes the connection. */
function ask(port: number, question: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = ''
    const socket = connect(port, '127.0.0.1', () => socket.write(question))
    socket.on('data', data => {
      text += data
    })
    socket.on('error', reject)
    socket.on('close', () => resolve(text))
  })
}

/** The arguments of etcd member `id`, counted from 1. `peerUrls` has those of all members. */
export function etcdArguments(id: number, directory: string, clientUrl: string, peerUrls: readonly string[]): string[] {
  const peerUrl = peerUrls[id - 1]!
  return [
    ...['--name', `n${id}`, '--data-dir', `${directory}/${id}`],
    ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
    ...['--initial-cluster', peerUrls.map((url, i) => `n${i + 1}=${url}`).join()],
  ]
}

export interface EtcdServers extends Servers {
  /** Removes a member and its data. The result adds it again, and resolves when it serves a linearizable read. */
  remove(address: string): Promise<() => Promise<void>>
}

async function etcdctl(endpoints: readonly string[], ...args: string[]): Promise<string> {
  const env = { ...process.env, ETCDCTL_API: '3' }
  return (await promisify(execFile)('etcdctl', [...args, `--endpoints=${endpoints}`], { env })).stdout
}

/** With `tls`, which names files, the traffic of clients and between the servers is encrypted. */
export function startEtcd(
  directory: string,
  port: number,
  tls?: Readonly<Record<'cert' | 'key' | 'ca', string>>,
): EtcdServers {
  const scheme = tls ? 'https' : 'http'
  const clients = IDS.map(id => `127.0.0.1:${port + id}`)
  const peers = IDS.map(id => `${scheme}://127.0.0.1:${port + 10 + id}`)
  const start = (id: number, ...more: string[]): ChildProcess =>
    launch(directory, 'etcd', [
      ...etcdArguments(id, directory, `${scheme}://${clients[id - 1]}`, peers),
      ...(tls ? ['--cert-file', tls.cert, '--key-file', tls.key, '--peer-auto-tls'] : []),
      '--log-level',
      'error',
      ...more,
    ])
  const processes = IDS.map(id => start(id))
  return {
    processes,
    addresses: clients,
    async remove(address) {
      const i = clients.indexOf(address)
      const id = IDS[i]!
      // etcd refuses a change of members until they have been connected for some seconds.
      const member = (...args: string[]) => until('etcd', () => etcdctl(clients.toSpliced(i, 1), 'member', ...args))
      const line = (await member('list')).split('\n').find(each => each.includes(address))!
      if (processes[i]!.kill('SIGKILL')) await once(processes[i]!, 'exit')
      await member('remove', line.split(',')[0]!)
      rmSync(`${directory}/${id}`, { recursive: true })
      return async () => {
        await member('add', `n${id}`, `--peer-urls=${peers[i]}`)
        processes[i] = start(id, '--initial-cluster-state', 'existing')
        await until('etcd', () => etcdctl([address], 'get', 'k0'))
      }
    },
    leader: () =>
      until('etcd', async () => {
        const stdout = await etcdctl(clients, 'endpoint', 'status', '-w', 'json', ...(tls ? ['--cacert', tls.ca] : []))
        const all: { Endpoint: string; Status: { leader?: number; header: { member_id: number } } }[] =
          JSON.parse(stdout)
        if (all.length < IDS.length || all.some(({ Status }) => !Status.leader)) return undefined
        return all.find(({ Status }) => Status.leader === Status.header.member_id)?.Endpoint
      }),
  }
}

export function startZookeeper(directory: string, port: number): Servers {
  const servers = IDS.map(id => `server.${id}=127.0.0.1:${port + 10 + id}:${port + 20 + id}`)
  const processes = IDS.map(id => {
    mkdirSync(`${directory}/${id}`)
    writeFileSync(`${directory}/${id}/myid`, `${id}\n`)
    const settings = [
      'tickTime=2000',
      'initLimit=10',
      'syncLimit=5',
      `dataDir=${directory}/${id}`,
      'clientPortAddress=127.0.0.1',
      `clientPort=${port + id}`,
      'admin.enableServer=false',
      '4lw.commands.whitelist=srvr',
      ...servers,
    ]
    writeFileSync(`${directory}/${id}.cfg`, `${settings.join('\n')}\n`)
    const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain'
    return launch(directory, 'java', ['-cp', ZOOKEEPER_JAR, main, `${directory}/${id}.cfg`])
  })
  return {
    processes,
    addresses: IDS.map(id => `127.0.0.1:${port + id}`),
    leader: () =>
      until('ZooKeeper', async () => {
        const answers = await Promise.all(IDS.map(id => ask(port + id, 'srvr')))
        const modes = answers.map(answer => /Mode: (\w+)/.exec(answer)?.[1])
        return modes.every(Boolean) && modes.includes('leader')
          ? `127.0.0.1:${port + 1 + modes.indexOf('leader')}`
          : undefined
      }),
  }
}

export function startNats(directory: string, port: number): Servers {
  const routes = IDS.map(id => `nats://127.0.0.1:${port + 10 + id}`)
  const processes = IDS.map(id => {
    const settings = [
      `listen: 127.0.0.1:${port + id}`,
      `http: 127.0.0.1:${port + 20 + id}`,
      `server_name: n${id}`,
      `jetstream { store_dir: "${directory}/${id}" }`,
      `cluster { name: bench, listen: 127.0.0.1:${port + 10 + id}, routes: [${routes.join(', ')}] }`,
    ]
    writeFileSync(`${directory}/${id}.conf`, `${settings.join('\n')}\n`)
    return launch(directory, 'nats-server', ['-c', `${directory}/${id}.conf`])
  })
  return {
    processes,
    addresses: IDS.map(id => `127.0.0.1:${port + id}`),
    leader: () =>
      until('NATS', async () => {
        const answer = await fetch(`http://127.0.0.1:${port + 21}/jsz`)
        const { meta_cluster: cluster } = (await answer.json()) as {
          meta_cluster?: { leader?: string; cluster_size: number }
        }
        const leader = cluster?.cluster_size === IDS.length ? cluster.leader : undefined
        return leader ? `127.0.0.1:${port + Number(leader.slice(1))}` : undefined
      }),
  }
}
