// Starts three etcd servers on loopback. In: their data directory. Out: the
// leader's address, and the processes, which the caller must stop.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const IDS = [1, 2, 3]
const START_MS = 60_000

export interface EtcdServers {
  readonly processes: readonly ChildProcess[]
  /** The client addresses of the servers. */
  readonly addresses: readonly string[]
  /** Resolves with the address of the leader, once there is one. */
  leader(): Promise<string>
  /** Starts the server with that index after it has exited. */
  startAgain(index: number): void
  /** Removes a member and its data. The result adds it again, and resolves when it serves a linearizable read. */
  remove(address: string): Promise<() => Promise<void>>
}

/** Returns the first command that is not installed, if any. */
export function missingCommand(commands: readonly string[] = ['etcd', 'etcdctl']): string | undefined {
  const folders = (process.env.PATH ?? '').split(delimiter)
  return commands.find(command => !folders.some(folder => existsSync(join(folder, command))))
}

function launch(directory: string, command: string, args: readonly string[]): ChildProcess {
  return spawn(command, args, { cwd: directory, stdio: 'ignore' })
}

async function until<T>(look: () => Promise<T | undefined>): Promise<T> {
  const end = performance.now() + START_MS
  while (performance.now() < end) {
    const found = await look().catch(() => undefined)
    if (found !== undefined) return found
    await sleep(100)
  }
  throw new Error(`etcd has no leader after ${START_MS / 1000} s`)
}

export type TlsFiles = Readonly<Record<'cert' | 'key' | 'ca', string>>

export function etcdTlsArguments({ cert, key }: TlsFiles): string[] {
  return ['--cert-file', cert, '--key-file', key, '--peer-auto-tls']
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

async function etcdctl(endpoints: readonly string[], ...args: string[]): Promise<string> {
  const env = { ...process.env, ETCDCTL_API: '3' }
  return (await promisify(execFile)('etcdctl', [...args, `--endpoints=${endpoints}`], { env })).stdout
}

/** With `tls`, which names files, the traffic of clients and between the servers is encrypted. */
export function startEtcd(directory: string, port: number, tls?: TlsFiles): EtcdServers {
  const scheme = tls ? 'https' : 'http'
  const clients = IDS.map(id => `127.0.0.1:${port + id}`)
  const peers = IDS.map(id => `${scheme}://127.0.0.1:${port + 10 + id}`)
  const start = (id: number, ...more: string[]): ChildProcess =>
    launch(directory, 'etcd', [
      ...etcdArguments(id, directory, `${scheme}://${clients[id - 1]}`, peers),
      ...(tls ? etcdTlsArguments(tls) : []),
      '--log-level',
      'error',
      ...more,
    ])
  const processes = IDS.map(id => start(id))
  return {
    processes,
    addresses: clients,
    startAgain(index) {
      processes[index] = start(IDS[index]!)
    },
    async remove(address) {
      const i = clients.indexOf(address)
      const id = IDS[i]!
      // etcd refuses a change of members until they have been connected for some seconds.
      const member = (...args: string[]) => until(() => etcdctl(clients.toSpliced(i, 1), 'member', ...args))
      const line = (await member('list')).split('\n').find(each => each.includes(address))!
      if (processes[i]!.kill('SIGKILL')) await once(processes[i]!, 'exit')
      await member('remove', line.split(',')[0]!)
      rmSync(`${directory}/${id}`, { recursive: true })
      return async () => {
        await member('add', `n${id}`, `--peer-urls=${peers[i]}`)
        processes[i] = start(id, '--initial-cluster-state', 'existing')
        await until(() => etcdctl([address], 'get', 'k0'))
      }
    },
    leader: () =>
      until(async () => {
        const stdout = await etcdctl(clients, 'endpoint', 'status', '-w', 'json', ...(tls ? ['--cacert', tls.ca] : []))
        const all: { Endpoint: string; Status: { leader?: number; header: { member_id: number } } }[] =
          JSON.parse(stdout)
        if (all.length < IDS.length || all.some(({ Status }) => !Status.leader)) return undefined
        return all.find(({ Status }) => Status.leader === Status.header.member_id)?.Endpoint
      }),
  }
}
