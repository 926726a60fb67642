// Log messages about events that an algorithm reports. timeouts.ts logs why replicas wait.

import type { ClusterHandle } from '../connection/core/handle.js'
import { keyOf } from '../connection/core/members.js'
import type { WriteLoss } from './consensus/context.js'
import type { ReplicaOutput } from './machine/types.js'
import { hasStrictInvariants } from './strict-invariants.js'

type ReplicaLogMessages = Required<
  Pick<
    ReplicaOutput,
    | 'ignored'
    | 'optimistic'
    | 'tooLarge'
    | 'diskTroubled'
    | 'droppedBatch'
    | 'differed'
    | 'assertionFailed'
    | 'conflicted'
    | 'refusedOlder'
    | 'leaderTimedOut'
  >
>

/** A lasting disk error is logged at this interval, not at each retry. */
const DISK_WARNING_MS = 60_000
const CONFLICT_WARNING_MS = 60_000

export function lossMessage(name: string, loss: WriteLoss): string {
  switch (loss.kind) {
    case 'discarded':
      return `The replica '${name}' has discarded acknowledged writes that the state of the other nodes lacks, in up to ${loss.entries} log entries. cause='${loss.cause}'`
    case 'recovered':
      return `The replicas '${name}' continue from the best remaining copy. The last acknowledged writes may be lost.`
    case 'emptied':
      return `The state of the replicas '${name}' is lost, because all replicas that had it have stopped. It is now empty.`
  }
}

export function replicaLogMessages(
  cluster: ClusterHandle,
  name: string,
  directory: string | undefined,
): ReplicaLogMessages {
  const warn = (words: string): void => cluster.context.log('warning', words)
  const note = (words: string): void => cluster.context.log('notice', words)
  /** The last refused process, remembered to avoid repeated warnings: it may rejoin every second. */
  let lastRefused = ''
  /** When the next conflict with each node may be logged. Elections repeat it. */
  const nextConflicts = new Map<number, number>()
  const violations = new Set<string>()
  let nextDiskWarning = Number.NEGATIVE_INFINITY
  return {
    ignored: ({ nodeId, pid }) =>
      warn(`Process ${pid} on node ${nodeId} is in the group '${name}', but is not a replica. The replicas ignore it.`),
    optimistic: ({ nodeId, pid }) =>
      warn(
        `Process ${pid} on node ${nodeId} runs a replica '${name}' whose quorum is no majority, and cannot share a state with this one. Give all replicas the same quorum: either the default, or quorum: 0.`,
      ),
    tooLarge: bytes =>
      warn(
        `The state of the replicas '${name}' has ${bytes} bytes. A state above 1 GiB cannot be transferred to other replicas.`,
      ),
    droppedBatch: () =>
      warn(`The last batch in ${directory} is unreadable, and is dropped because no other replica '${name}' has it.`),
    assertionFailed: violation => {
      const message = `An invariant of the replica '${name}' is violated: ${violation}. This is a bug: please report it.`
      if (!violations.has(violation)) cluster.context.log('error', message)
      violations.add(violation)
      return hasStrictInvariants() ? 'stop' : 'continue'
    },
    differed: ({ nodeId }) =>
      cluster.context.log(
        'error',
        `The log of the replica '${name}' differs from that on node ${nodeId}. The replicas now compare their committed entries. This is a bug: please report it.`,
      ),
    conflicted: ({ nodeId }) => {
      const now = cluster.context.timers.now()
      if (now < (nextConflicts.get(nodeId) ?? now)) return
      nextConflicts.set(nodeId, now + CONFLICT_WARNING_MS)
      warn(
        `The replicas '${name}' on node ${nodeId} and on this node have diverged: one has committed entries that the other lacks. Only a side with a majority continues.`,
      )
    },
    refusedOlder: (member, why) => {
      if (keyOf(member) === lastRefused) return
      lastRefused = keyOf(member)
      warn(`Process ${member.pid} on node ${member.nodeId} is refused by the replicas '${name}', ${why}.`)
    },
    leaderTimedOut: ({ nodeId, pid }) =>
      warn(
        `Process ${pid} on node ${nodeId} does not respond, and holds up the replicas '${name}'. They start a new election.`,
      ),
    diskTroubled: error => {
      const now = cluster.context.timers.now()
      if (error !== undefined && now < nextDiskWarning) return
      nextDiskWarning = error === undefined ? now : now + DISK_WARNING_MS
      if (error === undefined) note(`The replica '${name}' writes to ${directory} again.`)
      else warn(`The replica '${name}' cannot write to ${directory}, and will try again: ${error.message}`)
    },
  }
}
