// Replays a recorded transcript of CPG clients (test/data/services) with C clients on real daemons, and returns what
// the clients logged, in the format of the transcript, beside the expected lines.
//
// What may differ from the record, and nothing else:
// - Process ids are client names, as in the record. Numbers of rings are replaced by #: those of two parts of a
//   partition need not be equal, and a ring may take a second attempt. That they are one ring and that they ascend is
//   asserted here.
// - Nodes joined by a merge (reason 4) stand in the order in which the nodes' lists were delivered, which is chance;
//   within a node the order is kept.
// - Before a node that was frozen is back with the others, both sides may have rings of their own once more: that
//   depends on what waits in its socket.
// - When a C daemon stops, the remaining nodes sometimes form their ring twice. The second one is left out.
// - Reasons in the answers about members are uninitialised memory of the C daemon.
// - After `leave` our daemons let a handle join again, as the manual says; in the C daemon it keeps hearing its group
//   and can never join. So where the client's daemon is ours, its events of that group are not expected, and that it
//   joins again is left out: tests of the library calls do that instead.

import assert from 'node:assert/strict'
import type { Transcript } from '../engine/transcript.js'
import type { Client } from './clients.js'
import type { ServiceCluster } from './service-cluster.js'
import { pause, until } from './testbed.js'

/**
 * How long the lines of a step may take; a death is noticed after a second, and a program of ours takes one to start.
 */
const STEP_MS = 20_000
/** A synchronisation takes milliseconds, but may take seconds on a busy machine. */
const TRY_AGAIN_MS = 10
const TRIES_MAX = 300
/** How long to wait for unexpected lines before finishing. */
const QUIET_MS = 300

type Seen = Record<string, string[]>

export interface ReplayedStep {
  readonly do: string
  readonly seen: Seen
  readonly expected: Seen
}

export class HostReplay {
  readonly #cluster: ServiceCluster
  readonly #transcript: Transcript
  readonly #clients = new Map<string, Client>()
  /** "node:pid" to the name of a client. */
  readonly #names = new Map<string, string>()
  /** Clients of our daemons that have left their group. */
  readonly #left = new Map<string, string>()
  readonly #lastRing = new Map<string, number>()
  /** The members of each client's last ring, and those that remained when a C daemon last stopped. */
  readonly #lastMembers = new Map<string, string>()
  #remaining: string | undefined

  constructor(cluster: ServiceCluster, transcript: Transcript) {
    this.#cluster = cluster
    this.#transcript = transcript
  }

  async run(): Promise<ReplayedStep[]> {
    const steps: ReplayedStep[] = []
    for (const step of this.#transcript.steps) {
      if (this.#isLeftOut(step.do)) continue
      await this.#perform(step.do)
      const expected = this.#expected(step.seen)
      const wanted = Object.entries(expected)
      const arrived = () =>
        wanted.every(
          ([name, lines]) => this.#withoutRepeats(name, this.#clients.get(name)?.peek() ?? []).length >= lines.length,
        )
          ? true
          : undefined
      // The later comparison reports lines that never arrive.
      await until('the lines of a step', STEP_MS, arrived, undefined, 5).catch(() => {})
      steps.push({ do: step.do, seen: {}, expected })
      const { seen } = steps.at(-1)!
      const resumed = /^node \d+: daemon SIGCONT$/.test(step.do)
      this.#collect(seen, resumed)
      if (resumed) withoutParts(seen, this.#cluster.nodes)
    }
    await pause(QUIET_MS)
    const rest: Seen = {}
    this.#collect(rest)
    steps.push({ do: 'nothing more', seen: rest, expected: {} })
    return steps
  }

  #isLeftOut(action: string): boolean {
    const join = /^(\w+): join (\S+)$/.exec(action)
    return join !== null && this.#left.get(join[1]!) === join[2]
  }

  async #perform(action: string): Promise<void> {
    const start = /^start client (\w+) on node (\d+)(?: with model v1 flags=(\d))?$/.exec(action)
    const partition = /^partition network: ([\d,]+) \| ([\d,]+)$/.exec(action)
    const daemon = /^node (\d+): daemon (.+)$/.exec(action)
    const client = /^(\w+): (.+)$/.exec(action)
    if (start !== null) await this.#startClient(start[1]!, Number(start[2]), start[3] ?? '0')
    else if (partition !== null) this.#cluster.partition(numbers(partition[1]!), numbers(partition[2]!))
    else if (action.startsWith('heal network')) this.#cluster.heal()
    else if (daemon !== null) await this.#daemon(Number(daemon[1]), daemon[2]!)
    else if (client !== null) await this.#client(client[1]!, client[2]!)
    else throw new Error(`unknown step: ${action}`)
  }

