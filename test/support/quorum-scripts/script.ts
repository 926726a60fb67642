// Random scripts for the comparison of quorum with C daemons. In: a seed. Out: a configuration and steps. The scripts
// avoid the differences that docs/reference/differences.md lists, so that any other one is a finding.

import { Prng } from '../../../src/sim/prng.js'

/** What corosync.conf says about votes. */
export interface VoteFile {
  /** The votes of each listed node; the ids start at 1. */
  readonly votes: readonly number[]
  /** Keys of the quorum section. */
  readonly quorum: Readonly<Record<string, number | string>>
  /** The votes of the quorum device, if there is one. With 0, the file leaves them to the daemon. */
  readonly deviceVotes?: number
}

/** The rings that the device votes for: all, none, or those with this node. */
export type Favourite = 'all' | 'none' | number

export type Step =
  /** A node with a lower `version` than its peers is refused. */
  | { readonly do: 'start'; readonly node: number; readonly version: number }
  /** SIGTERM, SIGKILL, and `corosync-cfgtool -H`. */
  | { readonly do: 'stop' | 'kill' | 'halt'; readonly node: number }
  /** `corosync-cfgtool -k`. */
  | { readonly do: 'expel'; readonly node: number; readonly victim: number }
  /** `regroup` cuts some ways and heals others at once. */
  | { readonly do: 'network' | 'regroup'; readonly sides: readonly (readonly number[])[] }
  | { readonly do: 'reload'; readonly node: number; readonly file: VoteFile }
  | { readonly do: 'expected'; readonly node: number; readonly votes: number }
  | { readonly do: 'votes'; readonly node: number; readonly of: number; readonly votes: number }
  | { readonly do: 'cancel wait' | 'unregister' | 'silence device'; readonly node: number }
  | { readonly do: 'register'; readonly node: number; readonly masterWins: boolean }
  | { readonly do: 'favour'; readonly favourite: Favourite }

export interface Script {
  readonly transport: 'udpu' | 'knet'
  readonly file: VoteFile
  readonly steps: readonly Step[]
}

export const WINDOW_MS = 1000
const STEPS = 24
const VERSION = 3

interface Option {
  readonly nodes: readonly number[]
  readonly quorum: VoteFile['quorum']
  readonly device?: 'votes' | 'master wins'
}

const LAST_MAN = { last_man_standing: 1, last_man_standing_window: WINDOW_MS }

/** Consecutive seeds take these in turn. */
const OPTIONS: readonly Option[] = [
  { nodes: [2], quorum: { two_node: 1 } },
  { nodes: [2, 3], quorum: {}, device: 'votes' },
  { nodes: [3, 4], quorum: { wait_for_all: 1 } },
  { nodes: [2, 4], quorum: { auto_tie_breaker: 1 } },
  { nodes: [3, 4], quorum: { allow_downscale: 1 } },
  { nodes: [3, 4], quorum: LAST_MAN },
  { nodes: [2, 3, 4], quorum: {} },
  { nodes: [3], quorum: {}, device: 'master wins' },
  { nodes: [3, 4], quorum: { expected_votes_tracking: 1 } },
  { nodes: [2, 4], quorum: { auto_tie_breaker: 1, auto_tie_breaker_node: 'highest' } },
  { nodes: [2], quorum: { two_node: 1, wait_for_all: 0 } },
  { nodes: [2, 3], quorum: { wait_for_all: 1 }, device: 'votes' },
  { nodes: [3, 4], quorum: { auto_tie_breaker: 1, auto_tie_breaker_node: '3 2', wait_for_all: 1 } },
  { nodes: [3, 4], quorum: { ...LAST_MAN, auto_tie_breaker: 1, wait_for_all: 1 } },
  { nodes: [3], quorum: { allow_downscale: 1, wait_for_all: 1 } },
  { nodes: [3, 4], quorum: { ...LAST_MAN, wait_for_all: 1 } },
]

export function randomScript(seed: number): Script {
  const prng = new Prng(seed, 'quorum script')
  const option = OPTIONS[(seed + OPTIONS.length - 1) % OPTIONS.length]!
  const count = prng.pick(option.nodes)
  const hasWeights = option.quorum.last_man_standing === undefined && prng.chance(0.2)
  const votes = Array.from({ length: count }, () => (hasWeights ? prng.pick([1, 1, 2]) : 1))
  const deviceVotes = option.device && prng.pick([1, hasWeights ? count - 1 : 0])
  const file = { votes, quorum: option.quorum, ...(deviceVotes === undefined ? {} : { deviceVotes }) }
  const transport = prng.chance(0.25) ? 'knet' : 'udpu'
  const author = new Author(prng, option, file)
  while (author.steps.length < STEPS) author.addStep()
  return { transport, file, steps: author.steps }
}

/** Follows which nodes run, to choose steps that have an effect. */
class Author {
  readonly steps: Step[] = []
  readonly #prng: Prng
  readonly #option: Option
  readonly #hosts: readonly number[]
  readonly #running = new Map<number, { readonly version: number; hasMetOthers: boolean }>()
  #file: VoteFile
  #sides: readonly (readonly number[])[]

  constructor(prng: Prng, option: Option, file: VoteFile) {
    this.#prng = prng
    this.#option = option
    this.#file = file
    this.#hosts = file.votes.map((_, i) => i + 1)
    this.#sides = [this.#hosts]
  }

