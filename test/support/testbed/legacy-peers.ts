// Real daemons of corosync 1.4.10 and 2.4.6 on the hosts of a testbed. No package has them: an environment variable
// names the folder in which each is installed, and tests that need one are skipped without it. In: a ring in terms of
// the old configuration files, and the daemon of each host. Out: peers that start, report their members, and carry load
// like any other.

import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CPeer, DaemonPeer, installCpgload } from './peers.js'
import { type CommandResult, type Host, interopSkip, Testbed, until } from './testbed.js'

export type LegacyVersion = '1.4' | '2.4'

/** Also listed in scripts/test.mjs, which accepts tests that are skipped because one of these is not set. */
const VARIABLES = { '1.4': 'COROSYNC_LEGACY_14', '2.4': 'COROSYNC_LEGACY_24' } as const
/** Both generations take keys of exactly this many bytes. */
const KEY_LENGTH = 128
/** The port of ring 0. Ring 1 uses this plus two, because each ring also sends from the port below. */
const FIRST_PORT = 5405
/** How long a tool may take to answer; one that asks while its daemon starts can hang, and is asked again. */
const QUESTION_MS = 2000
/**
 * How long it may take until every node calls a broken ring FAULTY. With rrp_mode active, C nodes hold the token for up
 * to 0.4 s per visit and forgive one problem every 2 s. Three C nodes need 30 s: the second of them notices nothing
 * before the first one has given the ring up.
 */
const VERDICT_MS = 90_000
const MEMBERS = 'runtime.totem.pg.mrp.srp.members'

export interface LegacyRing {
  readonly transport: 'udp' | 'udpu' | 'broadcast'
  readonly ip?: 4 | 6
  /** Needs a testbed with two links. */
  readonly rrp?: 'active' | 'passive'
  /** Further lines of the totem section, such as those of security, which is on unless they say otherwise. */
  readonly totem?: string
  /** The MTU of the links; 1500 by default. */
  readonly mtu?: number
}

/**
 * For a test's `skip` option: why there is no such peer, or false. A variable that names no usable tree is a failure.
 */
export function legacySkip(version: LegacyVersion): string | false {
  const variable = VARIABLES[version]
  const tree = process.env[variable]
  if (tree === undefined) return `${variable} is not set`
  const daemon = join(tree, 'sbin/corosync')
  if (!existsSync(daemon)) throw new Error(`${variable} names a folder without ${daemon}`)
  return interopSkip()
}

/** The installed tree of a generation. Only tests that `legacySkip` lets run ask for it. */
function treeOf(version: LegacyVersion): string {
  const tree = process.env[VARIABLES[version]]
  if (tree === undefined) throw new Error(`${VARIABLES[version]} is not set`)
  return tree
}

/** A daemon of corosync 1.4.10 or 2.4.6, with its own tools and its own library for groups. */
export class LegacyPeer extends CPeer {
  readonly #version: LegacyVersion
  readonly #tree: string

  constructor(host: Host, version: LegacyVersion, cpgload: string) {
    super(host, cpgload)
    this.#version = version
    this.#tree = treeOf(version)
  }

  override start(): void {
    const [program, args] = this.#command('corosync', ['-f', '-p'])
    this.host.daemon = this.host.spawn(program, args)
  }

  override async ring(): Promise<readonly number[]> {
    const tool = this.#version === '1.4' ? 'corosync-objctl' : 'corosync-cmapctl'
    const { stdout } = await this.tool(tool, [MEMBERS])
    const joined = stdout.matchAll(/\.(\d+)\.status(?: \(str\) )?= ?joined$/gm)
    return Array.from(joined, match => Number(match[1])).sort((a, b) => a - b)
  }

  /** The recorder is a program of 3.x, which this daemon does not serve. */
  override async startTrace(): Promise<void> {}

