// Clusters of embedded nodes and of etcd members on a testbed. Both acknowledge a write when a majority has stored it.
// In: the hosts. Out: a cluster that the faults can act on, with a writer.

import { fileURLToPath } from 'node:url'
import { type Host, type HostProcess, pause, type Testbed, until } from '../../test/support/testbed/testbed.js'
import type { Period } from '../comparison/outcome.js'
import { etcdArguments } from '../etcd.js'
import { linesOf, ready } from '../network.js'
import type { StoreRole, WriteOrder } from './store-process.js'
import type { Losses, SickCluster } from './systems.js'
import { type Writer, watchWriter } from './writer.js'

const PROCESS = fileURLToPath(new URL('./store-process.js', import.meta.url))
/** Each host has its own tmpfs here. On a shared disk, concurrent clusters would wait for each other's syncs. */
const STATE_DIRECTORY = '/dev/shm'
const START_MS = 60_000

function spawnRole(host: Host, role: StoreRole): HostProcess {
  return host.spawn(process.execPath, [PROCESS, JSON.stringify(role)])
}

abstract class StoreCluster implements SickCluster {
  readonly testbed: Testbed
  readonly nodes: readonly number[]
  protected readonly killed: Set<number> = new Set()
  /** Matches the log of a process that has begun to contact its peers. */
  protected abstract readonly startedLine: RegExp

  constructor(testbed: Testbed) {
    this.testbed = testbed
    this.nodes = testbed.hosts.map(({ index }) => index)
  }

  abstract recovered(): Promise<void>
  abstract lossesSeenBy(node: number, period: Period): Losses
  protected abstract launch(host: Host): HostProcess
  /** Resolves when the node has committed a write. */
  protected abstract serving(host: Host): Promise<unknown>
  protected abstract client(host: Host): HostProcess

  async form(quietMs: number): Promise<void> {
    await Promise.all(this.nodes.map(node => this.start(node)))
    await Promise.all(this.testbed.hosts.map(host => this.serving(host)))
    await pause(quietMs)
  }

  start(node: number): Promise<void> {
    const host = this.testbed.host(node)
    host.daemon = this.launch(host)
    return this.logged(host, this.startedLine)
  }

  async stop(node: number, signal: 'SIGKILL'): Promise<void> {
    this.killed.add(node)
    await this.testbed.host(node).daemon?.stop(signal)
  }

  startWriter(node: number, intervalMs: number): Promise<Writer> {
    const host = this.testbed.host(node)
    return watchWriter(host, file => {
      const client = this.client(host)
      client.child.stdin!.write(`${JSON.stringify({ file, intervalMs } satisfies WriteOrder)}\n`)
      return client
    })
  }

  expectRunning(): void {
    for (const { index, daemon } of this.testbed.hosts)
      if (daemon?.running === false && !this.killed.has(index))
        throw new Error(`node ${index} exited (${daemon.result})\n${daemon.stderr.slice(-1000)}`)
  }

  logs(): string {
    return this.testbed.hosts.map(({ index, daemon }) => `== node ${index}\n${daemon?.stderr ?? ''}`).join('')
  }

  async down(): Promise<void> {
    await Promise.allSettled(this.nodes.map(node => this.stop(node, 'SIGKILL')))
    await this.testbed.down()
  }

  protected async logged({ index, daemon }: Host, line: RegExp): Promise<void> {
    await until(`${line} in the log of node ${index}`, START_MS, () => {
      this.expectRunning()
      return line.test(daemon!.stderr) || undefined
    })
  }
}

export class EmbeddedCluster extends StoreCluster {
  protected readonly startedLine: RegExp = /A new membership/
  readonly #removesSlowNodes: boolean

  constructor(testbed: Testbed, removesSlowNodes: boolean) {
    super(testbed)
    this.#removesSlowNodes = removesSlowNodes
  }

  async recovered(): Promise<void> {
    const isComplete = ({ daemon }: Host): boolean =>
      linesOf(daemon!, 'ring').at(-1)?.slice(1).length === this.nodes.length
    await until('a ring of all nodes', START_MS, () => this.testbed.hosts.every(isComplete) || undefined)
  }

  lossesSeenBy(node: number, { fromMs, untilMs }: Period): Losses {
    const rings = linesOf(this.testbed.host(node).daemon!, 'ring')
      .filter(([atMs]) => atMs! >= fromMs && atMs! <= untilMs)
      .map(([, ...members]) => members)
    const isLost = (other: number): boolean => !this.killed.has(other) && rings.some(ring => !ring.includes(other))
    return { membersLost: this.nodes.filter(isLost).length }
  }

  protected launch(host: Host): HostProcess {
    const nodes = this.testbed.hosts.map(each => ({ nodeId: each.index, address: each.address() }))
    const config = { nodeId: host.index, nodes, ...(this.#removesSlowNodes && { removeSlowNodes: true }) }
    return spawnRole(host, { config, stateDir: STATE_DIRECTORY, encryption: false })
  }

  protected serving(host: Host): Promise<void> {
    return ready(host.daemon!)
  }

  protected client(host: Host): HostProcess {
    return host.daemon!
  }
}

const clientUrl = (host: Host): string => `http://${host.address()}:2379`

export class EtcdCluster extends StoreCluster {
  protected readonly startedLine: RegExp = /started (remote )?peer/
  readonly #leader: Host

  constructor(testbed: Testbed, leader: number) {
    super(testbed)
    this.#leader = testbed.host(leader)
  }

  /** Also moves the leadership. An earlier move could be undone by an election while other clusters start. */
  async recovered(): Promise<void> {
    const [, id] = (await this.#etcdctl([this.#leader], 'endpoint', 'status')).split(', ')
    await this.#etcdctl(this.testbed.hosts, 'move-leader', id!)
  }

  /** etcd never removes a member by itself. */
  lossesSeenBy(): Losses {
    return {}
  }

  protected launch(host: Host): HostProcess {
    const peers = this.testbed.hosts.map(each => `http://${each.address()}:2380`)
    return host.spawn('etcd', etcdArguments(host.index, STATE_DIRECTORY, clientUrl(host), peers))
  }

  protected serving(host: Host): Promise<void> {
    return this.logged(host, /ready to serve client requests/)
  }

  protected client(host: Host): HostProcess {
    return spawnRole(host, { etcdUrl: clientUrl(host) })
  }

  async #etcdctl(hosts: readonly Host[], ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#leader.run('etcdctl', [`--endpoints=${hosts.map(clientUrl)}`, ...args])
    if (code !== 0) throw new Error(`etcdctl ${args.join(' ')} failed: ${stderr}`)
    return stdout
  }
}