  /** May add nothing. */
  addStep(): void {
    const prng = this.#prng
    const stopped = this.#hosts.filter(node => node <= this.#file.votes.length && !this.#running.has(node))
    if (this.#running.size === 0 || prng.chance(Math.min(0.6, 0.3 * stopped.length))) {
      this.#start(prng.pick(stopped))
      return
    }
    const node = prng.pick([...this.#running.keys()])
    if (this.#option.device !== undefined && prng.chance(0.25)) {
      this.#device(node)
      return
    }
    const roll = prng.float()
    if (roll < 0.28) this.#end(node)
    else if (roll < 0.62) this.#network()
    else if (roll < 0.76) this.#reload(node)
    else if (roll < 0.87) this.steps.push({ do: 'expected', node, votes: 1 + prng.int(this.#hosts.length + 2) })
    else if (roll < 0.96) this.steps.push({ do: 'votes', node, of: prng.pick(this.#peers(node)), votes: prng.int(3) })
    else this.steps.push({ do: 'cancel wait', node })
  }

  #peers(node: number): number[] {
    return this.#sides.find(side => side.includes(node))!.filter(other => this.#running.has(other))
  }

  #start(node: number): void {
    const mayBeOld = this.#option.quorum.allow_downscale === undefined
    const version = mayBeOld && this.#prng.chance(0.25) ? VERSION - 1 : VERSION
    this.steps.push({ do: 'start', node, version })
    this.#running.set(node, { version, hasMetOthers: false })
    this.#meet(node)
    if (this.#option.device !== undefined && this.#running.has(node) && this.#prng.chance(0.7)) this.#register(node)
  }

  #meet(node: number): void {
    const peers = this.#peers(node)
    if (peers.length < 2) return
    const highest = Math.max(...peers.map(peer => this.#running.get(peer)!.version))
    for (const peer of peers) {
      const run = this.#running.get(peer)!
      if (!run.hasMetOthers && run.version < highest) this.#running.delete(peer)
      run.hasMetOthers = true
    }
  }

  #end(node: number): void {
    const how = this.#prng.pick(['stop', 'stop', 'kill', 'kill', 'halt', 'expel'] as const)
    const other = this.#peers(node).find(peer => peer !== node)
    if (how !== 'expel') this.steps.push({ do: how, node })
    else if (other === undefined) return
    else this.steps.push({ do: how, node: other, victim: node })
    this.#running.delete(node)
  }

  /** Splits one side, moves a node to another, or merges two. Three would merge in a random order. */
  #network(): void {
    const [first, ...others] = this.#prng.shuffled(this.#sides) as [number[], ...number[][]]
    if (others.length > 0 && first.length > 1 && this.#prng.chance(0.35)) {
      const [moved, ...rest] = this.#prng.shuffled(first)
      this.#sides = [rest, [...others[0]!, moved!], ...others.slice(1)]
      this.#meet(moved!)
      this.steps.push({ do: 'regroup', sides: this.#sides })
      return
    }
    if (others.length > 0 && (first.length === 1 || this.#prng.chance(0.7))) {
      this.#sides = [[...first, ...others[0]!], ...others.slice(1)]
      this.#meet(first[0]!)
    } else {
      const nodes = this.#prng.shuffled(first)
      const at = 1 + this.#prng.int(nodes.length - 1)
      this.#sides = [nodes.slice(0, at), nodes.slice(at), ...others]
    }
    this.steps.push({ do: 'network', sides: this.#sides })
  }

  /** Deletes no key, and leaves tracked expected votes alone: both are listed differences. */
  #reload(node: number): void {
    const prng = this.#prng
    const { votes, quorum, deviceVotes } = this.#file
    const change = prng.pick(['nothing', 'votes', 'expected', 'nodes', 'option'] as const)
    const isTracking = 'allow_downscale' in quorum || 'expected_votes_tracking' in quorum
    const isOdd = 'auto_tie_breaker' in quorum && !('wait_for_all' in quorum)
    let next: Partial<VoteFile> = {}
    if (isTracking) next = {}
    else if (change === 'votes' && !isOdd) next = { votes: votes.with(prng.int(votes.length), prng.pick([1, 2, 3])) }
    else if (change === 'expected')
      next = { quorum: { ...quorum, expected_votes: votes.length + (deviceVotes ?? 0) + prng.int(3) } }
    else if (change === 'nodes' && votes.length < this.#hosts.length) next = { votes: [...votes, 1] }
    else if (change === 'nodes' && votes.length > 2 && !this.#running.has(votes.length))
      next = { votes: votes.slice(0, -1) }
    else if (change === 'option' && deviceVotes !== undefined) next = { deviceVotes: 1 + prng.int(2) }
    else if (change === 'option' && !('auto_tie_breaker' in quorum))
      next = { quorum: { ...quorum, two_node: quorum.two_node === 1 || votes.length > 2 ? 0 : 1 } }
    const file = { ...this.#file, ...next }
    // A node that missed a change of the node list would not reach all others.
    if (file.votes.length !== votes.length && this.#peers(node).length < this.#running.size) return
    if (Number(file.quorum.expected_votes ?? Number.POSITIVE_INFINITY) < (file.deviceVotes ?? 0) + 2) return
    this.steps.push({ do: 'reload', node, file })
    // Running daemons accept a file that leaves the device's votes open, but no daemon starts with it.
    const isOpen = file.deviceVotes === 0 && ('expected_votes' in file.quorum || file.votes.some(each => each !== 1))
    if (isOpen) this.steps.push({ do: 'reload', node, file: this.#file })
    else this.#file = file
  }

  #register(node: number): void {
    this.steps.push({ do: 'register', node, masterWins: this.#option.device === 'master wins' })
  }

  #device(node: number): void {
    const roll = this.#prng.float()
    if (roll < 0.5) this.steps.push({ do: 'favour', favourite: this.#prng.pick(['all', 'none', ...this.#hosts]) })
    else if (roll < 0.7) this.#register(node)
    else this.steps.push({ do: roll < 0.85 ? 'unregister' : 'silence device', node })
  }
}
