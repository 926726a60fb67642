// Describes what a table was measured with: the command, the versions of all systems, the machine, and the run.

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { cpus, release } from 'node:os'
import { CHECKOUT } from './checkout.js'
import { benchCommand } from './options.js'

/** Passes the start of a run of several tables to the process of each. */
export const RUN_VARIABLE = 'COROSYNC_BENCH_RUN'

/** The time at which this run began, which identifies it. */
export const RUN: string = process.env[RUN_VARIABLE] ?? `${new Date().toISOString().slice(0, 19).replace('T', ' ')} UTC`

const VERSION_COMMANDS = {
  corosync: ['corosync', '-v'],
  libcpg: ['dpkg-query', '--show', 'libcpg4'],
  etcd: ['etcd', '--version'],
  NATS: ['nats-server', '--version'],
  Pacemaker: ['pacemakerd', '--version'],
  keepalived: ['keepalived', '--version'],
} as const

/** A product that a benchmark compares with. */
export type Product = keyof typeof VERSION_COMMANDS

export function machine(): string {
  const cpu = cpus()
  return `${cpu.length} x ${cpu[0]?.model.trim() ?? 'unknown processor'}, Linux ${release()}, Node.js ${process.versions.node}`
}

function versionOf(product: Product): string {
  const [command, ...options] = VERSION_COMMANDS[product]
  const { stdout, stderr } = spawnSync(command, options, { encoding: 'utf8' })
  return `${product} ${/\d+(\.\d+)+/.exec(`${stdout}${stderr}`)?.[0] ?? 'of an unknown version'}`
}

function ourVersion(): string {
  const git = (...args: string[]): string =>
    spawnSync('git', args, { cwd: CHECKOUT, encoding: 'utf8' }).stdout?.trim() ?? ''
  const { version } = JSON.parse(readFileSync(new URL('package.json', CHECKOUT), 'utf8'))
  // A run changes the documentation itself.
  const isModified = git('status', '--porcelain', '--untracked-files=no', '--', ':!docs', ':!*.md') !== ''
  return `corosync-ts ${version} (commit ${git('rev-parse', '--short=8', 'HEAD') || 'unknown'}${isModified ? ', modified' : ''})`
}

/** The line above a table. `how` is the method, such as `medians of 7 rounds in turns`. */
export function methodLine(how: string, peers: readonly Product[], command: string = benchCommand()): string {
  return `\`${command}\`: ${how}; ${[ourVersion(), ...peers.map(versionOf)].join(', ')}; ${machine()}; run of ${RUN}.`
}

export interface Provenance {
  readonly ours: string
  readonly peers: readonly string[]
  readonly machine: string
  readonly run: string
}

/** Parses the `methodLine` in a text. */
export function provenanceIn(text: string): Provenance | undefined {
  const [, ours, peers, machine, run] = /; (corosync-ts \S+ \(.*?\))([^;]*); ([^;]*); run of (.*)\.$/m.exec(text) ?? []
  return run === undefined ? undefined : { ours: ours!, peers: peers!.split(', ').slice(1), machine: machine!, run }
}
