// What a program is told of its replica or witness: each change of its state or members once, and when it is active.
// In: a core, to be looked at after each event. Out: calls, and promises that are kept.

import type { Member } from '../core/events.js'
import { sameMemberList } from '../core/members.js'
import type { ReplicaState, ReplicationAlgorithm } from './machine/types.js'

export class ReplicaChanges {
  readonly #core: Pick<ReplicationAlgorithm<unknown>, 'state' | 'members'>
  readonly #tell: (state: ReplicaState, members: readonly Member[]) => void
  #waiting: (() => void)[] = []
  #toldState: ReplicaState = 'joining'
  #toldMembers: readonly Member[] = []

  constructor(
    core: Pick<ReplicationAlgorithm<unknown>, 'state' | 'members'>,
    tell: (state: ReplicaState, members: readonly Member[]) => void,
  ) {
    this.#core = core
    this.#tell = tell
  }

  /** To be called when the core has changed. */
  review(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
    const { state, members } = this.#core
    if (state === this.#toldState && sameMemberList(members, this.#toldMembers)) return
    this.#toldState = state
    this.#toldMembers = members
    this.#tell(state, members)
  }

  /** Resolves when the state is `active`; rejects with `endError` if it ends before that. */
  async active(endError: () => Error): Promise<void> {
    while (this.#core.state !== 'active') {
      if (this.#core.state === 'closed') throw endError()
      await new Promise<void>(resolve => this.#waiting.push(resolve))
    }
  }
}
