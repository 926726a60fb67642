// Groups of message queues, and the routing of a message to a member (spec: ais 6.4). In: members in insertion order,
// messages. Out: the member that accepts a message under the group's policy. The round-robin positions, global and per
// node, are replicated state. Must not know: what accepts a message, commands.

import { enumOf, FLAG, listOf, recordOf, TEXT, U32, U53 } from '../../connection/codecs/codecs.js'
import { MSG_POLICIES, MSG_PRIORITIES, type MsgPolicy } from './commands.js'
import type { MsgQueue } from './queues.js'

export interface MsgGroup {
  /** A unique id, which distinguishes the group from a later one with the same name. */
  readonly id: number
  readonly name: string
  readonly policy: MsgPolicy
  readonly members: MsgQueue[]
  /** The round-robin position, as an index into `members`. */
  next: number
  /** The round-robin position for each sender node that has local members. */
  readonly nextOn: Map<number, number>
  /** For each priority, true if all members are full. */
  readonly isReached: boolean[]
}

export const MSG_GROUP = recordOf({
  id: U53,
  name: TEXT,
  policy: enumOf(MSG_POLICIES),
  members: listOf(U53),
  next: U32,
  nextOn: listOf(recordOf({ nodeId: U32, next: U32 })),
  isReached: listOf(FLAG),
})
type WrittenGroup = ReturnType<typeof MSG_GROUP.read>

function createMsgGroup(id: number, name: string, policy: MsgPolicy): MsgGroup {
  const isReached = Array.from({ length: MSG_PRIORITIES }, () => false)
  return { id, name, policy, members: [], next: 0, nextOn: new Map(), isReached }
}

/**
 * Routes a message. `accept` enqueues it, or returns false if the queue is full. Returns false if no member accepts it.
 */
export function routeToGroup(
  group: MsgGroup,
  senderNode: number,
  priority: number,
  accept: (queue: MsgQueue) => boolean,
): boolean {
  const { members, policy } = group
  // Use `filter`, not `some`, so that every member gets the message.
  if (policy === 'broadcast') return members.filter(accept).length > 0
  const local = members.filter(({ opener }) => opener?.owner.nodeId === senderNode)
  if (policy === 'local best queue') {
    const free = ({ areas }: MsgQueue) => areas[priority]!.size - areas[priority]!.used
    const candidates = local.length > 0 ? local : members
    return candidates.toSorted((a, b) => free(b) - free(a)).some(accept)
  }
  const isLocal = policy === 'local round robin' && local.length > 0
  const next = isLocal ? (group.nextOn.get(senderNode) ?? 0) : group.next
  for (let step = 0; step < members.length; step++) {
    const at = (next + step) % members.length
    const queue = members[at]!
    if ((isLocal && !local.includes(queue)) || !accept(queue)) continue
    const after = (at + 1) % members.length
    if (isLocal) group.nextOn.set(senderNode, after)
    else group.next = after
    return true
  }
  return false
}

/** Removes a queue from the group, and adjusts the round-robin positions. Returns false if it is not a member. */
function removeMember(group: MsgGroup, queue: MsgQueue): boolean {
  const { members, nextOn } = group
  const at = members.indexOf(queue)
  if (at < 0) return false
  members.splice(at, 1)
  const moved = (next: number) => (next > at ? next - 1 : next === members.length ? 0 : next)
  group.next = moved(group.next)
  for (const [nodeId, next] of nextOn) nextOn.set(nodeId, moved(next))
  return true
}

/** Updates `isReached`, and returns the priorities for which it has changed. */
function reviewGroupCapacity({ members, isReached }: MsgGroup): readonly number[] {
  return isReached.flatMap((before, priority) => {
    const after = members.length > 0 && members.every(({ areas }) => areas[priority]!.isReached)
    isReached[priority] = after
    return after === before ? [] : [priority]
  })
}

function writtenGroup(group: MsgGroup): WrittenGroup {
  const nextOn = [...group.nextOn].sort(([a], [b]) => a - b).map(([nodeId, next]) => ({ nodeId, next }))
  return { ...group, members: group.members.map(({ id }) => id), nextOn }
}

/** Restores a group from a snapshot. Throws if a member queue is missing. */
function restoredGroup(written: WrittenGroup, queues: ReadonlyMap<number, MsgQueue>): MsgGroup {
  const members = written.members.map(id => {
    const queue = queues.get(id)
    if (queue === undefined) throw new RangeError(`the group '${written.name}' has a member queue that does not exist`)
    return queue
  })
  const nextOn = new Map(written.nextOn.map(({ nodeId, next }) => [nodeId, next]))
  return { ...written, members, nextOn, isReached: [...written.isReached] }
}

export interface GroupOutput {
  /** Called when a member is added, removed, opened or closed, or the group is deleted. */
  groupChanged(group: MsgGroup): void
  /** Called when a queue, or every member of a group, becomes full or stops being full. */
  capacityChanged(destination: MsgQueue | MsgGroup, priority: number): void
}

export class MsgGroups {
  readonly #output: GroupOutput
  readonly #groups = new Map<string, MsgGroup>()

  constructor(output: GroupOutput) {
    this.#output = output
  }

  get size(): number {
    return this.#groups.size
  }

  get(name: string): MsgGroup | undefined {
    return this.#groups.get(name)
  }

  all(): Iterable<MsgGroup> {
    return this.#groups.values()
  }

  create(id: number, name: string, policy: MsgPolicy): void {
    this.#groups.set(name, createMsgGroup(id, name, policy))
  }

  /** Returns false if there is no such group. */
  delete(name: string): boolean {
    const group = this.#groups.get(name)
    this.#groups.delete(name)
    if (group !== undefined) this.#output.groupChanged(group)
    return group !== undefined
  }

  insert(group: MsgGroup, queue: MsgQueue): void {
    group.members.push(queue)
    this.#changed(group)
  }

  /** Returns false if the queue is not a member. */
  remove(group: MsgGroup, queue: MsgQueue): boolean {
    const isRemoved = removeMember(group, queue)
    if (isRemoved) this.#changed(group)
    return isRemoved
  }

  #changed(group: MsgGroup): void {
    this.#output.groupChanged(group)
    this.#review(group)
  }

  #review(group: MsgGroup): void {
    for (const priority of reviewGroupCapacity(group)) this.#output.capacityChanged(group, priority)
  }

  /** Removes the queue from all groups. */
  queueGone(queue: MsgQueue): void {
    for (const group of this.#groups.values()) this.remove(group, queue)
  }

  /** Called when a queue was opened or closed. */
  queueChanged(queue: MsgQueue): void {
    for (const group of this.#groups.values()) if (group.members.includes(queue)) this.#output.groupChanged(group)
  }

  /** Called when a queue has become full, or has stopped being full. */
  usageChanged(queue: MsgQueue): void {
    for (const group of this.#groups.values()) if (group.members.includes(queue)) this.#review(group)
  }

  written(): readonly WrittenGroup[] {
    return [...this.#groups.values()].map(writtenGroup)
  }

  /** Adds a group of a snapshot. Throws if it is invalid. */
  restore(written: WrittenGroup, queues: ReadonlyMap<number, MsgQueue>): void {
    this.#groups.set(written.name, restoredGroup(written, queues))
  }
}
