// The promises of views (docs/internals/replication/commits.md#views), checked at each message instead of after the
// further faults that would lose a write. A message that counts as safe has reached all members, and all deliver it in
// that view. No view id is used twice, and a command of a removed replica is void.

import type { Member } from '../../../../../src/connection/core/events.js'
import { includesMember } from '../../../../../src/connection/core/members.js'
import { decodeGroupMessage, GroupMessage } from '../../../../../src/replication/consensus/messages.js'
import { compareTerms, type Term } from '../../../../../src/replication/consensus/term.js'
import { Violation } from '../checker.js'
import type { Fact, Passed } from '../facts.js'
import { describeInput, type Input, type Message } from '../inputs.js'
import { isAgreed } from '../modes.js'
import { memberOf } from '../network.js'
import { SingleHistory } from './scenario.js'

/** What one member of the process group has seen since it has joined. */
class Reader {
  /** The view in which each message that it has read was passed to the core, if any. */
  readonly messages = new Map<Message, string | undefined>()
  readonly views = new Set<string>()
  isRingEnding = false
  /** After an overflow, it ignores an extension of a view that lists it. */
  hasRejoined = false
}

export class Views extends SingleHistory {
  readonly #readers: Reader[] = []
  /** Equal messages cannot be told apart, so only those that were sent once are checked. */
  readonly #sent = new Map<Message, number>()
  readonly #safe = new Map<Message, { readonly view: string; readonly members: readonly Member[] }>()
  /** The term in which each command was first sent, and those in which each replica was removed. */
  readonly #commands = new Map<string, Term>()
  readonly #removals: Extract<Fact, { kind: 'removed' }>[] = []

  protected override onInput(input: Input, slot: number): void {
    if (input.kind === 'start' || input.kind === 'overflow') this.#readers[slot] = new Reader()
    const reader = this.#readers[slot]!
    reader.hasRejoined ||= input.kind === 'overflow'
    if (input.kind === 'message' && !reader.hasRejoined) reader.messages.set(input, undefined)
    if (input.kind === 'ring' || input.kind === 'uncertain') reader.isRingEnding = input.kind === 'uncertain'
  }

  protected override onSent(message: Message): void {
    this.#sent.set(message, (this.#sent.get(message) ?? 0) + 1)
    const command = message.bytes[3] === GroupMessage.COMMAND ? decodeGroupMessage(message.bytes) : undefined
    if (command?.type !== GroupMessage.COMMAND) return
    const key = `${command.incarnation} ${command.number}`
    if (!this.#commands.has(key)) this.#commands.set(key, command.term)
  }

  protected override onFact(fact: Fact, slot: number): void {
    super.onFact(fact, slot)
    const name = this.setup.names[slot]!
    const { views } = this.#readers[slot]!
    if (fact.kind === 'passed') this.#checkPassed(fact, slot)
    else if (fact.kind === 'removed') this.#removals.push(fact)
    else if (fact.kind === 'entered') {
      if (views.has(fact.view)) throw new Violation(`views: ${name} starts view ${fact.view} twice`)
      views.add(fact.view)
    } else if (fact.kind === 'command' && this.cluster.checker.recoveries === 'none') {
      const sentIn = this.#commands.get(`${fact.incarnation} ${fact.number}`) ?? fact.term
      const isBetween = (term: Term) => compareTerms(sentIn, term) < 0 && compareTerms(term, fact.term) <= 0
      if (this.#removals.some(({ incarnation, term }) => incarnation === fact.incarnation && isBetween(term)))
        throw new Violation(`void command: ${name} applies one that was sent before its replica was removed`)
      this.#commands.delete(`${fact.incarnation} ${fact.number}`)
    }
  }

  #checkPassed({ message, round, members, isSafe }: Passed, slot: number): void {
    const { mode, names, slots } = this.setup
    const reader = this.#readers[slot]!
    const view = `${round?.seq}/${round?.nodeId}`
    const fail = (words: string) =>
      new Violation(`views: ${describeInput(message)} is safe for ${names[slot]}, ${words}`)
    if (reader.messages.has(message)) reader.messages.set(message, view)
    if (!isSafe || this.#sent.get(message) !== 1) return
    if (reader.isRingEnding && !isAgreed(mode, slot)) throw fail('whose ring has failed')
    this.#safe.set(message, { view, members })
    for (const other of isAgreed(mode, slot) ? slots : []) {
      if (includesMember(members, memberOf(mode, other)) && this.cluster.network.unreadEvents(other).includes(message))
        throw fail(`but ${names[other]} has not read it`)
    }
  }

  override finish(): void {
    const { mode, names } = this.setup
    this.recover()
    for (const [slot, { messages }] of this.#readers.entries()) {
      for (const [message, view] of messages) {
        const safe = this.#sent.get(message) === 1 ? this.#safe.get(message) : undefined
        if (safe !== undefined && view === undefined && includesMember(safe.members, memberOf(mode, slot)))
          throw new Violation(
            `views: ${names[slot]} has dropped ${describeInput(message)}, which is safe in ${safe.view}`,
          )
      }
    }
  }
}
