// Three hosts under load, each of which can run either release. In: starts and stops. Out: failed assertions if an
// acknowledged write is missing, or a lock is lost. A host has an embedded node, or a daemon, a coordination server and
// two clients: one of each release, which keep running while the others restart. So do the network clients of the
// previous release. The fast path is allowed, which is the default of embedded nodes.

import assert from 'node:assert/strict'
import { appendFileSync, closeSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { SERVICE_NAMES } from '../../../src/node/operations/services.js'
import { READY } from '../daemon/single-daemon.js'
import { readJournal, summaryOf, violationsOf } from '../deploys/journal.js'
import { NodeProcess } from '../deploys/node-process.js'
import { eventually } from '../processes/eventually.js'
import { printed } from '../testbed/shell-site.js'
import { type Host, type HostProcess, Testbed } from '../testbed/testbed.js'
import { NetworkClient } from './network-clients.js'
import { assertNothingSetAside, storedFiles } from './nodes.js'
import { Programs } from './programs.js'
import { entryPoint, LATER_LEVEL_REFUSAL, PREVIOUS_RELEASE, previousBuild, THIS_BUILD } from './release.js'

export type SiteKind = 'embedded nodes' | 'daemons'
export type Version = 'previous' | 'current'

const STALL_MS = 120_000
/** No node fails alone, so no step waits for this timeout. */
const TOKEN_MS = 10_000
/** The lease of the network clients. No lock is granted for this long after each start of all nodes. */
const LEASE_MS = TOKEN_MS
/** Exceeds the lease of an application, which is a membership change plus 5 s, and the margin before its eviction. */
const OWNER_LEASE_MS = 3 * TOKEN_MS
/** Leaves processor time for the test file that runs beside this one. */
const WRITE_PAUSE_MS = 100
const BALLAST = { entries: 200, bytes: 4000 }
const LOG_TAIL_CHARS = 6000

interface RollOptions {
  /** The first host receives the ballast from the other release, in a transfer of several chunks. */
  readonly losesMaps?: boolean
  /** These hosts run the coordination server of the other release on their daemon. */
  readonly mixed?: readonly number[]
  /** The applications must renew their locks after the first host, where the releases are mixed. */
  readonly outlastsLease?: boolean
}

export class UpgradeSite {
  readonly #kind: SiteKind
  readonly #testbed: Testbed
  readonly #builds: Record<Version, string>
  readonly #journal: string
  readonly #logFile: string
  readonly #log: number
  /** The embedded node or the clients of each host. */
  readonly #applications = new Map<Host, readonly NodeProcess[]>()
  readonly #servers = new Map<Host, HostProcess>()
  readonly #heldLevel: number
  /** The lock of the applications of each host has a new name after each start. */
  readonly #lockNames = new Map<Host, string>()
  #clients: readonly NetworkClient[] = []
  #starts = 0

  /** The feature level is held from the start. */
  static async create(kind: SiteKind, heldLevel: number): Promise<UpgradeSite> {
    const builds = { previous: previousBuild(PREVIOUS_RELEASE), current: THIS_BUILD }
    const testbed = await Testbed.create({ hosts: 3 })
    testbed.configure({
      transport: 'udpu',
      totem: `token: ${TOKEN_MS}\nfast_path: yes`,
      quorum: `max_feature_level: ${heldLevel}`,
    })
    return new UpgradeSite(kind, testbed, builds, heldLevel)
  }

  private constructor(kind: SiteKind, testbed: Testbed, builds: Record<Version, string>, heldLevel: number) {
    this.#heldLevel = heldLevel
    this.#kind = kind
    this.#testbed = testbed
    this.#builds = builds
    this.#journal = join(testbed.directory, 'journal')
    this.#logFile = join(testbed.directory, 'log')
    this.#log = openSync(this.#logFile, 'a')
  }

  /** The end of the log of all applications and servers. */
  get logTail(): string {
    return this.#logText.slice(-LOG_TAIL_CHARS)
  }

  async found(): Promise<void> {
    const { directory, hosts } = this.#testbed
    const { previous } = this.#builds
    await new Programs(previous, directory).services(`init secrets --host ${hosts.map(host => host.address())}`)
    await this.#startAll('previous')
    this.#clients = NetworkClient.startAll(hosts[0]!, previous, join(directory, 'secrets/app.json'))
    await Promise.all(this.#clients.map(client => client.working()))
    await this.#working()
    await this.#all(each => each.call({ kind: 'durable' }))
    await this.#first.call({ kind: 'fill', ...BALLAST })
  }

  /** Restarts one host after the other. Every application writes in every mix of releases. */
  async roll(version: Version, { losesMaps, mixed = [], outlastsLease }: RollOptions): Promise<void> {
    for (const host of this.#testbed.hosts) {
      await this.#stop(host)
      if (losesMaps && host.index === 1) removeMaps(host)
      const other = version === 'current' ? 'previous' : 'current'
      await this.#start(host, version, mixed.includes(host.index) ? other : version)
      await this.#working()
      if (outlastsLease && host.index === 1) await this.#outlastLease()
    }
  }

  /** Kills all processes at once, and starts the current release from their files. */
  async crash(): Promise<void> {
    const daemons = this.#testbed.hosts.flatMap(({ daemon }) => daemon ?? [])
    const processes = [...daemons, ...this.#servers.values(), ...[...this.#applications.values()].flat()]
    await Promise.all(processes.map(each => each.stop('SIGKILL')))
    this.#applications.clear()
    const fences = this.#clients.map(({ fence }) => fence)
    await this.#startAll('current')
    await Promise.all(this.#clients.map((client, i) => client.recovered(fences[i]!)))
    await this.#working()
  }

  /** After the switch, the previous release must refuse the files of a host, and leave them unchanged. */
  async attemptRollback(): Promise<void> {
    const host = this.#testbed.host(3)
    await this.#stop(host)
    const files = storedFiles(host.directory)
    const logged = this.#logText.length
    await this.#start(host, 'previous')
    await eventually('the refusal', () => LATER_LEVEL_REFUSAL.test(this.#logText.slice(logged)))
    await Promise.all(this.#clients.map(client => client.working()))
    await this.#stop(host)
    assert.deepEqual(storedFiles(host.directory), files)
    await this.#start(host, 'current')
    await this.#working()
  }

  async finalize(): Promise<void> {
    if (this.#kind === 'embedded nodes') await this.#first.call({ kind: 'finalize' })
    else {
      const command = [join(THIS_BUILD, 'bin/corosync-services'), '--finalize-upgrade']
      const { code, stderr } = await this.#testbed.host(2).run(process.execPath, command, STALL_MS)
      assert.equal(code, 0, stderr)
    }
    await this.#working()
  }

  /** Waits until all services have this feature level on all hosts, which must run the current release. */
  async reached(level: number): Promise<void> {
    const wanted = SERVICE_NAMES.map(() => level).join()
    for (const [application] of this.#applications.values()) {
      let seen = ''
      const hasLevel = async () => {
        seen = (await application!.call({ kind: 'levels' })).levels!.join()
        return seen === wanted
      }
      await eventually(`feature level ${level}`, hasLevel, () => seen)
    }
  }

  /** Pauses the load, and compares what each application reads with the journal. Returns what was checked. */
  async verify(): Promise<string> {
    await this.#all(each => each.call({ kind: 'quiet' }))
    const journal = readJournal(this.#journal)
    for (const { state } of await this.#all(each => each.call({ kind: 'read', bytes: BALLAST.bytes }))) {
      assert.deepEqual(violationsOf(journal, state!, BALLAST.entries), [])
    }
    assertNothingSetAside(this.#testbed.directory)
    await this.#working()
    const { fences } = await this.#first.call({ kind: 'locks' })
    for (const { name, fence } of this.#clients) assert.equal(fences![name], fence, `the lock of the ${name} client`)
    return [
      summaryOf(journal),
      ...this.#clients.map(client => `${client.checkWrites()} writes by ${client.name}`),
    ].join(', ')
  }

  async down(): Promise<void> {
    for (const server of this.#servers.values()) await server.stop('SIGKILL')
    await this.#testbed.down()
    closeSync(this.#log)
  }

  get #logText(): string {
    return readFileSync(this.#logFile, 'utf8')
  }

  #listenOptions(host: Host) {
    const secretsDir = join(this.#testbed.directory, 'secrets/node')
    return { address: host.address(), secretsDir, maxLeaseMs: LEASE_MS }
  }

  get #first(): NodeProcess {
    return this.#applications.get(this.#testbed.host(1))![0]!
  }

  #all<Value>(act: (application: NodeProcess) => Promise<Value>): Promise<Value[]> {
    return Promise.all([...this.#applications.values()].flat().map(act))
  }

  async #working(): Promise<void> {
    await this.#all(each => each.call({ kind: 'ready' }))
    await Promise.all([this.#all(each => each.call({ kind: 'working' })), ...this.#clients.map(each => each.working())])
    await this.#checkHolders()
  }

  /** The applications of a restarted host take a lock. All others must still hold theirs, as the cluster confirms. */
  async #checkHolders(): Promise<void> {
    for (const [host, applications] of this.#applications) {
      for (const [i, application] of applications.entries()) {
        const name = `${this.#lockNames.get(host)}.${i}`
        const { heldFence } = await application.call({ kind: 'hold', name })
        assert.notEqual(heldFence, undefined, `the lock '${name}' is lost`)
        const { fences } = await application.call({ kind: 'locks' })
        assert.equal(fences![name], heldFence, `the holder of the lock '${name}'`)
      }
    }
  }

  /** Without the load, the ring uses the fast path. */
  async #outlastLease(): Promise<void> {
    await this.#all(each => each.call({ kind: 'quiet' }))
    await sleep(OWNER_LEASE_MS)
    await this.#working()
  }

  async #startAll(version: Version): Promise<void> {
    const { hosts } = this.#testbed
    await Promise.all(hosts.map(host => this.#start(host, version)))
    if (this.#kind === 'daemons') await Promise.all(hosts.map(host => this.#launch(host, ['current', 'previous'])))
    // The load would only use processor time while no lock is granted.
    await this.#all(each => each.call({ kind: 'quiet' }))
  }

  async #start(host: Host, version: Version, serverVersion = version): Promise<void> {
    this.#lockNames.set(host, `host ${host.index} start ${++this.#starts}`)
    if (this.#kind === 'embedded nodes') return this.#launch(host, [version])
    const logged = host.log().length
    const daemon = host.start([process.execPath, join(this.#builds[version], 'bin/corosync')])
    await eventually(
      'the daemon',
      () => READY.test(host.log().slice(logged)),
      () => daemon.stderr,
    )
    const listen = this.#listenOptions(host)
    const options = ['--listen', listen.address, '--secrets-dir', listen.secretsDir, `--max-lease=${LEASE_MS / 1000}`]
    const program = join(this.#builds[serverVersion], 'bin/corosync-services')
    const server = host.spawn(process.execPath, [program, 'serve', ...options])
    for (const output of [server.child.stdout!, server.child.stderr!]) {
      output.on('data', text => appendFileSync(this.#log, `${serverVersion} server ${host.index}: ${text}`))
    }
    this.#servers.set(host, server)
    await printed(server, /serves programs/)
  }

  async #launch(host: Host, versions: readonly Version[]): Promise<void> {
    const nodes = this.#testbed.hosts.map(each => ({ nodeId: each.index, address: each.address() }))
    const listen = this.#listenOptions(host)
    const node = {
      config: { nodeId: host.index, nodes, token: TOKEN_MS },
      stateDir: host.directory,
      encryption: { keyFile: join(this.#testbed.directory, 'secrets/node/ring.key') },
      listen,
    }
    const embedded = this.#kind === 'embedded nodes' ? node : undefined
    const { PATH, COROSYNC_STRICT_INVARIANTS } = process.env
    const env = {
      PATH,
      COROSYNC_STRICT_INVARIANTS,
      ...(embedded && { COROSYNC_MAX_FEATURE_LEVEL: `${this.#heldLevel}` }),
    }
    const applications = versions.map(version => {
      const [library, name] = [entryPoint(this.#builds[version], 'index'), `${version}-${host.index}.${++this.#starts}`]
      const setup = { library, embedded, hasCounter: true, pauseMs: WRITE_PAUSE_MS, journal: this.#journal, name }
      return new NodeProcess(setup, { log: this.#log, stallMs: STALL_MS, host, env })
    })
    this.#applications.set(host, applications)
    await Promise.all(applications.map(each => each.event('started')))
  }

  async #stop(host: Host): Promise<void> {
    if (this.#kind === 'embedded nodes') return this.#applications.get(host)![0]!.stop('SIGTERM')
    for (const each of [this.#servers.get(host)!, host.daemon!]) {
      assert.equal(await each.stop('SIGTERM', STALL_MS), 0, each.stderr)
    }
  }
}

function removeMaps({ directory }: Host): void {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  const manifest = names.find(name => name.endsWith('/maps/manifest'))
  assert.ok(manifest !== undefined, `no maps among ${names.join(' ')}`)
  rmSync(join(directory, dirname(manifest)), { recursive: true })
}
