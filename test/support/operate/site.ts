// The machines of docs/how-to/operations.md in a testbed: one for the administrator and the clients, and a pool of
// hosts for nodes. In: commands, power cuts and changes of address. It knows nothing of the cluster.

import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PageShell } from '../testbed/page-shell.js'
import { type Host, Testbed } from '../testbed/testbed.js'

export const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
/** The builds are mounted here, because the user corosync-node may not be able to reach the clone. */
export const BUILDS = { current: '/usr/local/lib/corosync-ts', previous: '/usr/local/lib/previous' }
const STAND_INS = 'test/support/operate/bin'
const HOST_PATH = `${BUILDS.current}/${STAND_INS}:/usr/local/lib/installed/bin:/usr/local/lib/node:/usr/sbin:/usr/bin:/sbin:/bin`
const CLIENT_ADDRESS = '192.0.2.100'
/** A command that takes longer has not ended. */
const COMMAND_MS = 120_000

/** How the nodes are listed. With `debian`, they have names, and each host resolves its own to 127.0.1.1. */
export const NAMINGS = ['addresses', 'names', 'debian'] as const
export type Naming = (typeof NAMINGS)[number]

export interface Interruption {
  readonly signal: 'INT' | 'KILL'
  readonly afterMs: number
}

export interface Outcome {
  readonly isOk: boolean
  readonly stdout: string
  /** The command, its output and its exit status. */
  readonly report: string
}

export interface SiteOptions {
  readonly hosts: number
  readonly naming: Naming
  readonly leaseMs: number
  /** The folder of an earlier release, which the first hosts then have. */
  readonly previousBuild: string | undefined
}

export class Machine {
  readonly host: Host
  /** The working directory of its shells. */
  readonly home: string
  /** What the operator calls it: a host name, or its address. */
  name = ''
  address = ''
  hasPower = false
  readonly #site: OperatorSite

  constructor(site: OperatorSite, host: Host) {
    this.#site = site
    this.host = host
    this.home = join(host.directory, 'home')
    mkdirSync(this.home)
  }

  get journal(): string {
    const path = join(this.host.directory, 'run/journal')
    return existsSync(path) ? readFileSync(path, 'utf8') : ''
  }

  /** Runs commands as if they were pasted into a shell, so a failure stops nothing by itself. */
  async attempt(
    script: string,
    interruption: Interruption = { signal: 'KILL', afterMs: COMMAND_MS },
  ): Promise<Outcome> {
    const limit = ['-s', interruption.signal, '-k', '10', `${interruption.afterMs / 1000}`]
    const env = { PATH: HOST_PATH, HOME: this.home }
    const shell = this.host.spawn('timeout', [...limit, 'bash', '--norc', '-c', `cd\n${script}`], env)
    const status = await shell.exited
    const report = `${this.name}$ ${script.trim()}\n${shell.stdout.slice(-3000)}${shell.stderr.slice(-3000)}[${status}]\n`
    return { isOk: status === 0, stdout: shell.stdout, report }
  }

  /** Stops at the first command that fails, and returns the standard output. */
  async run(script: string): Promise<string> {
    const { isOk, stdout, report } = await this.attempt(`set -e\n${script}`)
    assert.ok(isOk, report)
    return stdout
  }

