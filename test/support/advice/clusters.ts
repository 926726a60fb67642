// Random clusters of each kind, whose hosts stop and start as a whole. In: a kind, and random numbers. Out: the health
// check on each host, and whether the running hosts have quorum and serve.

import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { makeSecrets } from '../access/secrets.js'
import { healthOn, toolOn } from '../testbed/health.js'
import { ServiceCluster } from '../testbed/service-cluster.js'
import type { Host, HostProcess } from '../testbed/testbed.js'

export const KINDS = ['daemons', 'quorum device', 'coordination servers', 'failover', 'corosync-node'] as const
export type ClusterKind = (typeof KINDS)[number]
export type Pick = <Item>(items: readonly Item[]) => Item

const TIMERS = '  token: 3000\n  token_coefficient: 0\n'

interface Layout {
  readonly title: string
  /** Starts the programs of a host, in the order in which a boot would. */
  boot(host: Host): Promise<readonly HostProcess[]>
  /** The options with which a tool on the host reaches its server. */
  target?(host: Host): readonly string[]
  /** True if the services that are in use work on that host. */
  serves?(host: Host): Promise<boolean>
  /** True if plain `health` has a reason to warn of the set-up. */
  readonly isFlawed?: boolean
}

function start(host: Host, program: string, args: readonly string[], variables = {}): HostProcess {
  const file = fileURLToPath(new URL(`../../../../bin/${program}`, import.meta.url))
  return host.spawn(process.execPath, [file, ...args], { ...process.env, ...variables })
}

async function succeeds(host: Host, program: string, ...args: readonly string[]): Promise<boolean> {
  return (await toolOn(host, program, ...args)).code === 0
}

/** The other programs of a host need a running daemon. */
async function startDaemon(host: Host, variables = {}): Promise<HostProcess> {
  const daemon = start(host, 'corosync', ['-f', '-c', host.configFile], variables)
  while (daemon.result === undefined && (await host.joinedNodes()).length === 0);
  return daemon
}

function layoutOf(kind: ClusterKind, cluster: ServiceCluster, pick: Pick, arbiter: number): Layout {
  const { nodes } = cluster
  const { directory } = cluster.host(1)
  switch (kind) {
    case 'daemons':
      return { title: '', boot: async host => [await startDaemon(host)] }
    case 'quorum device':
      return {
        title: `corosync-qnetd on host ${arbiter}`,
        isFlawed: nodes.includes(arbiter),
        boot: async host => [
          ...(host.index === arbiter ? [host.spawn('corosync-qnetd', ['-f', '-s', 'off'])] : []),
          ...(nodes.includes(host.index) ? [await startDaemon(host), host.spawn('corosync-qdevice', ['-f'])] : []),
        ],
      }
    case 'coordination servers': {
      const isUsed = pick([true, false])
      return {
        title: isUsed ? 'with data' : 'unused',
        boot: async host => [await startDaemon(host), start(host, 'corosync-services', ['serve'])],
        serves: async host => !isUsed || succeeds(host, 'corosync-services', 'set', 'm', 'k', 'v'),
      }
    }
    case 'failover': {
      const names = nodes.slice(0, pick([1, 2, nodes.length])).map(node => `n${node}`)
      const file = join(directory, 'amf.conf')
      const service = `service = web {\nnodes = ${names.join(' ')}\ncomponent = server {\nrun = /bin/sleep 100000\n}\n}`
      writeFileSync(file, `fencing = none\n${service}\n`)
      for (const node of nodes) appendFileSync(cluster.host(node).configFile, 'amf {\nmode: enabled\n}\n')
      return {
        title: `a service on ${names.join(' ')}`,
        boot: async host => [await startDaemon(host, { COROSYNC_AMF_CONFIG_FILE: file })],
        serves: async host => /^(OK|WARNING)/.test((await toolOn(host, 'corosync-amf', 'check')).stdout),
      }
    }
    case 'corosync-node': {
      const addresses = nodes.map(node => cluster.host(node).address())
      const { admin, listen } = makeSecrets(join(directory, 'secrets'), addresses)
      const target = (host: Host): string[] => ['--credential-file', admin.file, '--server', `${host.address()}:5410`]
      return {
        title: '',
        target,
        boot: async host => [
          start(host, 'corosync-node', [
            ...['--node-id', `${host.index}`, '--nodes', addresses.join(), '--secrets-dir', listen.secretsDir],
            ...['--state-dir', join(host.directory, 'node'), '--listen', `${host.address()}:5410`],
          ]),
        ],
        serves: host => succeeds(host, 'corosync-services', 'set', ...target(host), 'm', 'k', 'v'),
      }
    }
  }
}

