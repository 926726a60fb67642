// One cluster of the recovery benchmark: three nodes with a manager and a service, a client, and hosts that boot again
// after a reset. It observes the hosts through /proc, so it starts no tools and does not depend on the manager's view.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { findProcesses, hasAddress } from '../../test/support/failover/observer.js'
import { ADDRESS, CLIENT, RedisSite } from '../../test/support/failover/redis-site.js'
import { pause, until } from '../../test/support/testbed/testbed.js'
import { availabilityManager, type Manager, pacemakerManager } from './managers.js'
import { SERVER_LOG, SERVICES, type Service } from './services.js'

const CLIENT_PROGRAM = fileURLToPath(new URL('client.js', import.meta.url))
export const REQUEST_MS = 100
export const SETUP_MS = 90_000
export const BOOT_MS = 10_000
/** A node on which the start fails has the address only briefly. */
const ADDRESS_POLL_MS = 25
const PROCESS_POLL_MS = 200

export class Cluster {
  readonly site: RedisSite
  readonly service: Service
  readonly manager: Manager
  /** When the client has received replies. All times come from `Date.now()`. */
  readonly repliesMs: number[] = []
  /** The nodes that have had the address, in order. */
  readonly route: number[] = []
  /** The hosts that do not boot again. */
  readonly dead: Set<number> = new Set()
  /** True once two hosts have had processes of the server at the same time, even frozen ones. */
  hadTwoCopies = false
  /** When the latest boot completes, which may be in the future. */
  bootedMs = 0
  readonly #serviceName: string
  readonly #boots = new Map<number, NodeJS.Timeout>()
  readonly #polls: readonly NodeJS.Timeout[]

  /** `bin` is the folder with our daemon and tools. Without it, the manager is Pacemaker. */
  static async create(serviceName: string, bin: string | undefined): Promise<Cluster> {
    const site = await RedisSite.create('three nodes', {
      boot: host => cluster.#bootLater(host.index),
      bin: bin ?? '/usr/sbin',
    })
    const cluster: Cluster = new Cluster(site, serviceName, bin === undefined ? pacemakerManager : availabilityManager)
    return cluster
  }

  private constructor(site: RedisSite, serviceName: string, manage: typeof availabilityManager) {
    this.site = site
    this.#serviceName = serviceName
    this.service = SERVICES[serviceName]!
    this.manager = manage(site, this.service)
    site.observer.close()
    site.power.onPowerCut = node => clearTimeout(this.#boots.get(node))
    this.#polls = [
      setInterval(() => this.#observeAddress(), ADDRESS_POLL_MS),
      setInterval(() => this.#observeProcesses(), PROCESS_POLL_MS),
    ]
  }

  /** Installs the server on all nodes, and starts the client. */
  async install(): Promise<void> {
    const { site, service } = this
    const archive = `${site.testbed.directory}/srv.tar`
    await this.onAll(`for each in /srv /var/lib/nginx /var/log/nginx; do mount -t tmpfs -o mode=755 own $each; done
chown ${service.user} /srv`)
    await this.asUser(1, service.install)
    await site.sh(1, `tar -C /srv -cf ${archive} .`)
    await this.onAll(`tar -C /srv -xf ${archive}`)
    const client = site
      .host(CLIENT)
      .spawn(process.execPath, [CLIENT_PROGRAM, ADDRESS, this.#serviceName, `${REQUEST_MS}`])
    createInterface(client.child.stdout!).on('line', line => this.repliesMs.push(Number(line)))
  }

  async start(): Promise<void> {
    await Promise.all(this.site.nodes.map(node => this.#boot(node)))
  }

  async onAll(script: string): Promise<void> {
    await Promise.all(this.site.nodes.map(node => this.site.sh(node, script)))
  }

  async asUser(node: number, script: string): Promise<void> {
    const { user } = this.service
    const args = [`--reuid=${user}`, `--regid=${user}`, '--init-groups', 'sh', '-ec', script]
    const { code, stderr } = await this.site.host(node).run('setpriv', args, SETUP_MS)
    assert.equal(code, 0, `${script}\n${stderr}`)
  }

  /** The pids of the server, within the PID namespace of its host. */
  processes(node: number): string[] {
    return findProcesses(this.site.host(node), 'cmdline', this.service.title)
  }

  async signal(node: number, signal: 'KILL' | 'STOP'): Promise<void> {
    const pids = this.processes(node)
    assert.ok(pids.length > 0, `the server does not run on n${node}`)
    // A process that serves one connection may have exited meanwhile.
    await this.site.sh(node, `kill -${signal} ${pids.join(' ')} || :`)
  }

  /** Resolves shortly after the next run of the monitor, which is the only local client. */
  async afterMonitor(node: number): Promise<void> {
    const file = `/proc/${this.site.host(node).pid}/root${SERVER_LOG}`
    const count = (): number => readFileSync(file, 'latin1').split(/127\.0\.0\.1|\[local\]|redis\.sock/).length
    const before = count()
    await until('a run of the monitor', SETUP_MS, () => count() > before || undefined)
    await pause(300)
  }

  async down(): Promise<void> {
    for (const timer of [...this.#polls, ...this.#boots.values()]) clearTimeout(timer)
    await this.site.down()
  }

  async #boot(node: number): Promise<void> {
    await this.site.sh(node, `install -d -o ${this.service.user} /run/${this.#serviceName}`)
    await this.manager.start(node)
  }

  #bootLater(node: number): void {
    if (this.dead.has(node)) return
    this.bootedMs = Date.now() + BOOT_MS
    this.#boots.set(
      node,
      setTimeout(() => this.#boot(node), BOOT_MS),
    )
  }

  #observeAddress(): void {
    const last = this.route.at(-1)
    if (last !== undefined && hasAddress(this.site.host(last), ADDRESS)) return
    this.route.push(...this.site.holders.filter(node => node !== last))
  }

  #observeProcesses(): void {
    const running = this.site.nodes.filter(node => this.processes(node).length > 0)
    // The hosts are read one after another, so the first one must still run the server.
    if (running.length > 1 && this.processes(running[0]!).length > 0) this.hadTwoCopies = true
  }
}
