// The machines of docs/how-to/operate-node.md in a testbed: one for the administrator and the clients, and a pool of
// hosts for nodes. In: a page's scripts, power cuts and changes of address. It knows nothing of the cluster.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PageShell } from '../testbed/page-shell.js'
import { type Host, HostProcess, Testbed } from '../testbed/testbed.js'
import { blocksOf, exampleOf } from '../tools/page-examples.js'

export const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
/** The builds are mounted here, because the user corosync-node may not be able to reach the clone. */
export const BUILDS = { current: '/usr/local/lib/corosync-ts', previous: '/usr/local/lib/previous' }
const GUIDE = 'docs/how-to/operate-node.md'
const STAND_INS = 'test/support/operate/bin'
const HOST_PATH = `${BUILDS.current}/${STAND_INS}:/usr/local/lib/installed/bin:/usr/local/lib/node:/usr/sbin:/usr/bin:/sbin:/bin`
/** The address of the applications' host in the guide. */
const CLIENT_ADDRESS = '192.0.2.100'
/** The testbed's own addresses are of no use: those of the manual need no replacement. */
const FIRST_ADDRESSES = ['192.0.2.1', '192.0.2.2', '192.0.2.3']
/** A script that takes longer has not ended. The longest ones restart five nodes. */
const SCRIPT_MS = 300_000

export interface SiteOptions {
  readonly hosts: number
  readonly leaseMs: number
  /** The folder of an earlier release, which the first hosts then have. */
  readonly previousBuild: string | undefined
}

export class Machine {
  readonly host: Host
  address = ''
  readonly #site: OperatorSite

  constructor(site: OperatorSite, host: Host) {
    this.#site = site
    this.host = host
  }

