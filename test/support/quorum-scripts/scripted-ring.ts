// Plays the steps of a script on real daemons of one kind. In: steps. Out: their results, and the nodes' states.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type DaemonKind, ServiceCluster } from '../testbed/service-cluster.js'
import { until, type Way } from '../testbed/testbed.js'
import type { Favourite, Script, Step, VoteFile } from './script.js'
import { DEVICE_TIMEOUT_MS, WatchedNode } from './watched-node.js'

const SETTLE_MS = 60_000

export class ScriptedRing {
  readonly cluster: ServiceCluster
  /** The latest run of each node that has been started. */
  readonly nodes = new Map<number, WatchedNode>()
  readonly #transport: Script['transport']
  readonly #tokenMs: number
  readonly #versions = new Map<number, number>()
  /** The length of each host's log before the current step. */
  #logged: readonly number[] = []
  #file: VoteFile
  #sides: readonly (readonly number[])[]
  #favourite: Favourite = 'all'

  private constructor(cluster: ServiceCluster, script: Script, tokenMs: number) {
    this.cluster = cluster
    this.#transport = script.transport
    this.#tokenMs = tokenMs
    this.#file = script.file
    this.#sides = [cluster.nodes]
  }

  static async create(kind: DaemonKind, script: Script, tokenMs: number): Promise<ScriptedRing> {
    return new ScriptedRing(await ServiceCluster.create(script.file.votes.map(() => kind)), script, tokenMs)
  }

  /** Performs a step, and waits until the rings have formed. Returns the result of its request, if it has one. */
  async play(step: Step): Promise<string> {
    this.#logged = this.cluster.nodes.map(id => this.cluster.host(id).log().length)
    const result = (await this.#perform(step)) ?? ''
    await until(
      'the rings to form',
      SETTLE_MS,
      () => [...this.nodes].every(([id, node]) => !node.daemon.running || node.isIn(this.#peers(id))) || undefined,
      () => this.cluster.kinds[0]!,
      40,
    )
    return result
  }

  async states(): Promise<string[]> {
    return Promise.all([...this.nodes].map(async ([id, node]) => `node ${id}: ${await node.state(this.#peers(id))}`))
  }

  /** The changes of quorum since the last call, such as `node 1 gained`. */
  takeChanges(): string[] {
    return [...this.nodes].flatMap(([id, node]) => node.takeChanges().map(change => `node ${id} ${change}`))
  }

  /** The memberships that each node has gone through in the current step. */
  memberships(): string {
    const of = (id: number): string[] => {
      const log = this.cluster
        .host(id)
        .log()
        .slice(this.#logged[id - 1])
      return Array.from(log.matchAll(/Sync members\[\d+\]: (.*)/g), match => `[${match[1]}]`)
    }
    return this.cluster.nodes.map(id => `node ${id} ${of(id).join('') || '-'}`).join(', ')
  }

  async down(): Promise<void> {
    for (const node of this.nodes.values()) node.stopPolling()
    await this.cluster.down()
  }

  #peers(id: number): number[] {
    const side = this.#sides.find(nodes => nodes.includes(id))!
    return this.cluster.nodes.filter(node => side.includes(node) && this.nodes.get(node)?.daemon.running)
  }

  async #perform(step: Step): Promise<string | undefined> {
    if ('sides' in step) return void this.#connect(step.sides)
    if (step.do === 'favour') {
      this.#favourite = step.favourite
      for (const node of this.nodes.values()) await node.poll()
      return undefined
    }
    const node = this.nodes.get(step.node)
    if (step.do === 'start') return node?.daemon.running ? 'already running' : this.#start(step.node, step.version)
    if (!node?.daemon.running) return 'not running'
    const run = async (tool: string, ...args: string[]): Promise<string> =>
      `${tool} exits with ${(await this.cluster.host(step.node).run(tool, args, SETTLE_MS)).code}`
    switch (step.do) {
      case 'stop':
      case 'kill':
        return void (await node.daemon.stop(step.do === 'stop' ? 'SIGTERM' : 'SIGKILL'))
      case 'halt':
        await run('corosync-cfgtool', '-H')
        return this.#exit(step.node)
      case 'expel':
        await run('corosync-cfgtool', '-k', String(step.victim))
        return this.#exit(step.victim)
      case 'reload':
        this.#file = step.file
        this.#writeFiles()
        return run('corosync-cfgtool', '-R')
      case 'expected':
        return node.ask(`expected ${step.votes}`)
      case 'votes':
        return node.ask(`votes ${step.of} ${step.votes}`)
      case 'cancel wait':
        return run('corosync-cmapctl', '-s', 'quorum.cancel_wait_for_all', 'u8', '1')
      case 'register':
        return node.register(step.masterWins)
      case 'unregister':
        return node.unregister()
      case 'silence device':
        return void (await node.silenceDevice())
    }
  }

  async #start(id: number, version: number): Promise<undefined> {
    this.#versions.set(id, version)
    this.#writeFiles()
    // The C daemon never stores tracked expected votes.
    rmSync(join(this.cluster.host(id).directory, 'var/ev_tracking'), { force: true })
    // A C daemon skips the check of its version if a peer interrupts its first ring, as happens on a busy machine.
    const sides = this.#sides
    const startsAlone = this.cluster.kinds[0] === 'c'
    if (startsAlone) this.#connect([[id], ...sides.map(side => side.filter(other => other !== id))])
    const node = new WatchedNode(this.cluster, id, () => this.#favourite)
    this.nodes.set(id, node)
    await node.attach()
    if (startsAlone) this.#connect(sides)
    return undefined
  }

  async #exit(id: number): Promise<undefined> {
    await until(`node ${id} to exit`, SETTLE_MS, () => !this.nodes.get(id)?.daemon.running || undefined)
    return undefined
  }

  #connect(sides: readonly (readonly number[])[]): void {
    const { testbed, nodes } = this.cluster
    const ways = nodes.flatMap(from => nodes.map((to): Way => [from, to]))
    const isOpen = ([from, to]: Way): boolean => sides.some(side => side.includes(from) && side.includes(to))
    testbed.cutWays(ways.filter(way => !isOpen(way)))
    testbed.healWays(ways.filter(isOpen))
    this.#sides = sides
  }

  #writeFiles(): void {
    const { votes, quorum, deviceVotes } = this.#file
    const { testbed } = this.cluster
    const timeouts = { timeout: DEVICE_TIMEOUT_MS, sync_timeout: DEVICE_TIMEOUT_MS }
    const deviceKeys = { model: 'net', ...timeouts, ...(deviceVotes ? { votes: deviceVotes } : {}) }
    const device = deviceVotes === undefined ? '' : `device {\n${lines(deviceKeys)}}\n`
    const timers = { token: this.#tokenMs, token_coefficient: 0, consensus: 1.2 * this.#tokenMs }
    testbed.configure(
      {
        transport: this.#transport,
        totem: node => lines({ ...timers, config_version: this.#versions.get(node) ?? 0 }),
        quorum: lines(quorum) + device,
      },
      votes.length,
    )
    for (const { configFile } of testbed.hosts) {
      const withVotes = (line: string, id: string): string => `${line}    quorum_votes: ${votes[Number(id) - 1]}\n`
      writeFileSync(configFile, readFileSync(configFile, 'utf8').replace(/nodeid: (\d+)\n/g, withVotes))
    }
  }
}

function lines(keys: Readonly<Record<string, number | string>>): string {
  return Object.entries(keys)
    .map(([key, value]) => `  ${key}: ${value}\n`)
    .join('')
}
