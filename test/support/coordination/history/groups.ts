// Clients send numbers to one process group and one channel. Both deliver each message at most once and in one order.
// Members that stay together deliver the same messages, and a safe send has reached every member.

import assert from 'node:assert/strict'
import { ClusterError } from '../../../../src/connection/core/errors.js'
import type { SafeGroupEvent } from '../../../../src/connection/core/events.js'
import type { Group } from '../../../../src/connection/core/group.js'
import type { EventChannel } from '../../../../src/coordination/channels/api.js'
import type { Client } from './deployment.js'
import type { Act, Stage, Workload } from './stage.js'

const NAME = 'news'
const PREFIX = 'the message '
/** The last message reaches every member within this time. */
const DELIVERY_MS = 5000

/** What each receiver of a group or a channel has got. */
class Deliveries {
  readonly byClient = new Map<Client, number[]>()
  readonly #what: string
  /** The sender of each message, by its number. */
  readonly #senders: Client[] = []

  constructor(what: string) {
    this.#what = what
  }

  next(sender: Client): number {
    return this.#senders.push(sender) - 1
  }

  verify(running: readonly Client[]): void {
    const last = this.#senders.length - 1
    for (const [client, numbers] of this.byClient) {
      const who = `${client.name}, in ${this.#what},`
      const places = new Map(numbers.map((number, place) => [number, place]))
      assert.equal(places.size, numbers.length, `${who} gets a message twice`)
      assert.ok(!running.includes(client) || places.has(last), `${who} misses a message on a stable ring`)
      for (const sender of new Set(this.#senders)) {
        const sent = numbers.filter(number => this.#senders[number] === sender)
        assert.ok(isAscending(sent), `${who} gets the messages of ${sender.name} out of order`)
      }
      for (const [other, others] of this.byClient) {
        const common = others.flatMap(number => places.get(number) ?? [])
        assert.ok(isAscending(common), `${who} gets messages in another order than ${other.name}`)
      }
    }
  }
}

export class GroupWorkload implements Workload {
  readonly acts: readonly Act[] = [client => this.#send(client), client => this.#publish(client)]
  readonly #stage: Stage
  readonly #groups = new Map<Client, Group<SafeGroupEvent>>()
  readonly #channels = new Map<Client, EventChannel<number>>()
  readonly #messages = new Deliveries('the group')
  readonly #events = new Deliveries('the channel')
  /** The messages that each member has delivered between two rings. */
  readonly #intervals = new Map<string, Map<Client, string>>()
  /** The members of the group at the sender's delivery of each message. */
  readonly #receivers = new Map<number, readonly Client[]>()
  readonly #safe: number[] = []
  readonly #joinedAt = new Map<Client, number>()
  readonly #sentAt: number[] = []

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async #send(client: Client): Promise<void> {
    const group = this.#groups.get(client) ?? (await this.#join(client))
    const number = this.#messages.next(client)
    this.#sentAt[number] = this.#stage.now
    const safe = this.#stage.prng.chance(0.4)
    await group.send(`${PREFIX}${number}`, { safe })
    this.#stage.count(safe ? 'safe sends' : 'group messages')
    if (safe) this.#safe.push(number)
  }

  async #join(client: Client): Promise<Group<SafeGroupEvent>> {
    const { prng, deployment } = this.#stage
    const numbers: number[] = []
    /** The first ring event only names the ring in which this member has joined. */
    const rings: { readonly name: string; readonly at: number }[] = []
    const onEvent = (event: SafeGroupEvent): void => {
      if (event.type === 'message') {
        const number = Number(Buffer.from(event.data).toString().slice(PREFIX.length))
        numbers.push(number)
        if (event.nodeId !== client.host.nodeId) return
        const { members } = this.#groups.get(client)!
        // A process that has restarted may have the id of one that is still listed.
        const isMember = (other: Client): boolean =>
          (this.#joinedAt.get(other) ?? Number.POSITIVE_INFINITY) < this.#sentAt[number]! &&
          members.some(({ pid }) => pid === other.process.pid)
        this.#receivers.set(number, deployment.hosts.flatMap(({ client }) => client ?? []).filter(isMember))
      } else if (event.type === 'ring') {
        const last = rings.at(-1)
        rings.push({ name: `${event.ring.nodeId}.${event.ring.seq}`, at: numbers.length })
        if (rings.length <= 2) return
        const key = `rings ${last!.name} and ${rings.at(-1)!.name}`
        this.#intervals.set(key, (this.#intervals.get(key) ?? new Map()).set(client, `${numbers.slice(last!.at)}`))
      }
    }
    const { cpg } = client.cluster
    const group = await (prng.chance(0.3) ? cpg.join(NAME, { delivery: 'safe', onEvent }) : cpg.join(NAME, { onEvent }))
    this.#messages.byClient.set(client, numbers)
    this.#groups.set(client, group)
    this.#joinedAt.set(client, this.#stage.now)
    return group
  }

  async #publish(client: Client): Promise<void> {
    const channel = this.#channels.get(client) ?? (await this.#subscribe(client))
    await channel.publish(this.#events.next(client))
    this.#stage.count('channel events')
  }

  async #subscribe(client: Client): Promise<EventChannel<number>> {
    const channel = await client.cluster.channel<number>(NAME)
    const events = await channel.subscribe()
    const numbers: number[] = []
    const follow = async (): Promise<void> => {
      for await (const { value } of events) numbers.push(value)
    }
    follow().catch(error => (error instanceof ClusterError && client.isEnding) || this.#stage.scheduler.fail(error))
    this.#events.byClient.set(client, numbers)
    this.#channels.set(client, channel)
    return channel
  }

  async finish(client: Client): Promise<void> {
    const { deployment, scheduler } = this.#stage
    await this.#send(client)
    await this.#publish(client)
    await scheduler.sleep(DELIVERY_MS)
    const running = deployment.hosts.map(host => host.client!)
    this.#messages.verify(running)
    this.#events.verify(running)
    for (const [rings, delivered] of this.#intervals) {
      assert.equal(new Set(delivered.values()).size, 1, `members deliver different messages between the ${rings}`)
    }
    for (const number of this.#safe) {
      for (const member of (this.#receivers.get(number) ?? []).filter(each => running.includes(each))) {
        assert.ok(
          this.#messages.byClient.get(member)!.includes(number),
          `${member.name} misses the safe send ${number}`,
        )
      }
    }
  }
}

function isAscending(numbers: readonly number[]): boolean {
  return numbers.every((number, i) => i === 0 || number > numbers[i - 1]!)
}