  get hasPower(): boolean {
    return this.address !== '' && existsSync(this.#entry)
  }

  get journal(): string {
    const path = join(this.host.directory, 'run/journal')
    return existsSync(path) ? readFileSync(path, 'utf8') : ''
  }

  get #entry(): string {
    return join(this.#site.hostsFolder, this.address)
  }

  async run(script: string): Promise<string> {
    const shell = this.host.spawn('sh', ['-ec', script], { PATH: HOST_PATH })
    assert.equal(await shell.exited, 0, `on ${this.address}: ${script}\n${shell.stdout}${shell.stderr}`)
    return shell.stdout
  }

  async setAddress(address: string): Promise<void> {
    if (this.hasPower) rmSync(this.#entry)
    this.address = address
    // Every address is on the one link.
    await this.run(`ip -4 address flush dev eth0; ip address add ${address}/32 dev eth0
      ip route replace default dev eth0; echo '--- this host is now ${address}' >>/run/journal`)
    this.powerOn()
  }

  powerOn(): void {
    this.host.heal()
    writeFileSync(this.#entry, `${this.host.pid}\n`)
  }

  /** The cable goes first, so that no peer is notified. */
  async powerOff(): Promise<void> {
    if (this.hasPower) rmSync(this.#entry)
    this.host.cut()
    await this.run("systemctl kill corosync-node; echo '--- power cut' >>/run/journal")
  }

  /** Does not wait for the node, which may be refused. */
  async boot(): Promise<void> {
    this.powerOn()
    await this.run(`echo '--- boot' >>/run/journal; systemctl start corosync-node >/dev/null 2>&1 &
      until [ -e /run/corosync-node.pid ]; do sleep 0.05; done`)
  }

  /** Makes it a new host, which has only the package. */
  async reinstall(address: string, build: string): Promise<void> {
    await this.powerOff()
    await this.run(`rm -rf /var/lib/corosync-node* /etc/corosync-node; ln -sfn ${build} /usr/local/lib/installed`)
    await this.setAddress(address)
  }
}

export class OperatorSite {
  /** The administrator's working directory. */
  readonly folder: string
  readonly hostsFolder: string
  readonly clientMachine: Machine
  readonly machines: readonly Machine[]
  /** The scripts and their output. */
  transcript = ''
  readonly #testbed: Testbed
  #addresses = 0

  private constructor(testbed: Testbed) {
    this.#testbed = testbed
    this.folder = join(testbed.directory, 'administrator')
    this.hostsFolder = join(testbed.directory, 'hosts')
    const [first, ...others] = testbed.hosts.map(host => new Machine(this, host))
    this.clientMachine = first!
    this.machines = others
  }

  static async create(options: SiteOptions): Promise<OperatorSite> {
    const site = new OperatorSite(await Testbed.create({ hosts: options.hosts + 1 }))
    await site.#install(options).catch(async error => {
      await site.down()
      throw error
    })
    return site
  }

  /** No address is used twice. */
  newAddress(): string {
    const count = this.#addresses++
    return FIRST_ADDRESSES[count] ?? `10.78.${Math.floor(count / 250)}.${(count % 250) + 1}`
  }

  /** Runs each script of the guide that has this tag, with these values in its first line. */
  async runTask(tag: string, values: Readonly<Record<string, string | number>>): Promise<void> {
    const scripts = blocksOf(GUIDE).filter(block => block.tag === tag)
    assert.ok(scripts.length > 0, `the guide has no script '${tag}'`)
    for (const { code } of scripts) {
      const [first = '', ...commands] = code.split('\n')
      assert.deepEqual(
        first.match(/(?<=^| )\w+(?==)/g)?.sort(),
        Object.keys(values).sort(),
        `the first line of '${tag}'`,
      )
      const assignments = Object.entries(values).map(([name, value]) => `${name}=${value}`)
      await this.run([assignments.join(' '), ...commands].join('\n'))
    }
  }

  /** Runs a script as the guide says, and returns its standard output. */
  async run(script: string, { isQuiet = false } = {}): Promise<string> {
    writeFileSync(join(this.folder, 'task.sh'), script)
    const PATH = `${join(this.folder, 'bin')}:${ROOT}bin:${process.env.PATH}`
    const env = { PATH, HOST_PATH, HOSTS: this.hostsFolder, HOME: this.folder, BASH_ENV: './cluster.sh' }
    // Only the network is entered: the stand-in for ssh must see the processes of all hosts.
    const command = ['-t', `${this.clientMachine.host.pid}`, '-n', 'bash', '-e', 'task.sh']
    const child = spawn('nsenter', command, {
      cwd: this.folder,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const shell = new HostProcess(child, 'itself')
    let output = ''
    const note = (text: string): void => {
      output += text
      if (!isQuiet) this.transcript += `${new Date().toISOString()} ${text}`
    }
    if (!isQuiet) this.transcript += `$ ${script}`
    for (const stream of [child.stdout, child.stderr]) stream.on('data', note)
    const timer = setTimeout(() => process.kill(-child.pid!, 'SIGKILL'), SCRIPT_MS)
    const result = await shell.exited.finally(() => clearTimeout(timer))
    assert.equal(result, 0, `a script ended with ${result}:\n${script}\n${output.slice(-3000)}`)
    return output
  }

  down(): Promise<void> {
    return this.#testbed.down()
  }

  async #install({ leaseMs, previousBuild }: SiteOptions): Promise<void> {
    for (const folder of [join(this.folder, 'bin'), this.hostsFolder]) mkdirSync(folder, { recursive: true })
    symlinkSync(join(ROOT, STAND_INS, 'ssh'), join(this.folder, 'bin/ssh'))
    writeFileSync(join(this.folder, 'cluster.sh'), exampleOf(GUIDE, 'functions'))
    const install = async ({ host }: Machine): Promise<void> => {
      const shell = await PageShell.create(host)
      await shell.run(`mkdir -p ${BUILDS.current} ${BUILDS.previous} /usr/local/lib/node /etc/shop
        mount --bind -o ro '${ROOT}' ${BUILDS.current}
        mount --bind -o ro '${previousBuild ?? ROOT}' ${BUILDS.previous}
        touch /usr/local/lib/node/node; mount --bind '${process.execPath}' /usr/local/lib/node/node
        printf '%s\\n' COROSYNC_NODE_MAX_LEASE=${leaseMs / 1000} COROSYNC_STRICT_INVARIANTS=1 >/etc/corosync-node.drop-in
        mount -t tmpfs -o mode=755 disk /var/lib`)
    }
    await Promise.all([this.clientMachine, ...this.machines].map(install))
    await this.clientMachine.setAddress(CLIENT_ADDRESS)
  }
}