  /** Copies a file or folder of the administrator, if it exists, to the same place here. */
  receive(path: string): void {
    const [from, to] = [join(this.#site.administrator.home, path), join(this.home, path)]
    rmSync(to, { recursive: true, force: true })
    if (existsSync(from)) cpSync(from, to, { recursive: true })
  }

  /** Replaces a file in one step. */
  write(path: string, text: string): void {
    const target = `/proc/${this.host.pid}/root${path}`
    writeFileSync(`${target}.new`, text)
    renameSync(`${target}.new`, target)
  }

  /** A host name stays, and resolves to the new address. */
  async setAddress(address: string): Promise<void> {
    this.address = address
    if (this.#site.naming === 'addresses') this.name = address
    this.#site.publishNames()
    // Every address is on the one link.
    await this.run(`ip -4 address flush dev eth0; ip address add ${address}/32 dev eth0
      ip route replace default dev eth0; echo '--- this host is now ${address}' >>/run/journal`)
    this.powerOn()
  }

  powerOn(): void {
    this.host.heal()
    this.hasPower = true
  }

  /** The cable goes first, so that no peer is notified. */
  async powerOff(): Promise<void> {
    this.hasPower = false
    this.host.cut()
    await this.run("systemctl kill corosync-node; echo '--- power cut' >>/run/journal")
  }

  /** Does not wait for the node, which may be refused. */
  async boot(): Promise<void> {
    this.powerOn()
    await this.run(`echo '--- boot' >>/run/journal; systemctl start corosync-node >/dev/null 2>&1 &
      until [ -e /run/corosync-node.pid ]; do sleep 0.05; done`)
  }

  /** Leaves it without power, and with its settings and secrets. */
  async emptyDisk(): Promise<void> {
    await this.powerOff()
    await this.run("rm -rf /var/lib/corosync-node; echo '--- the disk is emptied' >>/run/journal")
  }

  /** Makes it a new host, which has only the package. */
  async reinstall(build: string): Promise<void> {
    const address = this.#site.newAddress()
    await this.emptyDisk()
    await this.run(`rm -rf /etc/corosync-node ~/*; ln -sfn ${build} /usr/local/lib/installed`)
    this.name = `host-${address.split('.').slice(2).join('-')}`
    await this.setAddress(address)
  }
}

export class OperatorSite {
  /** It also runs the clients. */
  readonly administrator: Machine
  readonly machines: readonly Machine[]
  readonly naming: Naming
  /** The operator's commands and their output. */
  transcript = ''
  readonly #testbed: Testbed
  #addresses = 0

  private constructor(testbed: Testbed, naming: Naming) {
    this.#testbed = testbed
    this.naming = naming
    const [first, ...others] = testbed.hosts.map(host => new Machine(this, host))
    this.administrator = first!
    this.machines = others
  }

  static async create(options: SiteOptions): Promise<OperatorSite> {
    const site = new OperatorSite(await Testbed.create({ hosts: options.hosts + 1 }), options.naming)
    await site.#install(options).catch(async error => {
      await site.down()
      throw error
    })
    return site
  }

  /** No address is used twice. */
  newAddress(): string {
    const count = this.#addresses++
    return `10.78.${Math.floor(count / 250)}.${(count % 250) + 1}`
  }

  /** Stands in for DNS. The name of a host that is used again for another no longer resolves. */
  publishNames(): void {
    const named = this.machines.filter(({ name, address }) => name !== address && address !== '')
    for (const machine of [this.administrator, ...this.machines]) {
      const addressOf = (other: Machine): string =>
        other === machine && this.naming === 'debian' ? '127.0.1.1' : other.address
      const lines = ['127.0.0.1 localhost', ...named.map(other => `${addressOf(other)} ${other.name}`)]
      machine.write('/etc/hosts', `${lines.join('\n')}\n`)
    }
  }

  down(): Promise<void> {
    return this.#testbed.down()
  }

  async #install({ leaseMs, previousBuild }: SiteOptions): Promise<void> {
    const install = async ({ host }: Machine): Promise<void> => {
      const shell = await PageShell.create(host)
      await shell.run(`mkdir -p ${BUILDS.current} ${BUILDS.previous} /usr/local/lib/node /etc/shop
        mount --bind -o ro '${ROOT}' ${BUILDS.current}
        mount --bind -o ro '${previousBuild ?? ROOT}' ${BUILDS.previous}
        touch /usr/local/lib/node/node; mount --bind '${process.execPath}' /usr/local/lib/node/node
        printf '%s\\n' COROSYNC_NODE_MAX_LEASE=${leaseMs / 1000} COROSYNC_STRICT_INVARIANTS=1 >/etc/corosync-node.drop-in
        echo 'hosts: files' >>/etc/nsswitch.conf; sed -i '$!{/^hosts:/d}' /etc/nsswitch.conf
        ln -s ${BUILDS.current} /usr/local/lib/installed
        mount -t tmpfs -o mode=755 disk /var/lib`)
    }
    await Promise.all([this.administrator, ...this.machines].map(install))
    await this.administrator.setAddress(CLIENT_ADDRESS)
  }
}
