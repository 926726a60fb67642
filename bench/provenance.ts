// Describes what a table was measured with: the command, the versions of all systems, and the machine.

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { cpus, release } from 'node:os'
import { CHECKOUT } from './checkout.js'
import { benchCommand } from './options.js'

const VERSION_COMMANDS = {
  corosync: ['corosync', '-v'],
  libcpg: ['dpkg-query', '--show', 'libcpg4'],
  etcd: ['etcd', '--version'],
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
  return `\`${command}\`: ${how}; ${[ourVersion(), ...peers.map(versionOf)].join(', ')}; ${machine()}.`
}