  async #startClient(name: string, node: number, flags: string): Promise<void> {
    const client = this.#cluster.client(node, 'cpg')
    this.#clients.set(name, client)
    const pid = /pid=(\d+)/.exec(await client.connect(`init ${flags}`))?.[1]
    this.#names.set(`${node}:${pid}`, name)
  }

  async #daemon(node: number, what: string): Promise<void> {
    switch (what) {
      case 'killed with SIGKILL':
        await this.#cluster.stop(node, 'SIGKILL')
        break
      case 'stopped with SIGTERM':
        if (this.#cluster.kinds[node - 1] === 'c')
          this.#remaining = `[${this.#cluster.nodes.filter(id => id !== node)}]`
        await this.#cluster.stop(node)
        break
      case 'started':
        this.#cluster.start(node)
        break
      case 'SIGSTOP':
      case 'SIGCONT':
        this.#cluster.daemon(node).signal(what)
        break
      default:
        throw new Error(`unknown action on a daemon: ${what}`)
    }
  }

  async #client(name: string, action: string): Promise<void> {
    const client = this.#clients.get(name)
    assert.ok(client, `client ${name} was not started`)
    if (action === 'process killed with SIGKILL') {
      await client.kill()
      return
    }
    if (action.startsWith('join ')) await this.#catchUp(this.#transcript.clients[name]!.node)
    const result = await askUntilAccepted(client, action)
    // The daemon notices the closed connection later, and there may be no client left to observe when.
    if (action === 'finalize') await pause(QUIET_MS)
    const leave = /^leave (\S+)$/.exec(action)
    if (leave !== null && result.endsWith('rc=1') && this.#kindOf(name) === 'ours') this.#left.set(name, leave[1]!)
  }

  /**
   * Resolves when the node has delivered every group change so far. A daemon sends the initial ring with the next
   * change of any group, so a change in flight would put the ring before the callback of the join.
   */
  async #catchUp(node: number): Promise<void> {
    const probe = this.#cluster.client(node, 'cpg')
    await probe.connect('init 0')
    for (const action of ['join probe', 'leave probe']) {
      assert.match(await askUntilAccepted(probe, action), / rc=1$/)
      await probe.waitFor(`the callback of ${action}`, lines => lines.some(line => line.startsWith('CONFCHG')))
      probe.look()
    }
    await probe.end()
  }

  #kindOf(name: string): string {
    return this.#cluster.kinds[this.#transcript.clients[name]!.node - 1]!
  }

  #expected(seen: Seen): Seen {
    const expected: Seen = {}
    for (const [name, lines] of Object.entries(seen)) {
      const group = this.#left.get(name)
      const kept = lines
        // A client is notified of its own leave in the step in which it leaves.
        .filter(
          line => !line.includes(` group=${group} `) || lines.some(other => other.startsWith(`LEAVE ${group} rc=1`)),
        )
        .map(line => normalize(line))
      if (kept.length > 0) expected[name] = kept
    }
    return expected
  }

  /** `resumed`: a daemon that was frozen may form several small rings before it finds the others. */
  #collect(seen: Seen, resumed = false): void {
    const rings = new Map<string, number>()
    for (const [name, client] of this.#clients) {
      const lines = this.#withoutRepeats(name, client.look())
      if (lines.length === 0) continue
      seen[name] = lines.map(line => {
        const ring = /^TOTEM ring=(\d+)\.(\d+) members=(.*)$/.exec(line)
        if (ring !== null) this.#checkRing(name, ring[1]!, Number(ring[2]), ring[3]!, resumed ? undefined : rings)
        return normalize(this.#named(line, this.#transcript.clients[name]!.node))
      })
    }
  }

  /** Checks that clients that see the same members in one step are in the same ring, and that ring numbers ascend. */
  #checkRing(name: string, representative: string, seq: number, members: string, rings?: Map<string, number>): void {
    const same = `${representative} ${members}`
    assert.equal(rings?.get(same) ?? seq, seq, `client ${name} is told of another ring with members ${members}`)
    rings?.set(same, seq)
    assert.ok(seq > (this.#lastRing.get(name) ?? 0), `the ring of client ${name} goes back to ${seq}`)
    this.#lastRing.set(name, seq)
    this.#lastMembers.set(name, members)
  }

  #withoutRepeats(name: string, lines: readonly string[]): string[] {
    let last = this.#lastMembers.get(name)
    return lines.filter(line => {
      const members = /^TOTEM .* members=(.*)$/.exec(line)?.[1]
      const isRepeat = members !== undefined && members === last && members === this.#remaining
      last = members ?? last
      return !isRepeat
    })
  }

  #named(line: string, node: number): string {
    return line
      .replace(/\b(\d+):(\d+)(?=[:,\] ]|$)/g, (whole, id, pid) => {
        const name = this.#names.get(`${id}:${pid}`)
        return name === undefined ? whole : `${id}:${name}`
      })
      .replace(/ pid=(\d+)$/, (whole, pid) => {
        const name = this.#names.get(`${node}:${pid}`)
        return name === undefined ? whole : ` pid=${name}`
      })
  }
}

async function askUntilAccepted(client: Client, action: string): Promise<string> {
  let [result = ''] = await client.ask(action)
  // Members hear of a change before the other services have agreed: until then a multicast has to be tried again.
  for (let tries = 0; result.endsWith(' rc=6') && tries < TRIES_MAX; tries++) {
    client.withdraw(result)
    await pause(TRY_AGAIN_MS)
    ;[result = ''] = await client.ask(action)
  }
  return result
}

/** Removes the rings that do not contain all nodes. */
function withoutParts(seen: Seen, nodes: readonly number[]): void {
  for (const [name, lines] of Object.entries(seen))
    seen[name] = lines.filter(line => !line.startsWith('TOTEM') || line.endsWith(`[${nodes}]`))
}

function normalize(line: string): string {
  if (line.startsWith('TOTEM')) return line.replace(/^(TOTEM ring=\d+)\.\S+/, '$1.#')
  if (line.startsWith('MEMBERS')) return line.replace(/(\d+:\w+):\d+/g, '$1')
  if (!line.startsWith('CONFCHG')) return line
  return line.replace(/ joined=\[([^\]]*)\]$/, (whole, list: string) => {
    const entries = list.split(',')
    if (!entries.every(entry => entry.endsWith(':4'))) return whole
    const byNode = entries.toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
    return ` joined=[${byNode}]`
  })
}

function numbers(list: string): number[] {
  return list.split(',').map(Number)
}
