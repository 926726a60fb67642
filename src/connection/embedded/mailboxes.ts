// The client side of all mailboxes of one embedded node. In: members that open and close, wake-ups by the executive.
// Out: callbacks for the members whose mailbox has changed. An idle member costs no time.

import type { SharedMemory } from '../../runtime/executive/mailbox.js'
import type { MailboxBells } from '../../runtime/executive/mailbox-bell.js'
import type { MemberConnection } from '../core/member-connection.js'
import { MailboxClient, type MailboxExecutive } from './mailbox-client.js'
import { MemoryMemberConnection } from './memory-member.js'

export interface MailboxHost extends MailboxExecutive {
  /** Releases the memories of a closed mailbox. The first one holds its control words. */
  release(memories: readonly SharedMemory[]): void
  /** Hands over the mailbox of a new member. */
  addMember(memory: SharedMemory): void
}

interface OpenMailbox {
  readonly client: MailboxClient
  readonly rung: () => void
}

export class Mailboxes {
  readonly #host: MailboxHost
  readonly #bells: MailboxBells
  readonly #open = new Map<number, OpenMailbox>()
  #lastId = 0

  constructor(host: MailboxHost, bells: MailboxBells) {
    this.#host = host
    this.#bells = bells
  }

  /** See `open` of EngineConnection. */
  open(rung: () => void): MemberConnection {
    const host = this.#host
    const id = this.#nextId()
    const client = new MailboxClient(id, host, this.#bells.toExecutive)
    this.#open.set(id, { client, rung })
    host.addMember(client.memory)
    return new MemoryMemberConnection(client, () => {
      if (this.#open.delete(id)) host.release(client.memories)
    })
  }

  /** To be called when the executive has woken this thread. */
  rung(): void {
    this.#bells.toUser.take(this.#open, notifyIfChanged)
  }

  #nextId(): number {
    do this.#lastId = (this.#lastId + 1) | 0
    while (this.#open.has(this.#lastId))
    return this.#lastId
  }
}

function notifyIfChanged({ client, rung }: OpenMailbox): void {
  if (client.takeChanged()) rung()
}
