// Random sequences of new hosts, cloned disks and changed addresses, between partitions and restarts. In: a seed. Out:
// it throws on two primaries of the first cluster or the loss of one of its writes (safe), or if a ring serves other
// than the manual says (available).
//
// As in the manual, there is one clone at a time.

import assert from 'node:assert/strict'
import { Prng } from '../../../src/sim/prng.js'
import { NODE_IDS, PrimaryCluster } from './cluster.js'
import { NodeDisks } from './node.js'

const EVENTS_PER_RUN = 7
const HEAD_START_MS = 3_600_000
/** A session forms within the first of these numbers of turns, and the voters follow within the second. */
const REACTION_TURNS = [16, 150]
/** A replica that has refused a state asks again after a timeout. */
const SETTLE_TICKS = 3

type Rings = readonly (readonly number[])[]

class HostRun {
  readonly story: string[] = []
  readonly #prng: Prng
  readonly #cluster: PrimaryCluster
  readonly #origin: number
  #sides: Rings
  /** The disks of the last primary by the rule of the manual, and their ids. Unknown after an interrupted reaction. */
  #last: ReadonlyMap<NodeDisks, number> | undefined
  #acknowledged: readonly string[] = []
  #serial = 0
  #failure: Error | undefined
  /** A copy that has not met its original. */
  #clone: { readonly nodeId: number; readonly original: number } | undefined

  constructor(seed: number) {
    this.#prng = new Prng(seed, 'hosts')
    const first = this.#prng.pick(['2', '24', '246', '246', '2346', '12346'])
    this.story.push(`start ${first}`)
    this.#cluster = new PrimaryCluster(first, { seed }).settle().age(HEAD_START_MS)
    this.#cluster.isChecked = false
    this.#sides = [this.#running]
    this.#origin = this.#cluster.nodes.get(this.#running[0]!)!.voting.details.profile!.origin
    this.#heal()
  }

