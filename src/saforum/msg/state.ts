// The message service as a state machine (spec: ais 6): queues, groups, open handles, and requests that wait for a
// message or a reply. In: ordered commands, departed owners. Out: results and change notifications. The rules for one
// queue are in queues.ts, those for groups in groups.ts. Must not know: clocks of this host, error codes.

import { type RestoreSteps, restoreAtOnce, type SnapshotInput } from '../../connection/codecs/snapshot-input.js'
import { bytesOf, type SnapshotView } from '../../connection/codecs/snapshot-view.js'
import { type Owner, ownerKey, type Stake } from '../../coordination/claims/tickets.js'
import { RetentionStarts } from '../../coordination/time/retention-starts.js'
import {
  decodeMsgCommand,
  isMsgBookkeeping,
  MSG_LIMITS,
  type MsgAnswer,
  type MsgBody,
  type MsgContent,
  type MsgHeader,
  type MsgMessage,
  type MsgOutcome,
  msgAnswer,
} from './commands.js'
import { type FlowOutput, MsgFlow } from './flow.js'
import { type GroupOutput, MSG_GROUP, type MsgGroup, MsgGroups, routeToGroup } from './groups.js'
import {
  closeMsgQueue,
  createMsgQueue,
  emptyQueueAreas,
  firstMessage,
  MESSAGE_OVERHEAD_BYTES,
  type MsgQueue,
  openMsgQueue,
  returnMessage,
  reviewCapacity,
  storedBytesOf,
} from './queues.js'
import { MSG_CLIENT, MSG_REQUEST, type MsgClient, type MsgRequest, MsgRequests } from './requests.js'
import { decodeMsgQueue, MSG_HEAD, openMsgSnapshot } from './snapshot.js'

export interface MsgOutput extends FlowOutput, GroupOutput {
  /** Called when a queue is opened, closed or deleted. */
  queueChanged(queue: MsgQueue): void
}

interface Asking {
  readonly header: MsgHeader
  readonly owner: Owner
}

type BodyOf<Kind extends MsgBody['kind']> = Extract<MsgBody, { readonly kind: Kind }>

