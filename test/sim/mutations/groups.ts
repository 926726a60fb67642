// Mutations that break what is promised to programs: S, and B, D and L2 on their messages.

import type { Mutation } from './mutation.js'

export const GROUPS: readonly Mutation[] = [
  {
    property: 'B2',
    words: 'a reassembled message is left in the buffer, before the next one of its sender',
    on: 'groups',
    within: 10,
    file: 'engine/pg/reassembly',
    original: 'assembly.length = 0; this.#deliver',
    replacement: 'this.#deliver',
  },
  {
    property: 'D2',
    words: 'fragments of all senders are reassembled in one buffer',
    on: 'groups',
    within: 4,
    file: 'engine/pg/reassembly',
    original: 'let assembly = this.#current.get(origin);',
    replacement: 'let assembly = this.#current.get(origin) ?? this.#current.values().next().value;',
  },
  {
    property: 'L2',
    words: 'packed messages do not leave with the next token',
    on: 'groups',
    within: 2,
    file: 'engine/services/service-layer',
    original: 'this.#options.tokenReceived?.(); this.packer.flush();',
    replacement: 'this.#options.tokenReceived?.();',
  },
  {
    property: 'S1',
    words: 'programs may send while services are synchronised',
    on: 'groups',
    within: 3,
    file: 'engine/services/service-layer',
    original: 'this.#outbox.close();',
    replacement: '',
  },
  {
    property: 'S2',
    words: 'a process that leaves is still a member in the event that reports it',
    on: 'groups',
    within: 2,
    file: 'engine/services/cpg/service',
    original: 'return members.filter(({ nodeId, pid }) => nodeId !== gone.nodeId || pid !== gone.pid);',
    replacement: 'return members;',
  },
  {
    property: 'S3',
    words: 'members are listed in the order in which this node confirmed them',
    on: 'groups',
    within: 4,
    file: 'engine/services/cpg/records',
    original: 'return this.#list.filter(record => record.group === group);',
    replacement: `return this.#list
      .filter(record => record.group === group)
      .sort((a, b) => a.confirmedIn - b.confirmedIn);`,
  },
  {
    property: 'S4',
    words: 'a program gets messages of the group from its request to join, not from its join',
    on: 'groups',
    within: 2,
    file: 'engine/services/cpg/connection',
    original: `this.state = 'joinStarted';`,
    replacement: `this.joinDelivered(); this.state = 'joinStarted';`,
  },
  {
    property: 'S4',
    words: 'a message that is being packed when a ring is installed is queued after the installation',
    on: 'restless',
    within: 10,
    file: 'engine/totem/membership',
    original: 'upper.flushPacking(); outbox.isTransitional = true;',
    replacement: 'outbox.isTransitional = true;',
  },
  {
    property: 'S5',
    words: 'the death of a program is reported as a leave',
    on: 'groups',
    within: 2,
    file: 'engine/services/cpg/connection',
    original: 'this.#writeLeave(group.name, this.pid, CpgReason.PROCDOWN)',
    replacement: 'this.#writeLeave(group.name, this.pid, CpgReason.LEAVE)',
  },
]