  run(): void {
    const events = [this.#partition, this.#partition, this.#move, this.#move, this.#addHost, this.#copy, this.#restart]
    events.push(this.#retire)
    for (let i = 0; i < EVENTS_PER_RUN; i++) {
      this.#prng.pick(events).call(this)
      this.#connect()
      if (this.#prng.chance(0.5)) this.#check()
      else {
        this.story.push('interrupted')
        this.#write(() => {})
        this.#cluster.run(this.#prng.int(this.#prng.pick(REACTION_TURNS)))
        this.#last = undefined
      }
    }
    this.#heal()
  }

  get #running(): readonly number[] {
    return NODE_IDS.filter(id => this.#cluster.nodes.has(id))
  }

  get #free(): readonly number[] {
    return NODE_IDS.filter(id => !this.#cluster.nodes.has(id) && id !== this.#clone?.nodeId)
  }

  #partition(): void {
    const count = 1 + this.#prng.int(3)
    const sides = NODE_IDS.map(() => this.#prng.int(count))
    this.#sides = [0, 1, 2].map(side => NODE_IDS.filter((_, i) => sides[i] === side))
  }

  #restart(): void {
    const id = this.#prng.pick(this.#running)
    this.story.push(`restart ${id}`)
    this.#cluster.kill(id).start(id)
  }

  /** A host fails for good, so that in time no founder is left. */
  #retire(): void {
    this.#heal()
    if (this.#running.length < 3) return
    const id = this.#prng.pick(this.#running)
    this.story.push(`retire ${id}`)
    this.#cluster.kill(id)
    this.#heal()
  }

  /** One node, several or all restart, each at any address that is then free. */
  #move(): void {
    if (this.#clone !== undefined) return void this.#partition()
    const share = this.#prng.pick([0.3, 0.6, 1])
    const moving = this.#running.filter(() => this.#prng.chance(share))
    const free = [...this.#free, ...moving]
    const moves = moving.map(id => [id, free.splice(this.#prng.int(free.length), 1)[0]!] as const)
    this.story.push(`move ${moves.map(move => move.join('>'))}`)
    this.#cluster.move(moves)
    if (this.#prng.chance(0.5)) this.#partition()
    else this.#sides = [NODE_IDS]
  }

  /** It founds a primary, and writes more than the first cluster. */
  #addHost(): void {
    if (this.#free.length === 0) return
    const id = this.#prng.pick(this.#free)
    this.story.push(`add ${id}`)
    this.#cluster.disks.set(id, new NodeDisks(this.#prng))
    this.#cluster.start(id)
    this.#sides = [...this.#sides.map(side => side.filter(each => each !== id)), [id]]
    this.#connect()
    this.#check()
    for (let i = 0; i < 60; i++) this.#submit(id, () => {})
    this.#cluster.settle()
  }

  #copy(): void {
    if (this.#clone !== undefined || this.#free.length === 0) return
    this.#heal()
    const [original, nodeId] = [this.#prng.pick(this.#running), this.#prng.pick(this.#free)]
    this.story.push(`clone ${original}>${nodeId}`)
    this.#cluster.clone(original, nodeId)
    this.#clone = { nodeId, original }
    this.#partition()
  }

  #connect(): void {
    const cluster = this.#cluster
    if (this.#clone !== undefined && !cluster.nodes.has(this.#clone.nodeId)) cluster.start(this.#clone.nodeId)
    const sides = this.#sides.map(side => side.filter(id => cluster.nodes.has(id)).join('')).filter(Boolean)
    this.story.push(sides.join('|'))
    cluster.partition(sides.join('|'))
  }

  #heal(): void {
    this.#sides = [NODE_IDS]
    this.#connect()
    assert.equal(this.#check(), this.#running.join(''), 'the nodes do not serve together')
  }

  /** Returns the ring in which the first cluster serves. */
  #check(): string {
    const cluster = this.#cluster
    const writes: string[] = []
    cluster.settle(SETTLE_TICKS)
    this.#write(ring => writes.push(ring))
    cluster.settle(0)
    if (this.#failure !== undefined) throw this.#failure
    const primaries = cluster.rings.filter(([id]) => this.#isOfFirst(id!) && cluster.nodes.get(id!)!.voting.isPrimary())
    assert(primaries.length <= 1, `two primaries: ${primaries.join('|')}`)
    for (const ring of writes) assert.equal(ring, primaries[0]?.join(''), `${ring} serves outside the primary`)
    const serving = writes.length === 2 ? writes[0]! : ''
    const last = this.#last
    if (last !== undefined)
      assert.equal(serving, cluster.rings.find(ring => this.#qualifies(ring, last))?.join('') ?? '')
    if (serving !== '') this.#last = new Map(primaries[0]!.map(id => [cluster.disks.get(id)!, id]))
    const { nodeId = 0, original = 0 } = this.#clone ?? {}
    if (cluster.rings.some(ring => ring.includes(nodeId) && ring.includes(original))) this.#clone = undefined
    return serving
  }

  #qualifies(ring: readonly number[], last: ReadonlyMap<NodeDisks, number>): boolean {
    const members = [...last.values()]
    const present = ring.filter(id => last.has(this.#cluster.disks.get(id)!))
    const unmoved = present.filter(id => last.get(this.#cluster.disks.get(id)!) === id)
    const votes = 2 * unmoved.length + Number(unmoved.includes(Math.min(...members)))
    return votes > members.length || present.length === members.length
  }

  #isOfFirst(nodeId: number): boolean {
    return this.#cluster.nodes.get(nodeId)!.voting.details.profile?.origin === this.#origin
  }

  #write(acknowledged: (ring: string) => void): void {
    for (const ring of this.#cluster.rings) this.#submit(ring[0]!, () => acknowledged(ring.join('')))
  }

  /** Calls back for each log of the first cluster that acknowledges the write. */
  #submit(nodeId: number, acknowledged: () => void): void {
    const { logs } = this.#cluster.nodes.get(nodeId)!
    for (const [index, { replica }] of logs.entries()) {
      const done = (state: readonly string[]): void => {
        const known = this.#acknowledged
        if (!this.#isOfFirst(nodeId)) return
        acknowledged()
        // Locks commit in memory, so a power cut may lose their writes.
        if (index > 0) return
        const hasLoss = known.some((write, i) => i < state.length && state[i] !== write)
        if (hasLoss) this.#failure ??= new Error(`a write is lost: ${known} became ${state}`)
        if (state.length > known.length) this.#acknowledged = state
      }
      replica.submit(Buffer.from(`${++this.#serial}`), done, () => {})
    }
  }
}

export function runHostChanges(seed: number): void {
  const run = new HostRun(seed)
  try {
    run.run()
  } catch (cause) {
    throw new Error(`${(cause as Error).message} (${run.story.join(', ')})`, { cause })
  }
}
