// A cluster of hosts for tests: each host has a name and a network, mount and process namespace of its own, all of them
// joined by one or two bridges. Goes in: how many hosts, a ring configuration, a daemon command. Comes out: hosts to
// run things on, cables to cut, loss to add. Nothing has a name outside: a host lives exactly as long as the process
// that holds it, and that process ends when its standard input closes. So a finished, failed, interrupted or killed
// test takes its whole cluster with it.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pause, until } from '../processes/eventually.js'
import { unless } from '../requirements.js'

export { pause, until }

/** How long a host may take to come up, and how long the programs in it may take to end when asked. */
const SETUP_MS = 10_000
const END_MS = 10_000
/**
 * How long a tool may take to answer a question; one that asks while its daemon starts can hang, and is asked again.
 */
const QUESTION_MS = 2000
/** The length field of IPv6 counts what follows the header. */
const IPV6_HEADER = 40
/** The tail kept of each program's output, for messages about failures. */
const OUTPUT_TAIL_CHARS = 64_000

export interface TestbedOptions {
  readonly hosts: number
  /** Bridges, and so interfaces eth0, eth1 per host. */
  readonly links?: 1 | 2
  /** Leaves UDP segmentation offload on. Off by default: captures and loss then see each datagram as on a cable. */
  readonly offload?: boolean
  readonly mtu?: number
}

export interface RingConfig {
  /** `default`: the file does not say. */
  readonly transport: 'udpu' | 'udp' | 'knet' | 'default'
  readonly ip?: 4 | 6
  /** Further lines of the totem section, indented or not; where nodes differ, by node. */
  readonly totem?: string | ((node: number) => string)
  /**
   * Leaves encryption to the daemon. Otherwise a knet file without secauth or a cipher gets `secauth: off`, because
   * corosync 3.1 and 3.2 have different defaults.
   */
  readonly defaultCrypto?: boolean
  /** Further lines of the quorum section. */
  readonly quorum?: string
  /** Further sections. */
  readonly more?: string
}

export interface CommandResult {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** A program on a host. */
export class HostProcess {
  readonly child: ChildProcess
  readonly exited: Promise<number | string | null>
  /** The exit code or signal name, once the process has exited. */
  result: number | string | null | undefined
  stdout = ''
  stderr = ''
  #pid: number | undefined

  /** The child is the program itself, or a wrapper whose only child is the program. */
  constructor(child: ChildProcess, role: 'itself' | 'wrapper' = 'wrapper') {
    this.child = child
    if (role === 'itself') this.#pid = child.pid
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.stdout = (this.stdout + text).slice(-OUTPUT_TAIL_CHARS)
    })
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderr = (this.stderr + text).slice(-OUTPUT_TAIL_CHARS)
    })
    // Ignore EPIPE from writes to a process that has exited; its exit status is more informative.
    child.stdin?.on('error', () => {})
    this.exited = new Promise(resolve => {
      child.on('error', error => {
        this.stderr += String(error)
        this.result = null
        resolve(null)
      })
      child.on('close', (code, signal) => {
        this.result = code ?? signal
        resolve(this.result)
      })
    })
  }

  get running(): boolean {
    return this.result === undefined
  }

  /** The process id of the program itself, in the machine's own namespace. */
  pid(): number {
    this.#pid ??= onlyChild(this.child.pid!)
    return this.#pid
  }

  /** Signals the program itself, not its wrapper. Signalling a program that has exited is not an error. */
  signal(signal: NodeJS.Signals): void {
    if (!this.running) return
    try {
      process.kill(this.pid(), signal)
      // The wrapper stops itself together with its child, and has to be continued as well.
      if (signal === 'SIGCONT') process.kill(this.child.pid!, 'SIGCONT')
    } catch {}
  }

  /** Signals and waits; a program that does not end in time is killed, and that is an error. */
  async stop(signal: NodeJS.Signals = 'SIGTERM', timeoutMs = END_MS): Promise<number | string | null> {
    this.signal('SIGCONT')
    this.signal(signal)
    let late = false
    const timer = setTimeout(() => {
      late = true
      this.signal('SIGKILL')
    }, timeoutMs)
    const result = await this.exited
    clearTimeout(timer)
    if (late) throw new Error(`a program did not end within ${timeoutMs} ms of ${signal}: ${this.stderr.slice(-2000)}`)
    return result
  }
}

/** The first process of the namespaces. When it exits, everything in them is killed. */
class Holder {
  readonly child: ChildProcess
  pid = 0