export class MsgTable {
  readonly isBookkeeping = isMsgBookkeeping
  /** The total size of all queued messages. Queues and groups are not counted, because they have their own limits. */
  readonly stored = { bytes: 0, growthOf: (command: Uint8Array): number => this.#growthOf(command) }
  /** The start of each closed queue's retention time, keyed by queue id. */
  readonly starts = new RetentionStarts()
  /** The bytes that each queue contributes to `stored`. */
  readonly #storedBytes = new Map<MsgQueue, number>()
  readonly #output: MsgOutput
  #queues = new Map<number, MsgQueue>()
  /** The queues by name, excluding unlinked ones. */
  readonly #names = new Map<string, MsgQueue>()
  #groups: MsgGroups
  #requests = new MsgRequests()
  #flow: MsgFlow
  /** The last id given to a queue, a group, a message or an owner's epoch. */
  #last = 0
  /** The latest wall-clock time that any command has carried. */
  #clock = 0

  constructor(output: MsgOutput) {
    this.#output = output
    this.#groups = new MsgGroups(output)
    this.#flow = new MsgFlow(this.#requests, output, queue => this.#reviewCapacity(queue))
  }

  /** All queues that are not unlinked. */
  get queues(): Iterable<MsgQueue> {
    return this.#names.values()
  }

  get groups(): Iterable<MsgGroup> {
    return this.#groups.all()
  }

  queue(name: string): MsgQueue | undefined {
    return this.#names.get(name)
  }

  queueById(id: number): MsgQueue | undefined {
    return this.#queues.get(id)
  }

  group(name: string): MsgGroup | undefined {
    return this.#groups.get(name)
  }

  /** The owner's epoch, which changes when it leaves and returns; 0 for an unknown owner. */
  epochOf(owner: Owner): number {
    return this.#requests.client(owner)?.epoch ?? 0
  }

  request(owner: Owner, number: number): MsgRequest | undefined {
    return this.#requests.client(owner)?.requests.get(number)
  }

  /** Applies a command. Throws on an invalid one; every replica does, so the state stays the same everywhere. */
  apply(command: Uint8Array, owner: Owner): MsgAnswer {
    const { header, body } = decodeMsgCommand(command)
    const known = this.#requests.client(owner)
    if (header.epoch !== 0 && header.epoch !== known?.epoch) return msgAnswer('outdated')
    this.#clock = Math.max(this.#clock, header.clock)
    const client = known ?? this.#requests.addClient(owner, ++this.#last)
    for (const number of header.taken) {
      const request = client.requests.get(number)
      if (request?.answer !== undefined) this.#requests.delete(request)
    }
    const earlier = client.requests.get(header.number)
    if (earlier !== undefined) return earlier.answer ?? msgAnswer('waiting')
    const result = this.#act(body, { header, owner })
    const answer = typeof result === 'string' ? msgAnswer(result) : result
    if (header.number !== 0 && answer.state !== 'waiting' && !client.requests.has(header.number)) {
      this.#requests.add({ ...this.#newRequest({ header, owner }), answer })
    }
    return answer
  }

  /** Closes the queues and drops the requests of departed owners. */
  left(owners: readonly Owner[]): void {
    const clients = owners.flatMap(owner => this.#requests.client(owner) ?? [])
    this.#release(clients, false, () => true)
    for (const client of clients) this.#requests.deleteClient(client)
  }

  prepareRestore(): void {
    this.starts.prepareRestore()
    this.left(this.#requests.written().map(({ owner }) => owner))
  }

  featureLevelChanged(level: number): void {
    this.starts.featureLevelChanged(level)
  }

  advance(timeMicros: number): void {
    this.starts.advance(timeMicros)
  }

  stakeOf(owner: Owner): Stake {
    // rule: absent-owner-keeps-sa-queues
    return this.#requests.client(owner) === undefined ? 'none' : 'kept'
  }

  #growthOf(bytes: Uint8Array): number {
    const { body } = decodeMsgCommand(bytes)
    if (body.kind !== 'send') return 0
    const group = this.#groups.get(body.destination)
    if (group === undefined && !this.#names.has(body.destination)) return 0
    const copies = group?.policy === 'broadcast' ? group.members.length : 1
    return copies * (MESSAGE_OVERHEAD_BYTES + body.content.data.length)
  }

  /** Updates the stored size. Call it after the queue's messages have changed, or the queue was deleted. */
  #countStored(queue: MsgQueue): void {
    this.stored.bytes -= this.#storedBytes.get(queue) ?? 0
    if (!this.#queues.has(queue.id)) this.#storedBytes.delete(queue)
    else {
      const bytes = storedBytesOf(queue)
      this.#storedBytes.set(queue, bytes)
      this.stored.bytes += bytes
    }
  }

  #act(body: MsgBody, asking: Asking): MsgOutcome | MsgAnswer {
    const { owner } = asking
    switch (body.kind) {
      case 'open':
        return this.#open(body, asking)
      case 'setRetention':
      case 'setThresholds':
      case 'get':
      case 'cancel': {
        const queue = this.#queues.get(body.queue)
        const opener = queue?.opener
        const isOwn =
          opener?.open === body.open && opener.owner.nodeId === owner.nodeId && opener.owner.pid === owner.pid
        return queue !== undefined && isOwn ? this.#actOn(queue, body, asking) : 'lost'
      }
      case 'unlink':
        return this.#unlink(this.#names.get(body.name))
      case 'createGroup': {
        if (this.#groups.get(body.name) !== undefined || this.#names.has(body.name)) return 'exists'
        if (this.#groups.size >= MSG_LIMITS.groups) return 'no resources'
        this.#groups.create(++this.#last, body.name, body.policy)
        return 'done'
      }
      case 'deleteGroup':
        return this.#groups.delete(body.name) ? 'done' : 'absent'
      case 'insert':
      case 'remove':
        return this.#changeMembers(body.kind, this.#groups.get(body.group), this.#names.get(body.queue))
      case 'send':
        return this.#send(body, asking)
      case 'reply':
        return this.#reply(body, asking)
      case 'expire': {
        const request = this.request(owner, body.request)
        if (request !== undefined && request.answer === undefined) this.#flow.answer(request, msgAnswer('expired'))
        return 'done'
      }
      case 'abandon': {
        const client = this.#requests.client(owner)!
        const [numbers, connections] = [new Set(body.requests), new Set(body.connections)]
        this.#release([client], true, (number, connection) => numbers.has(number) || connections.has(connection))
        return 'done'
      }
      case 'expireQueues':
        for (const { id, renewals } of body.queues) {
          const queue = this.#queues.get(id)
          if (queue !== undefined && queue.ttlMs > 0 && queue.renewals === renewals) this.#free(queue)
        }
        return 'done'
    }
  }

  #open({ name, attributes, isEmptied }: BodyOf<'open'>, { header, owner }: Asking): MsgOutcome | MsgAnswer {
    const known = this.#names.get(name)
    if (known === undefined && attributes === undefined) return 'absent'
    if (attributes !== undefined) {
      const { sizes } = attributes
      const sum = sizes.reduce((total, size) => total + size, 0)
      if (sum > MSG_LIMITS.queue || sizes.some(size => size > MSG_LIMITS.area)) return 'too big'
    }
    if (known === undefined) {
      // Queues and groups share one namespace.
      if (this.#groups.get(name) !== undefined) return 'exists'
      if (this.#queues.size >= MSG_LIMITS.queues) return 'no resources'
    } else if (known.opener !== undefined) return 'busy'
    else if (attributes !== undefined) {
      const isSame = known.areas.every(({ size }, priority) => size === attributes.sizes[priority])
      if (!isSame || known.isPersistent !== attributes.isPersistent) return 'exists'
    }
    const queue = known ?? createMsgQueue(++this.#last, name, attributes!)
    this.#queues.set(queue.id, queue)
    this.#names.set(name, queue)
    this.starts.end(queue.id)
    if (isEmptied) emptyQueueAreas(queue)
    openMsgQueue(queue, { owner, connection: header.connection, open: header.number })
    this.#changed(queue)
    return msgAnswer('done', { queue: queue.id })
  }

  #actOn(
    queue: MsgQueue,
    body: BodyOf<'setRetention' | 'setThresholds' | 'get' | 'cancel'>,
    asking: Asking,
  ): MsgOutcome | MsgAnswer {
    switch (body.kind) {
      case 'setRetention':
        if (queue.isPersistent || queue.isUnlinked) return 'not possible'
        queue.retention = body.retention
        return 'done'
      case 'setThresholds': {
        const { reached, available } = body
        const isWrong = ({ size }: { size: number }, n: number) => reached[n]! > size || available[n]! > reached[n]!
        if (queue.areas.some(isWrong)) return 'invalid'
        for (const [priority, area] of queue.areas.entries()) {
          area.reached = reached[priority]!
          area.available = available[priority]!
        }
        this.#reviewCapacity(queue)
        return 'done'
      }
      case 'get': {
        if (firstMessage(queue) !== undefined) return this.#flow.take(queue, body.room)
        if (!body.mayWait) return 'expired'
        const request = { ...this.#newRequest(asking), queue: queue.id, room: body.room }
        this.#flow.add(request)
        return 'waiting'
      }
      case 'cancel':
        return this.#flow.interrupt(queue) ? 'done' : 'absent'
    }
  }

  #send({ destination, content, replyRoom }: BodyOf<'send'>, asking: Asking): MsgOutcome {
    const queue = this.#names.get(destination)
    const group = this.#groups.get(destination)
    if (queue === undefined && group === undefined) return 'absent'
    if (group?.policy === 'broadcast' && replyRoom !== undefined) return 'not supported'
    if (group?.members.length === 0) return 'unavailable'
    if (content.data.length > MSG_LIMITS.message) return 'too big'
    const message = this.#newMessage(content, asking, replyRoom === undefined ? 0 : this.#requests.newSlot())
    const accept = (target: MsgQueue) => this.#flow.deliver(target, message)
    const isAccepted =
      queue === undefined ? routeToGroup(group!, message.senderNode, message.priority, accept) : accept(queue)
    if (!isAccepted) return 'full'
    if (replyRoom === undefined) return 'done'
    this.#requests.add({ ...this.#newRequest(asking), slot: message.slot, room: replyRoom })
    return 'waiting'
  }

  #reply({ senderNode, slot, content }: BodyOf<'reply'>, asking: Asking): MsgOutcome {
    const request = this.#requests.atSlot(slot)
    if (request?.owner.nodeId !== senderNode) return 'absent'
    const size = content.data.length
    if (size > MSG_LIMITS.reply) return 'too big'
    // If the reply does not fit, report that to both sides, or the waiting client would never find out.
    const isFitting = size <= request.room
    const answer = isFitting ? { message: this.#newMessage(content, asking, 0) } : { size }
    this.#flow.answer(request, msgAnswer(isFitting ? 'done' : 'no space', answer))
    return isFitting ? 'done' : 'no space'
  }

  /**
   * Cancels the selected requests and closes their queues. Messages are requeued before any is redelivered, so a
   * departing client receives none.
   */
  #release(
    clients: readonly MsgClient[],
    isByCommand: boolean,
    isMeant: (number: number, connection: number) => boolean,
  ): void {
    const answers: MsgAnswer[] = []
    for (const request of clients.flatMap(({ requests }) => [...requests.values()])) {
      if (!isMeant(request.number, request.connection)) continue
      this.#flow.end(request)
      if (request.answer?.message !== undefined) answers.push(request.answer)
    }
    const returned = new Map<MsgQueue, number>()
    // Requeue the newest first, because each goes to the front of its queue.
    for (const { queue: id, message } of answers.sort((a, b) => b.message!.id - a.message!.id)) {
      const queue = this.#queues.get(id)
      if (queue === undefined) continue
      returnMessage(queue, message!)
      returned.set(queue, (returned.get(queue) ?? 0) + 1)
    }
    const owners = clients.map(({ owner }) => ownerKey(owner))
    for (const queue of [...this.#queues.values()]) {
      if (queue.opener === undefined) continue
      const { owner, connection, open } = queue.opener
      if (owners.includes(ownerKey(owner)) && isMeant(open, connection)) this.#close(queue, isByCommand)
    }
    for (const [queue, count] of returned) if (this.#queues.has(queue.id)) this.#flow.returned(queue, count)
  }

  #close(queue: MsgQueue, isByCommand: boolean): void {
    this.#flow.interrupt(queue)
    closeMsgQueue(queue, this.#clock)
    if (isByCommand || queue.ttlMs > 0) this.starts.beginStored(queue.id, isByCommand ? this.#clock : 0)
    if (queue.isUnlinked || (!queue.isPersistent && queue.ttlMs === 0)) this.#free(queue)
    else this.#changed(queue)
  }

  #unlink(queue: MsgQueue | undefined): MsgOutcome {
    if (queue === undefined) return 'absent'
    queue.isUnlinked = true
    this.#forgetName(queue)
    if (queue.opener === undefined) this.#free(queue)
    return 'done'
  }

  #free(queue: MsgQueue): void {
    this.#queues.delete(queue.id)
    this.starts.end(queue.id)
    this.#countStored(queue)
    this.#flow.forget(queue)
    this.#forgetName(queue)
    this.#output.queueChanged(queue)
  }

  /** Frees the queue's name. Group membership is by name, so this also removes the queue from its groups. */
  #forgetName(queue: MsgQueue): void {
    if (this.#names.get(queue.name) !== queue) return
    this.#names.delete(queue.name)
    this.#groups.queueGone(queue)
  }

  #changeMembers(kind: 'insert' | 'remove', group: MsgGroup | undefined, queue: MsgQueue | undefined): MsgOutcome {
    if (group === undefined || queue === undefined) return 'absent'
    if (kind === 'remove') return this.#groups.remove(group, queue) ? 'done' : 'absent'
    if (group.members.includes(queue)) return 'exists'
    if (group.members.length >= MSG_LIMITS.members) return 'no resources'
    this.#groups.insert(group, queue)
    return 'done'
  }

  /** Reports that the queue was opened or closed. */
  #changed(queue: MsgQueue): void {
    this.#output.queueChanged(queue)
    this.#groups.queueChanged(queue)
    this.#reviewCapacity(queue)
  }

  #reviewCapacity(queue: MsgQueue): void {
    this.#countStored(queue)
    const changed = queue.isUnlinked ? [] : reviewCapacity(queue)
    for (const priority of changed) this.#output.capacityChanged(queue, priority)
    if (changed.length > 0) this.#groups.usageChanged(queue)
  }

  #newMessage(content: MsgContent, { header, owner }: Asking, slot: number): MsgMessage {
    // Copy field by field, because an object spread takes several times as long.
    const { type, version, priority, senderName, data } = content
    const id = ++this.#last
    return { type, version, priority, senderName, data, id, sendTime: header.clock, senderNode: owner.nodeId, slot }
  }

  #newRequest({ header: { number, connection }, owner }: Asking): MsgRequest {
    return { owner, number, connection, queue: 0, slot: 0, room: 0, answer: undefined }
  }