  /** Runs one of the daemon's own tools, such as corosync-cfgtool. */
  tool(name: string, args: readonly string[]): Promise<CommandResult> {
    return this.host.run(...this.#command(name, args), QUESTION_MS)
  }

  #command(name: string, args: readonly string[]): [string, string[]] {
    const environment = [
      `LD_LIBRARY_PATH=${join(this.#tree, 'lib')}`,
      `COROSYNC_MAIN_CONFIG_FILE=${this.host.configFile}`,
    ]
    return ['env', [...environment, join(this.#tree, 'sbin', name), ...args]]
  }
}

/** The load tool for programs of this generation. */
function installLegacyCpgload(directory: string, version: LegacyVersion): string {
  const path = join(directory, `cpgload-${version}`)
  const tree = treeOf(version)
  const source = fileURLToPath(new URL('../../../../test/support/testbed/cpgload.c', import.meta.url))
  // The old kind of search path also counts for the libraries that libcpg needs.
  const libraries = [`-L${tree}/lib`, `-Wl,--disable-new-dtags,-rpath,${tree}/lib`, '-lcpg', '-lpthread']
  const done = spawnSync('cc', ['-O2', `-I${tree}/include`, '-o', path, source, ...libraries], { encoding: 'utf8' })
  if (done.status !== 0) throw new Error(`cpgload.c does not compile for ${version}: ${done.error ?? done.stderr}`)
  return path
}

/** Our daemon in a legacy ring. */
export class LegacyRingMember extends DaemonPeer {
  /** No realtime scheduling, like its C peers: old files have no key for that. */
  protected override readonly flags = ['-p']

  tool(name: string, args: readonly string[]): Promise<CommandResult> {
    const path = fileURLToPath(new URL(`../../../../bin/${name}`, import.meta.url))
    const [command, ...flags] = this.runtime
    return this.host.run(command, [...flags, path, ...args], QUESTION_MS)
  }
}

/** Waits until corosync-cfgtool shows such a status, of `rings` rings. */
export async function ringsShow(peer: LegacyPeer | LegacyRingMember, status: RegExp, rings = 1): Promise<void> {
  const every = new RegExp(status, 'g')
  let shown = ''
  await until(
    `node ${peer.node} to show ${status}`,
    VERDICT_MS,
    async () => {
      shown = (await peer.tool('corosync-cfgtool', ['-s'])).stdout
      return (shown.match(every)?.length ?? 0) >= rings ? true : undefined
    },
    () => shown,
    300,
  )
}

/** Hosts with one daemon each, configured and not started. INTEROP_OURS=portable makes all of ours portable. */
export async function createLegacyRing(
  version: LegacyVersion,
  kinds: readonly ('legacy' | 'ours' | 'portable')[],
  ring: LegacyRing,
): Promise<{ testbed: Testbed; peers: (LegacyPeer | LegacyRingMember)[] }> {
  const links = ring.rrp === undefined ? 1 : 2
  const testbed = await Testbed.create({ hosts: kinds.length, links, mtu: ring.mtu ?? 1500 })
  const { directory } = testbed
  const legacyTool = kinds.includes('legacy') ? installLegacyCpgload(directory, version) : ''
  const peers = testbed.hosts.map((host, i) => {
    if (kinds[i] === 'legacy') return new LegacyPeer(host, version, legacyTool)
    return kinds[i] === 'portable' || process.env.INTEROP_OURS === 'portable'
      ? new LegacyRingMember(host, installCpgload(directory, 'ours'), false, 'portable')
      : new LegacyRingMember(host, installCpgload(directory), false)
  })
  const family = version === '2.4' && ring.ip === 6 ? '  ip_version: ipv6\n' : ''
  // A file of 2.4 does not show its generation.
  const wire = version === '2.4' ? '  wire: 2.4\n' : ''
  configure(testbed, ring, host => family + (kinds[host] === 'legacy' ? '' : wire))
  return { testbed, peers }
}

/** Writes the file of every host, in the old style that both generations read: interfaces, and no nodelist. */
function configure(testbed: Testbed, ring: LegacyRing, more: (host: number) => string): void {
  const key = join(testbed.directory, 'authkey')
  writeFileSync(key, Buffer.alloc(KEY_LENGTH, 'a key of this test; '), { mode: 0o400 })
  for (const [i, host] of testbed.hosts.entries()) {
    const links = Array.from({ length: testbed.links }, (_, link) => interfaceSection(testbed, host, ring, link))
    const transport = ring.transport === 'udpu' ? '  transport: udpu\n' : ''
    const mode = ring.rrp === undefined ? '' : `  rrp_mode: ${ring.rrp}\n`
    writeFileSync(
      host.configFile,
      `totem {\n  version: 2\n  nodeid: ${host.index}\n  keyfile: ${key}\n${more(i)}${transport}${mode}${ring.totem ?? ''}\n` +
        `${links.join('')}}\n` +
        `logging {\n  to_stderr: no\n  to_syslog: no\n  to_logfile: yes\n  logfile: ${host.logFile}\n  timestamp: on\n}\n`,
    )
  }
}

function interfaceSection(testbed: Testbed, host: Host, ring: LegacyRing, link: number): string {
  const ip = ring.ip ?? 4
  const lines = [`ringnumber: ${link}`, `bindnetaddr: ${host.address(link, ip)}`, `mcastport: ${FIRST_PORT + 2 * link}`]
  if (ring.transport === 'udp') lines.push(`mcastaddr: ${ip === 4 ? `239.192.77.${link + 1}` : `ff15::770${link + 1}`}`)
  if (ring.transport === 'broadcast') lines.push('broadcast: yes')
  if (ring.transport === 'udpu')
    for (const peer of testbed.hosts) lines.push(`member {\n      memberaddr: ${peer.address(link, ip)}\n    }`)
  return `  interface {\n${lines.map(line => `    ${line}\n`).join('')}  }\n`
}