export class AdvisedCluster {
  readonly title: string
  readonly isFlawed: boolean
  readonly #cluster: ServiceCluster
  readonly #layout: Layout
  readonly #programs = new Map<number, readonly HostProcess[]>()

  static async create(kind: ClusterKind, pick: Pick): Promise<AdvisedCluster> {
    const count = pick(kind === 'quorum device' ? [2, 2, 4] : [3, 2, 3, 4])
    const arbiter = kind === 'quorum device' ? pick([1, count + 1]) : 0
    const net = `host: 10.77.0.${arbiter}\nalgorithm: ffsplit\ntls: off`
    const options = count === 2 ? ['', 'two_node: 1', 'two_node: 1'] : ['', 'auto_tie_breaker: 1', 'wait_for_all: 1']
    const quorum =
      arbiter > 0
        ? `device {\nmodel: net\nvotes: 1\ntimeout: 3000\nsync_timeout: 5000\nnet {\n${net}\n}\n}`
        : pick(kind === 'corosync-node' ? [''] : options)
    const config = { transport: 'knet', totem: TIMERS, quorum } as const
    const cluster = await ServiceCluster.create(Array(count).fill('ours'), config, { moreHosts: 1 })
    const layout = layoutOf(kind, cluster, pick, arbiter)
    const title = [kind, `${count} nodes`, arbiter > 0 ? '' : quorum, layout.title].filter(text => text !== '')
    const advised = new AdvisedCluster(cluster, layout, title.join(', '))
    if (arbiter > count) await advised.boot(arbiter)
    return advised
  }

  private constructor(cluster: ServiceCluster, layout: Layout, title: string) {
    this.#cluster = cluster
    this.#layout = layout
    this.title = title
    this.isFlawed = layout.isFlawed === true
  }

  get nodes(): readonly number[] {
    return this.#cluster.nodes
  }

  get running(): readonly number[] {
    return this.nodes.filter(node => this.#programs.has(node))
  }

  async boot(node: number): Promise<void> {
    this.#programs.set(node, await this.#layout.boot(this.#cluster.host(node)))
  }

  /** SIGTERM stops the programs one by one, as a shutdown does. */
  async stop(node: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const programs = this.#programs.get(node)!.toReversed()
    this.#programs.delete(node)
    if (signal === 'SIGKILL') await Promise.all(programs.map(program => program.stop(signal)))
    else for (const program of programs) await program.stop(signal)
  }

  health(node: number, ...args: readonly string[]): Promise<string> {
    const host = this.#cluster.host(node)
    return healthOn(host, ...(this.#layout.target?.(host) ?? []), ...args)
  }

  /** True if the node is in a quorate ring of exactly the running nodes, and its services work. */
  async works(node: number): Promise<boolean> {
    const host = this.#cluster.host(node)
    if (this.#layout.target === undefined) {
      const { stdout } = await host.run('corosync-quorumtool', ['-s'])
      if (!new RegExp(`^Nodes: +${this.running.length}\\n.*^Quorate: +Yes`, 'ms').test(stdout)) return false
    }
    return (await this.#layout.serves?.(host)) ?? true
  }

  down(): Promise<void> {
    return this.#cluster.down()
  }
}