  snapshot(): Uint8Array {
    return bytesOf(this.openSnapshot())
  }

  restore(snapshot: Uint8Array): void {
    restoreAtOnce(snapshot, input => this.restoreInSteps(input))
  }

  openSnapshot(): SnapshotView {
    const head = { last: this.#last, lastSlot: this.#requests.lastSlot, clock: this.#clock, queues: this.#queues.size }
    return openMsgSnapshot(head, this.#queues.values(), this.#groups, this.#requests.written())
  }

  /** Replaces the whole state without notifications. Callers must look up their own requests afterwards. */
  *restoreInSteps(input: SnapshotInput, starts = new RetentionStarts()): RestoreSteps {
    const head = yield* input.one(MSG_HEAD.read)
    const queues = new Map<number, MsgQueue>()
    for (let i = 0; i < head.queues; i++) {
      const queue = yield* decodeMsgQueue(input)
      queues.set(queue.id, queue)
      if (queue.ttlMs > 0) starts.begin(queue.id, 0)
    }
    const groups = new MsgGroups(this.#output)
    const requests = new MsgRequests()
    const flow = new MsgFlow(requests, this.#output, queue => this.#reviewCapacity(queue))
    requests.lastSlot = head.lastSlot
    yield* input.list(MSG_GROUP.read, group => groups.restore(group, queues))
    yield* input.list(MSG_CLIENT.read, ({ owner, epoch }) => requests.addClient(owner, epoch))
    yield* input.list(MSG_REQUEST.read, request => {
      if (requests.client(request.owner) === undefined) throw new RangeError('a request has no client')
      flow.add(request)
    })
    return () => {
      this.#queues = queues
      this.#groups = groups
      this.#requests = requests
      this.#flow = flow
      this.#last = head.last
      this.#clock = head.clock
      this.starts.reset(starts)
      this.#names.clear()
      this.#storedBytes.clear()
      this.stored.bytes = 0
      for (const queue of queues.values()) {
        this.#countStored(queue)
        if (!queue.isUnlinked) this.#names.set(queue.name, queue)
      }
    }
  }
}
