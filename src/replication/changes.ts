// Notifies the owner of a replica or witness once of each change of its state or members. In: an algorithm, which is
// checked after each event. Out: callbacks, and the promises of `active`.

import type { Member } from '../connection/core/events.js'
import { sameMemberList } from '../connection/core/members.js'
import type { ReplicaState, ReplicationAlgorithm } from './machine/types.js'

export class ReplicaChanges {
  readonly #core: Pick<ReplicationAlgorithm<unknown>, 'state' | 'members'>
  readonly #notify: (state: ReplicaState, members: readonly Member[]) => void
  #waiting: (() => void)[] = []
  #notifiedState: ReplicaState = 'joining'
  #notifiedMembers: readonly Member[] = []

  constructor(
    core: Pick<ReplicationAlgorithm<unknown>, 'state' | 'members'>,
    notify: (state: ReplicaState, members: readonly Member[]) => void,
  ) {
    this.#core = core
    this.#notify = notify
  }

  /** To be called when the algorithm has changed. */
  review(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
    const { state, members } = this.#core
    if (state === this.#notifiedState && sameMemberList(members, this.#notifiedMembers)) return
    this.#notifiedState = state
    this.#notifiedMembers = members
    this.#notify(state, members)
  }

  /** Resolves when the state is `active`; rejects with `endError` if it closes first. */
  async active(endError: () => Error): Promise<void> {
    while (this.#core.state !== 'active') {
      if (this.#core.state === 'closed') throw endError()
      await new Promise<void>(resolve => this.#waiting.push(resolve))
    }
  }
}
