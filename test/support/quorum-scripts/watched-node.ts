// One run of a daemon, with a client of the stock libvotequorum that tracks quorum and acts as the quorum device. In:
// requests. Out: what the daemon answers, and the changes of quorum that it has announced.

import type { Client } from '../testbed/clients.js'
import type { ServiceCluster } from '../testbed/service-cluster.js'
import { type HostProcess, pause, until } from '../testbed/testbed.js'
import type { Favourite } from './script.js'

export const DEVICE_TIMEOUT_MS = 3000
const POLL_MS = 250
const ATTACH_MS = 60_000
const DEVICE = 'scripted'
const DEVICE_ALIVE = 128

export class WatchedNode {
  readonly daemon: HostProcess
  readonly #cluster: ServiceCluster
  readonly #node: number
  readonly #client: Client
  readonly #favourite: () => Favourite
  #ring = '0.0'
  #members: readonly number[] = []
  #isQuorate = false
  #changes = new Set<'gained' | 'lost'>()
  #logRead = 0
  #poller: NodeJS.Timeout | undefined

  /** Starts the daemon. */
  constructor(cluster: ServiceCluster, node: number, favourite: () => Favourite) {
    this.#cluster = cluster
    this.#node = node
    this.#favourite = favourite
    this.#client = cluster.client(node, 'votequorum')
    this.#client.process.child.stdout!.on('data', () => this.#takeCallbacks())
    cluster.start(node)
    this.daemon = cluster.daemon(node)
    this.daemon.exited.then(() => {
      this.stopPolling()
      this.#client.process.signal('SIGKILL')
    })
  }

  /** Starts tracking as soon as the daemon accepts clients, unless it exits first. */
  async attach(): Promise<void> {
    const attempt = async (): Promise<true | undefined> =>
      !this.daemon.running || (await this.ask('init')).includes('rc=1 ') || undefined
    await until(`node ${this.#node} to accept a client`, ATTACH_MS, attempt, undefined, 20)
    await this.ask('track 0 2')
  }

  /** Returns the result line, or '' if the daemon exits. */
  async ask(command: string): Promise<string> {
    try {
      return await this.#client.line(command)
    } catch (error) {
      if (this.daemon.running) throw error
      return ''
    }
  }

  /** Whether the daemon has synchronised a ring of exactly these nodes, and is not about to exit. */
  isIn(members: readonly number[]): boolean {
    const log = this.#cluster.log(this.#node)
    const last = log.slice(log.lastIndexOf('Sync members['))
    return (
      last.startsWith(`Sync members[${members.length}]: ${members.join(' ')}\n`) &&
      last.includes('Completed service synchronization') &&
      !log.includes('! Exiting')
    )
  }

  /** What the daemon reports about each of these members, or its exit status. */
  async state(members: readonly number[]): Promise<string> {
    if (!this.daemon.running) return `exited with ${this.daemon.result}`
    const lines = await Promise.all(members.map(member => this.ask(`info ${member}`)))
    return [`quorate=${this.#isQuorate}`, ...lines].join('\n      ')
  }

  /** The changes of quorum since the last call. The log also has those from before the client was attached. */
  takeChanges(): string[] {
    const log = this.#cluster.log(this.#node)
    const news = log.slice(this.#logRead)
    this.#logRead = log.lastIndexOf('\n') + 1
    if (news.includes('within the primary component')) this.#changes.add('gained')
    if (news.includes('within the non-primary component')) this.#changes.add('lost')
    // Whether a daemon reports a loss of quorum just before its exit does not matter.
    const changes = [...this.#changes].filter(change => change === 'gained' || this.daemon.running).sort()
    this.#changes = new Set()
    return changes
  }

  async register(masterWins: boolean): Promise<string> {
    const result = await this.ask(`register ${DEVICE}`)
    if (masterWins) await this.ask(`master-wins ${DEVICE} 1`)
    this.#poller ??= setInterval(() => this.poll(), POLL_MS)
    await this.poll()
    return result
  }

  unregister(): Promise<string> {
    this.stopPolling()
    return this.ask(`unregister ${DEVICE}`)
  }

  /** Stops polling, and waits until the daemon has noticed. */
  async silenceDevice(): Promise<void> {
    this.stopPolling()
    const flags = async (): Promise<number> => Number(/flags=(\d+)/.exec(await this.ask('info 0'))?.[1])
    while (((await flags()) & DEVICE_ALIVE) !== 0) await pause(POLL_MS)
  }

  stopPolling(): void {
    clearInterval(this.#poller)
    this.#poller = undefined
  }

  async poll(): Promise<void> {
    if (this.#poller === undefined) return
    const favourite = this.#favourite()
    const votes = favourite === 'all' || (favourite !== 'none' && this.#members.includes(favourite))
    // The ring is named, so that a vote for one ring cannot count for the next.
    await this.ask(`poll ${DEVICE} ${Number(votes)} ${this.#ring}`).catch(() => {})
  }

  #takeCallbacks(): void {
    for (const line of this.#client.look()) {
      const ring = /^NODELIST .* ring=(\S+) nodes=\[(.*)\]/.exec(line)
      if (ring !== null) {
        this.#ring = ring[1]!
        this.#members = ring[2]!.split(',').map(Number)
        this.poll()
      }
      if (!line.startsWith('QUORUM ')) continue
      const isQuorate = line.includes('quorate=1')
      if (isQuorate !== this.#isQuorate) this.#changes.add(isQuorate ? 'gained' : 'lost')
      this.#isQuorate = isQuorate
    }
  }
}