  constructor(script: string) {
    const flags = ['--net', '--mount', '--pid', '--uts', '--fork', '--kill-child', '--propagation', 'private']
    this.child = spawn(
      'unshare',
      [...flags, 'sh', '-c', `set -e; mount -t proc proc /proc; ${script}; echo ready; cat`],
      {
        stdio: ['pipe', 'pipe', 'inherit'],
      },
    )
    this.child.stdin!.on('error', () => {})
  }

  async ready(): Promise<void> {
    let text = ''
    this.child.stdout!.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk
    })
    await until('a namespace', SETUP_MS, () => (text.includes('ready') ? true : undefined), undefined, 5)
    this.pid = onlyChild(this.child.pid!)
  }

  async end(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return
    const gone = new Promise(resolve => this.child.once('exit', resolve))
    const namespace = pidNamespaceOf(`${this.pid}`)
    this.child.kill('SIGKILL')
    await gone
    // The kernel kills the other processes only afterwards, so they may still write files.
    const isEmpty = () =>
      namespace === undefined || readdirSync('/proc').every(pid => pidNamespaceOf(pid) !== namespace)
    await until("the exit of a host's processes", END_MS, () => isEmpty() || undefined, undefined, 5).catch(() => {
      // A process that waits for a hung disk cannot exit, but writes nothing either.
    })
  }
}

/** Undefined once the process has exited, even if it has not been reaped. */
function pidNamespaceOf(pid: string): string | undefined {
  try {
    readlinkSync(`/proc/${pid}/ns/mnt`)
    return readlinkSync(`/proc/${pid}/ns/pid`)
  } catch {
    return undefined
  }
}

/** A place where one node runs: a host of a testbed, or a loopback address of this machine. */
export interface Seat {
  /** Also the node id. */
  readonly index: number
  readonly directory: string
  readonly configFile: string
  spawn(command: string, args: readonly string[]): HostProcess
  log(): string
}

export class Host implements Seat {
  readonly index: number
  readonly directory: string
  readonly configFile: string
  readonly logFile: string
  /** The running daemon, if one was started. */
  daemon: HostProcess | undefined
  readonly #testbed: Testbed
  readonly #holder: Holder

  constructor(testbed: Testbed, index: number, directory: string, holder: Holder) {
    this.index = index
    this.directory = directory
    this.configFile = join(directory, 'corosync.conf')
    this.logFile = join(directory, 'log')
    this.#testbed = testbed
    this.#holder = holder
  }

  /** The id of the host's first process, in the machine's own namespace. */
  get pid(): number {
    return this.#holder.pid
  }

  address(link = 0, ip: 4 | 6 = 4): string {
    // Omit zero groups, as the tools do.
    return ip === 4 ? `10.77.${link}.${this.index}` : `fd77:${link === 0 ? '' : `${link}:`}:${this.index}`
  }

