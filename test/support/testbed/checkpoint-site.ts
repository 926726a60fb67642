// Hosts that each run a daemon, a coordination server and a client that keeps a checkpoint, and that can lose power.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { THIS_BUILD } from '../releases/release.js'
import { SERVICE_TIMERS, type ServiceCluster } from './service-cluster.js'
import { type HostProcess, until } from './testbed.js'

const CLIENT = fileURLToPath(new URL('../saforum/checkpoint-process.js', import.meta.url))
const CHANGE_MS = 40_000
/** For polls that start a tool. */
const TOOL_POLL_MS = 200

interface Running {
  readonly server: HostProcess
  readonly client: HostProcess
  /** A process that has lost a lock may not change checkpoints, so locks get a process of their own. */
  locker?: HostProcess
  readonly all: HostProcess[]
}

/** Replaces the files of all nodes with the example of the 1.x manual. `lines` go into its totem section. */
export function writeOldFiles(cluster: ServiceCluster, lines: (node: number) => string, more = ''): void {
  for (const node of cluster.nodes) {
    const { configFile, logFile } = cluster.host(node)
    writeFileSync(
      configFile,
      `compatibility: whitetank\ntotem {\n  version: 2\n  secauth: off\n  threads: 0\n${SERVICE_TIMERS}${lines(node)}\n}\n` +
        `logging {\n  to_stderr: no\n  to_logfile: yes\n  logfile: ${logFile}\n  to_syslog: no\n}\n` +
        `system {\n  sched_rr: no\n}\n${more}\n`,
    )
  }
}

export class CheckpointSite {
  readonly cluster: ServiceCluster
  /** The build that a node boots next, if not this one. */
  readonly builds = new Map<number, string>()
  readonly #hasDevice: boolean
  readonly #running = new Map<number, Running>()

  constructor(cluster: ServiceCluster, hasDevice = false) {
    this.cluster = cluster
    this.#hasDevice = hasDevice
  }

  /** Resolves when the processes of these nodes have started. */
  async boot(...nodes: readonly number[]): Promise<void> {
    await Promise.all(nodes.map(node => this.#boot(node)))
  }

  async #boot(node: number): Promise<void> {
    const { cluster } = this
    const host = cluster.host(node)
    host.heal()
    cluster.start(node, this.builds.has(node) ? [process.execPath, this.#program(node, 'corosync')] : undefined)
    await this.#until(`daemon ${node}`, () => cluster.log(node).includes('ready to provide service'))
    const device = this.#hasDevice ? [host.spawn('corosync-qdevice', ['-f'])] : []
    const server = host.spawn(process.execPath, [this.#program(node, 'corosync-services'), 'serve'])
    await until(
      `server ${node}`,
      CHANGE_MS,
      () => / at \/run\//.exec(server.stdout) ?? undefined,
      () => server.stderr,
    )
    const client = host.spawn(process.execPath, [CLIENT])
    this.#running.set(node, { server, client, all: [client, server, ...device, cluster.daemon(node)] })
  }

  #program(node: number, name: string): string {
    return join(this.builds.get(node) ?? THIS_BUILD, 'bin', name)
  }

  /** Cuts the link before killing the processes, so that the other nodes get no notice. */
  async cutPower(node: number): Promise<void> {
    this.cluster.host(node).cut()
    await Promise.all(this.#running.get(node)!.all.map(each => each.stop('SIGKILL')))
    this.#running.delete(node)
  }

  async shutDown(node: number): Promise<void> {
    for (const each of this.#running.get(node)!.all) await each.stop()
    this.#running.delete(node)
  }

  /** The log of the node's coordination server. */
  log(node: number): string {
    const { stdout = '', stderr = '' } = this.#running.get(node)?.server ?? {}
    return stdout + stderr
  }

  async clientWarns(node: number, pattern: RegExp): Promise<void> {
    await this.#until(`node ${node} to warn ${pattern}`, () => pattern.test(this.#running.get(node)!.client.stderr))
  }

  /** One attempt; see checkpoint-process.ts. */
  async ask(node: number, request: string): Promise<string> {
    const running = this.#running.get(node)!
    if (request === 'lock' && running.locker === undefined) {
      running.locker = this.cluster.host(node).spawn(process.execPath, [CLIENT])
      running.all.unshift(running.locker)
    }
    const client = request === 'lock' || request === 'dispatch' ? running.locker! : running.client
    const from = client.stdout.length
    client.child.stdin!.write(`${request}\n`)
    await this.#until(`node ${node} to reply to "${request}"`, () => client.stdout.includes('\n', from))
    return client.stdout.slice(from).trim()
  }

  /** Retries until the write is acknowledged. */
  async write(node: number, text: string): Promise<void> {
    await this.#until(`node ${node} to write`, async () => (await this.ask(node, `write ${text}`)).startsWith('ok'))
  }

  /** Retries until the lock is granted. */
  async lock(node: number): Promise<void> {
    await this.#until(`node ${node} to get the lock`, async () => (await this.tryLock(node)) === 'granted')
  }

  /** The result of the first request that is decided: `granted` or `busy`. */
  tryLock(node: number): Promise<string> {
    const request = async () => /^ok (.*)/.exec(await this.ask(node, 'lock'))?.[1]
    return until(`node ${node} to decide on the lock`, CHANGE_MS, request, () => this.#logs())
  }

  /** The result of the first read that succeeds. */
  read(node: number): Promise<string> {
    const read = async () => /^ok (.*)/.exec(await this.ask(node, 'read'))?.[1]
    return until(`node ${node} to read`, CHANGE_MS, read, () => this.#logs())
  }

  /** Waits until the node has the text. */
  async reads(node: number, text: string): Promise<void> {
    await this.#until(`node ${node} to read "${text}"`, async () => (await this.ask(node, 'read')) === `ok ${text}`)
  }

  /** Waits until the node holds the state and votes, so that the other one may fail. */
  async ready(node: number): Promise<void> {
    const args = [this.#program(node, 'corosync-services'), '--ready', '--timeout', `${CHANGE_MS / 1000}`]
    const { code, stderr } = await this.cluster.host(node).run(process.execPath, args, 2 * CHANGE_MS)
    if (code !== 0) throw new Error(`node ${node} is not ready: ${stderr}${this.#logs()}`)
  }

  async logs(node: number, pattern: RegExp): Promise<void> {
    await this.#until(`node ${node} to log ${pattern}`, () => pattern.test(this.log(node)))
  }

  /** Waits until the node counts this many votes, and has quorum. */
  async hasVotes(node: number, total: number): Promise<void> {
    const wanted = new RegExp(`^Quorate: +Yes$[^]*^Total votes: +${total}$`, 'm')
    const status = () => this.cluster.host(node).run('corosync-quorumtool', ['-s'])
    await this.#until(`${total} votes on node ${node}`, async () => wanted.test((await status()).stdout), TOOL_POLL_MS)
  }

  async #until(what: string, isDone: () => boolean | Promise<boolean>, everyMs = 20): Promise<void> {
    const look = async () => (await isDone()) || undefined
    await until(what, CHANGE_MS, look, () => this.#logs(), everyMs)
  }

  #logs(): string {
    const tail = (node: number, { client }: Running) =>
      `\nnode ${node} (daemon: ${this.cluster.daemon(node).result ?? 'running'}): ${client.stdout.slice(-40)}${client.stderr}${this.log(node).slice(-1500)}${this.cluster.log(node).slice(-500)}`
    return [...this.#running].map(([node, running]) => tail(node, running)).join('')
  }
}
