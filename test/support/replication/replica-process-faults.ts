// Seeded random faults on hosts that run replica processes: pulled cables, one-way cuts, partitions, and killed or
// frozen processes and daemons. Faults overlap, and strike while the replicas still recover from earlier ones.
// Periodically all are repaired, and every process must get a command acknowledged.
//
// A kill erases a replica's memory, so it happens only while a majority keeps the state without it. If the state is on
// disk, kills happen at any time, even to all processes at once.

import { randomFrom } from '../testbed/faults.js'
import { type HostProcess, pause, type Way } from '../testbed/testbed.js'
import type { ReplicaCluster, ReplicaHost } from './replica-process-cluster.js'

export interface StormOptions {
  readonly seed: number
  /** The number of faults to inject. */
  readonly count: number
  readonly say: (line: string) => void
}

/** The longest time between two faults, and the longest that one lasts. The token timeout is 400 ms. */
const PAUSE_MS = 700
const HOLD_MS = 2500
const SHORT_HOLD_MS = 350
const SHORT_SHARE = 0.3
const MAX_AT_A_TIME = 3
const FAULTS_PER_CALM = 6

interface Fault {
  readonly what: string
  /** The hosts that no other fault may affect meanwhile. */
  readonly hosts?: readonly ReplicaHost[]
  begin(): Promise<void> | void
  end(): void
}

/** Throws if a process exits unexpectedly, or gets no acknowledgement after all faults are repaired. */
export async function raiseStorm(cluster: ReplicaCluster, { seed, count, say }: StormOptions): Promise<void> {
  const random = randomFrom(seed)
  const faults = new FaultChoice(cluster, random)
  const open = new Map<Fault, Promise<void>>()
  for (let done = 0; done < count; ) {
    await pause(random() * PAUSE_MS)
    const fault = faults.next([...open.keys()].flatMap(({ hosts = [] }) => hosts))
    if (fault === undefined) continue
    const holdMs = Math.round(random() * (random() < SHORT_SHARE ? SHORT_HOLD_MS : HOLD_MS))
    say(`fault ${++done}/${count}: ${fault.what} for ${holdMs} ms`)
    const over = suffer(fault, holdMs).then(() => {
      open.delete(fault)
    })
    // Errors are rethrown below.
    over.catch(() => {})
    open.set(fault, over)
    if (done % FAULTS_PER_CALM === 0 || done === count) {
      await Promise.all(open.values())
      const began = performance.now()
      await cluster.settle()
      say(`every program had an answer after ${Math.round(performance.now() - began)} ms`)
    } else if (open.size >= MAX_AT_A_TIME) await Promise.race(open.values())
  }
}

async function suffer(fault: Fault, holdMs: number): Promise<void> {
  await fault.begin()
  await pause(holdMs)
  fault.end()
}

class FaultChoice {
  readonly #cluster: ReplicaCluster
  readonly #random: () => number

  constructor(cluster: ReplicaCluster, random: () => number) {
    this.#cluster = cluster
    this.#random = random
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random() * list.length)]!
  }

  /** Returns undefined if the fault that the seed selects is not possible now. */
  next(busy: readonly ReplicaHost[]): Fault | undefined {
    const { hosts } = this.#cluster
    const kind = this.#pick(['cable', 'way', 'halves', 'kill', 'kill', 'freeze', 'freeze', 'power'] as const)
    const host = this.#pick(hosts)
    const process = this.#pick(host.processes)
    if (kind === 'way') return this.#way(host, this.#pick(hosts.filter(other => other !== host)))
    if (kind === 'halves') return this.#halves()
    if (kind === 'power') return busy.length === 0 && this.#cluster.isOnDisk ? this.#killAll() : undefined
    if (busy.includes(host)) return undefined
    host.assertAlive()
    if (kind === 'kill') return this.#kill(host, process)
    if (kind === 'freeze') return freeze(host, process)
    const { host: machine } = host
    return {
      what: `cable of node ${host.node} pulled`,
      hosts: [host],
      begin: () => machine.cut(),
      end: () => machine.heal(),
    }
  }

  #way(from: ReplicaHost, to: ReplicaHost): Fault {
    return this.#cut(`way from node ${from.node} to node ${to.node} cut`, [[from.node, to.node]])
  }

  #halves(): Fault | undefined {
    const nodes = this.#cluster.hosts.map(({ node }) => node)
    const one = nodes.filter(() => this.#random() < 0.5)
    const other = nodes.filter(node => !one.includes(node))
    if (one.length === 0 || other.length === 0) return undefined
    const ways = one.flatMap(a => other.flatMap((b): Way[] => [[a, b], [b, a]])) // biome-ignore format: a pair
    return this.#cut(`nodes ${one.join(' ')} and ${other.join(' ')} cut from each other`, ways)
  }

  #cut(what: string, ways: readonly Way[]): Fault {
    const { testbed } = this.#cluster
    return {
      what,
      begin: () => testbed.cutWays(ways),
      end: () => testbed.healWays(ways),
    }
  }

  #killAll(): Fault {
    return {
      what: 'all programs killed',
      hosts: this.#cluster.hosts,
      begin: () => this.#cluster.killPrograms(),
      end: () => this.#cluster.startPrograms(),
    }
  }

  #kill(host: ReplicaHost, process: HostProcess): Fault | undefined {
    const { hosts, isOnDisk } = this.#cluster
    const remembering = hosts.filter(other => other !== host && other.remembers)
    if (host.kind !== 'c' && !isOnDisk && remembering.length * 2 <= hosts.length) return undefined
    const isDaemon = process === host.host.daemon
    return {
      what: `${nameOf(host, process)} killed`,
      hosts: [host],
      begin: async () => {
        host.remembers = false
        await process.stop('SIGKILL')
      },
      end: () => (isDaemon ? host.startDaemon() : host.startProgram()),
    }
  }
}

function freeze(host: ReplicaHost, process: HostProcess): Fault {
  return {
    what: `${nameOf(host, process)} frozen`,
    hosts: [host],
    begin: () => process.signal('SIGSTOP'),
    end: () => process.signal('SIGCONT'),
  }
}

function nameOf({ host, node }: ReplicaHost, process: HostProcess): string {
  return `${process === host.daemon ? 'daemon' : 'program'} of node ${node}`
}