  /**
   * The command line that puts a program on this host. The wrapper is killed when this process ends. It stops together
   * with a frozen program, and the host could not end before the wrapper has collected that program.
   */
  wrap(command: string, args: readonly string[]): [string, string[]] {
    return ['setpriv', ['--pdeathsig', 'KILL', 'nsenter', ...inside(this.#holder, command, args)]]
  }

  /** Starts a program that runs until it ends or is stopped. */
  spawn(command: string, args: readonly string[], variables: NodeJS.ProcessEnv = process.env): HostProcess {
    // A host cannot reach a registry, and loading certificates more than doubles the start time of Node.js.
    const env = { ...variables, NODE_EXTRA_CA_CERTS: undefined }
    const [wrapper, wrapped] = this.wrap(command, args)
    return new HostProcess(spawn(wrapper, wrapped, { stdio: ['pipe', 'pipe', 'pipe'], env }))
  }

  /** Runs a program to its end. */
  async run(command: string, args: readonly string[], timeoutMs = 10_000): Promise<CommandResult> {
    const program = this.spawn(command, args)
    program.child.stdin!.end()
    const late = setTimeout(() => program.signal('SIGKILL'), timeoutMs)
    const result = await program.exited
    clearTimeout(late)
    return { code: typeof result === 'number' ? result : null, stdout: program.stdout, stderr: program.stderr }
  }

  /** Starts a corosync daemon, the C one unless told otherwise. */
  start(command: readonly string[] = ['corosync']): HostProcess {
    const [program, ...first] = command
    this.daemon = this.spawn(program!, [...first, '-f', '-c', this.configFile])
    return this.daemon
  }

  log(): string {
    return existsSync(this.logFile) ? readFileSync(this.logFile, 'utf8') : ''
  }

  /** What a C daemon here holds under a prefix of its configuration map; empty when it does not answer. */
  async cmap(prefix: string): Promise<Map<string, string>> {
    const { stdout } = await this.run('corosync-cmapctl', [prefix], QUESTION_MS)
    return new Map(
      stdout.split('\n').flatMap(line => {
        const match = /^(\S+) \(\w+\) = (.*)$/.exec(line)
        return match ? [[match[1]!, match[2]!] as const] : []
      }),
    )
  }

  /** The nodes that a C daemon here counts as joined, ascending; empty when it does not answer. */
  async joinedNodes(): Promise<number[]> {
    const keys = await this.cmap('runtime.members.')
    return [...keys]
      .flatMap(([key, value]) => {
        const match = /^runtime\.members\.(\d+)\.status$/.exec(key)
        return match && value === 'joined' ? [Number(match[1])] : []
      })
      .sort((a, b) => a - b)
  }

  /** Takes the cable out. */
  cut(link = 0): void {
    this.#testbed.switchCommand('ip', ['link', 'set', `v${link}-${this.index}`, 'down'])
  }

  heal(link = 0): void {
    this.#testbed.switchCommand('ip', ['link', 'set', `v${link}-${this.index}`, 'up'])
  }

  /** Drops that share, in percent, of what this host sends and of what it receives; 0 ends it. */
  loss(percent: number, link = 0): void {
    const rules = (device: string) =>
      `table netdev loss-${device} {}\ndelete table netdev loss-${device}\n` +
      (percent > 0
        ? `table netdev loss-${device} { chain in { type filter hook ingress device ${device} priority 0; ` +
          `numgen random mod 1000 < ${Math.round(percent * 10)} drop; }; }\n`
        : '')
    this.#testbed.switchCommand('nft', ['-f', '-'], rules(`v${link}-${this.index}`))
    enter(this.#holder, 'nft', ['-f', '-'], rules(`eth${link}`))
  }

  /** Runs a short command in this host's network only, synchronously. */
  network(command: string, args: readonly string[], input = ''): void {
    enter(this.#holder, command, args, input)
  }
}

/** From one host to another. */
export type Way = readonly [from: number, to: number]

export class Testbed {
  readonly directory: string
  readonly hosts: readonly Host[]
  readonly links: number
  readonly #switch: Holder
  readonly #holders: readonly Holder[]
  /** The active one-way cuts, as nftables rules. */
  readonly #oneWayCuts: Set<string> = new Set()
  #down: Promise<void> | undefined

  private constructor(directory: string, links: number, bridge: Holder, holders: readonly Holder[]) {
    this.directory = directory
    this.links = links
    this.#switch = bridge
    this.#holders = holders
    this.hosts = holders.map((holder, i) => new Host(this, i + 1, hostDirectory(directory, i + 1), holder))
  }

  static async create(options: TestbedOptions): Promise<Testbed> {
    const links = options.links ?? 1
    const directory = mkdtempSync(join(tmpdir(), 'corosync-testbed-'))
    // The switch goes last and takes the files with it, whether or not anyone is left to call down().
    const bridge = new Holder(`trap 'rm -rf ${directory}' EXIT`)
    const holders: Holder[] = []
    for (let i = 1; i <= options.hosts; i++) {
      const own = hostDirectory(directory, i)
      for (const name of ['var', 'run/lock']) mkdirSync(join(own, name), { recursive: true })
      holders.push(
        new Holder(
          // Daemons first look themselves up by hostname. A name that is not in the nodelist makes them use their
          // addresses.
          `hostname host${i}; mkdir -p /var/lib/corosync; mount --bind ${own}/var /var/lib/corosync; ` +
            `mount --bind ${own}/run /run; ` +
            'mount -t tmpfs shm /dev/shm; ip link set lo up',
        ),
      )
    }
    const testbed = new Testbed(directory, links, bridge, holders)
    try {
      await Promise.all([bridge, ...holders].map(holder => holder.ready()))
      testbed.#plug(options)
    } catch (error) {
      await testbed.down()
      throw error
    }
    return testbed
  }

  host(index: number): Host {
    const host = this.hosts[index - 1]
    if (!host) throw new RangeError(`no host ${index}`)
    return host
  }

  /** Bridges, cables and addresses, in one batch per namespace. */
  #plug(options: TestbedOptions): void {
    const mtu = options.mtu ? ` mtu ${options.mtu}` : ''
    const atSwitch: string[] = []
    for (let l = 0; l < this.links; l++) {
      atSwitch.push(`link add br${l} type bridge mcast_snooping 0`, `link set br${l} up`)
      for (const [i, holder] of this.#holders.entries()) {
        const port = `v${l}-${i + 1}`
        atSwitch.push(`link add ${port}${mtu} type veth peer name eth${l}${mtu} netns ${holder.pid}`)
        atSwitch.push(`link set ${port} master br${l} up`)
      }
    }
    enter(this.#switch, 'ip', ['-batch', '-'], `${atSwitch.join('\n')}\n`)
    for (const [i, holder] of this.#holders.entries()) {
      const host = this.hosts[i]!
      const lines: string[] = []
      for (let l = 0; l < this.links; l++) {
        lines.push(
          `addr add ${host.address(l)}/24 dev eth${l}`,
          `-6 addr add ${host.address(l, 6)}/64 dev eth${l} nodad`,
        )
        lines.push(`link set eth${l} up`)
      }
      lines.push('route add 239.192.0.0/16 dev eth0')
      enter(holder, 'ip', ['-batch', '-'], `${lines.join('\n').replaceAll('-6 ', '')}\n`)
      for (let l = 0; l < this.links && !options.offload; l++)
        enter(holder, 'ethtool', ['-K', `eth${l}`, 'tx-udp-segmentation', 'off'])
    }
  }

  /** Writes every host's configuration file; hosts beyond the nodes are none of the cluster. */
  configure(config: RingConfig, nodeCount = this.hosts.length): void {
    const ip = config.ip ?? 4
    const nodes = this.hosts.slice(0, nodeCount).map(host => {
      const rings = Array.from({ length: this.links }, (_, l) => `    ring${l}_addr: ${host.address(l, ip)}\n`).join('')
      return `  node {\n    nodeid: ${host.index}\n    name: n${host.index}\n${rings}  }\n`
    })
    for (const host of this.hosts) {
      const totem = (typeof config.totem === 'function' ? config.totem(host.index) : config.totem) ?? ''
      const isKnet = config.transport === 'knet' || config.transport === 'default'
      const isClear = isKnet && !config.defaultCrypto && !/secauth|crypto_cipher/.test(totem)
      const text =
        `totem {\n${isClear ? '  secauth: off\n' : ''}  version: 2\n  cluster_name: testbed\n` +
        `${config.transport === 'default' ? '' : `  transport: ${config.transport}\n`}` +
        `${ip === 6 ? '  ip_version: ipv6\n' : ''}${totem}\n}\n` +
        `nodelist {\n${nodes.join('')}}\n` +
        `quorum {\n  provider: corosync_votequorum\n${config.quorum ?? ''}\n}\n` +
        'system {\n  allow_knet_handle_fallback: yes\n  sched_rr: no\n}\n' +
        `logging {\n  to_stderr: no\n  to_logfile: yes\n  logfile: ${host.logFile}\n  to_syslog: no\n  timestamp: hires\n}\n` +
        `${config.more ?? ''}\n`
      writeFileSync(host.configFile, text)
    }
  }

  /**
   * Datagrams of host `from` no longer reach host `to`. Address resolution goes on: without it the way back would close
   * as well, after the half minute or so that a neighbour's address is remembered.
   */
  oneWayCut(from: number, to: number, link = 0): void {
    this.cutWays([[from, to]], link)
  }

  /** Like `oneWayCut`, for several pairs at once. */
  cutWays(ways: readonly Way[], link = 0): void {
    for (const way of ways) this.#oneWayCuts.add(ruleOf(way, link))
    this.#filter()
  }

  healWays(ways: readonly Way[], link = 0): void {
    for (const way of ways) this.#oneWayCuts.delete(ruleOf(way, link))
    this.#filter()
  }

  /** Ends every one-way cut. */
  clearOneWayCuts(): void {
    this.#oneWayCuts.clear()
    this.#filter()
  }

  #filter(): void {
    const rules = [...this.#oneWayCuts].map(rule => `${rule}; `)
    const chain = `chain f { type filter hook forward priority 0; ${rules.join('')}}`
    this.switchCommand(
      'nft',
      ['-f', '-'],
      `table bridge oneway {}\ndelete table bridge oneway\ntable bridge oneway { ${chain}; }\n`,
    )
  }

  /**
   * Blocks larger IP packets: either the switch drops them silently, or the hosts' interfaces refuse them. The MTU of
   * the switch's ports stays, because their drivers would make senders retry, which libknet does forever.
   */
  shrink(mtu: number, where: 'at the switch' | 'at the hosts'): void {
    if (where === 'at the switch')
      this.switchCommand(
        'nft',
        ['-f', '-'],
        'table bridge shrink { chain f { type filter hook forward priority 0; ' +
          `ip length > ${mtu} drop; ip6 length > ${mtu - IPV6_HEADER} drop; }; }\n`,
      )
    else
      for (const host of this.hosts)
        for (let l = 0; l < this.links; l++) host.network('ip', ['link', 'set', `eth${l}`, 'mtu', String(mtu)])
  }

  /** Puts the network back as it was: cables in, no loss, no one-way cuts. */
  healAll(): void {
    this.clearOneWayCuts()
    for (const host of this.hosts)
      for (let l = 0; l < this.links; l++) {
        host.heal(l)
        host.loss(0, l)
      }
  }

  switchCommand(command: string, args: readonly string[], input = ''): void {
    enter(this.#switch, command, args, input)
  }

  /** Starts a program where it sees all cables, such as a capture. */
  spawnAtSwitch(command: string, args: readonly string[]): HostProcess {
    return new HostProcess(spawn('nsenter', inside(this.#switch, command, args), { stdio: ['pipe', 'pipe', 'pipe'] }))
  }

  /** Ends everything in this cluster's own namespaces, and with that the namespaces. */
  down(): Promise<void> {
    this.#down ??= (async () => {
      await Promise.all(this.#holders.map(holder => holder.end()))
      await this.#switch.end()
      rmSync(this.directory, { recursive: true, force: true })
    })()
    return this.#down
  }
}

/** Arguments of nsenter that put a program into all namespaces of a holder. */
function inside(holder: Holder, command: string, args: readonly string[]): string[] {
  return ['-t', String(holder.pid), '-n', '-m', '-p', '-u', '--', command, ...args]
}

function ruleOf([from, to]: Way, link: number): string {
  return `iifname v${link}-${from} oifname v${link}-${to} meta l4proto udp drop`
}

function hostDirectory(directory: string, index: number): string {
  return join(directory, String(index))
}

function onlyChild(pid: number): number {
  for (let i = 0; i < 200; i++) {
    const [child] = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ')
    if (child) return Number(child)
    // The wrapper forks within microseconds of its start; a millisecond here is not worth a promise.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
  }
  throw new Error(`process ${pid} started no program`)
}

/** A short command in the network of a namespace, synchronously; throws with its output when it fails. */
function enter(holder: Holder, command: string, args: readonly string[], input = ''): void {
  const done = spawnSync('nsenter', ['-t', String(holder.pid), '-n', '--', command, ...args], {
    input,
    encoding: 'utf8',
    timeout: SETUP_MS,
  })
  if (done.status !== 0)
    throw new Error(`${command} ${args.join(' ')} failed: ${done.error ?? ''}${done.stderr}\n${input}`)
}

const TOOLS = [
  ...['unshare', 'nsenter', 'setpriv', 'stdbuf', 'ip', 'nft', 'ethtool', 'cc', 'nm'],
  ...['corosync', 'corosync-cmapctl', 'corosync-cpgtool', 'corosync-notifyd', 'corosync-qdevice', 'corosync-qnetd'],
  ...['corosync-blackbox', 'qb-blackbox', 'pacemakerd', 'crm_mon', 'promtool'],
  ...['dbus-daemon', 'dbus-monitor', 'snmptrapd', 'smilint', 'pgrep', 'systemd-analyze'],
  ...['augtool', 'rpmbuild', 'rpmlint', 'dnf', 'zypper'],
]
const HEADERS = ['corosync/cpg', 'corosync/cmap', 'corosync/cfg', 'corosync/quorum', 'corosync/votequorum', 'qb/qbipcc']

/** Why interoperation tests cannot run here; undefined when they can. */
export function interopSkipReason(): string | undefined {
  if (process.platform !== 'linux') return 'network namespaces need Linux'
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  const path = `${process.env.PATH ?? ''}:/usr/sbin:/sbin`.split(':')
  const missing = TOOLS.filter(tool => !path.some(folder => existsSync(join(folder, tool))))
  missing.push(...HEADERS.map(name => `/usr/include/${name}.h`).filter(path => !existsSync(path)))
  if (missing.length > 0) return `not installed: ${missing.join(', ')} (scripts/install-interop.sh installs them)`
  const trial = spawnSync(
    'unshare',
    ['--net', '--mount', '--pid', '--fork', 'nft', 'add', 'table', 'netdev', 'trial'],
    {
      encoding: 'utf8',
    },
  )
  return trial.status === 0 ? undefined : `namespaces or nftables are not allowed here: ${trial.stderr.trim()}`
}

/** For a test's `skip` option: the reason, or false if it can run. */
export function interopSkip(): string | false {
  return unless('namespaces') || (interopSkipReason() ?? false)
}
