// The clusters on which recorded tool transcripts are repeated: configured as the recorded ones, on our network.

import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type ClusterNetwork, type DaemonKind, ServiceCluster } from '../testbed/service-cluster.js'
import { ToolRun, type ToolScenario } from './tool-run.js'

/** A cluster as one of the recorded ones, and what is repeated on it. */
export interface ToolSetup {
  readonly nodes: number
  readonly network?: ClusterNetwork
  readonly config?: Partial<ToolsConfig>
  /** Daemons that are started in the beginning; all by default. */
  readonly start?: readonly number[]
  readonly scenario: ToolScenario
}

/** As the recorded clusters were configured, on our network. */
export interface ToolsConfig {
  readonly nodes: readonly number[]
  readonly links: number
  readonly cluster: string
  readonly token: string
  /** Further lines of totem, quorum, logging. */
  readonly totem: string
  readonly quorum: string
  readonly logging: string
}

export const DEFAULTS: ToolsConfig = {
  nodes: [],
  links: 1,
  cluster: 'tools',
  token: '1000',
  totem: '',
  quorum: '  provider: corosync_votequorum\n',
  logging: '',
}

/** The log file goes where the test bed looks for it. */
function configText(config: ToolsConfig, logFile: string): string {
  const nodes = config.nodes.map(node => {
    const rings = Array.from({ length: config.links }, (_, link) => `    ring${link}_addr: 10.77.${link}.${node}\n`)
    return `  node {\n    nodeid: ${node}\n    name: node${node}\n${rings.join('')}  }\n`
  })
  return (
    `totem {\n  version: 2\n  cluster_name: ${config.cluster}\n` +
    `  token: ${config.token}\n  secauth: off\n${config.totem}}\nnodelist {\n${nodes.join('')}}\nquorum {\n${config.quorum}}\n` +
    'system {\n  allow_knet_handle_fallback: yes\n  sched_rr: no\n}\n' +
    `logging {\n  to_syslog: no\n  to_stderr: no\n  to_logfile: yes\n  logfile: ${logFile}\n  timestamp: hires\n${config.logging}}\n`
  )
}

export function configure(cluster: ServiceCluster, on: readonly number[], config: Partial<ToolsConfig>): void {
  for (const node of on) {
    const { configFile, logFile } = cluster.host(node)
    writeFileSync(configFile, configText({ ...DEFAULTS, ...config }, logFile))
  }
}

/**
 * Every host knows the names of all addresses, as the recorded ones did: of the first link node1, of the second node1b.
 */
async function nameAddresses(cluster: ServiceCluster): Promise<void> {
  const { directory, hosts } = cluster.testbed
  const names = join(directory, 'hosts')
  const lines = hosts.flatMap(host => ['', 'b'].map((suffix, l) => `${host.address(l)} node${host.index}${suffix}\n`))
  writeFileSync(names, lines.join(''))
  await Promise.all(hosts.map(host => host.run('mount', ['--bind', names, '/etc/hosts'])))
}

const BIN = fileURLToPath(new URL('../../../../bin/', import.meta.url))
const OUR_TOOLS = ['cfgtool', 'cmapctl', 'cpgtool', 'notifyd', 'quorumtool'].map(name => `corosync-${name}`)

/**
 * A directory that holds our tools alone, for the front of PATH: the daemon of either kind has the same name as ours.
 */
function toolsIn(directory: string): string {
  const path = join(directory, 'tools')
  mkdirSync(path)
  for (const name of OUR_TOOLS) symlinkSync(join(BIN, name), join(path, name))
  return path
}

/** Repeats the transcripts of a set-up on a cluster of its own. `tools`: Debian's, or ours. */
export async function repeat(kinds: readonly DaemonKind[], setup: ToolSetup, tools: 'c' | 'ours'): Promise<ToolRun> {
  const hosts = kinds.slice(0, setup.nodes)
  const cluster = await ServiceCluster.create(hosts, {}, setup.network)
  try {
    await nameAddresses(cluster)
    const nodes = hosts.map((_, i) => i + 1)
    const config = { nodes, links: cluster.testbed.links, ...setup.config }
    configure(cluster, nodes, config)
    const first = setup.start ?? nodes
    for (const node of first) cluster.start(node)
    await cluster.settled(first)
    // A ring forms on the first link that is up. Wait until all links are up and measured before observing.
    if (config.links > 1) {
      const connected = (node: number) =>
        nodes.map(other => (other === node ? 'n' : first.includes(other) ? '3' : '1')).join('')
      await Promise.all(first.map(node => cluster.links(node, ...Array<string>(config.links).fill(connected(node)))))
      await Promise.all(first.map(node => cluster.measured(node)))
    }
    const run = new ToolRun(cluster, setup.scenario, tools === 'ours' ? toolsIn(cluster.testbed.directory) : '')
    await run.run()
    return run
  } finally {
    await cluster.down()
  }
}
