// Finds out whether one service would survive the stop of a node. In: its replica. Out: a reason, unless the voters
// confirm a new log entry. A frozen process stays in its group, and an idle log does not show that it is frozen.

import { nodesInWords } from '../../connection/core/members.js'
import type { NodeLists } from '../../connection/core/nodelist/configured-nodes.js'
import { syncReplica } from '../../replication/commands.js'
import { countVoters, majorityOf } from '../../replication/consensus/voters.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import type { MajorityControl } from '../../replication/machine/types.js'
import type { StopVerdict } from './check/service-findings.js'

/** How long the voters may take. A replica without a disk reports only once a second. */
export const VOTER_PROBE_MS = 3000
const POLL_MS = 20

/** The voters that the node list asks for, and those whose removal from that list is incomplete. */
export interface ListedVoters {
  readonly lists: NodeLists | undefined
  readonly leaving: readonly number[]
  /** A file may list a lost node until it is replaced, so a missing voter does not show a change. */
  readonly isFromFile?: boolean
}

/** The replica in this process through which a probe runs. */
export interface ProbedReplica {
  readonly driver: ReplicaDriver<unknown>
  /** Called again after the wait. */
  readonly listed: () => ListedVoters
  /** True if its state machine hangs. */
  readonly isHung?: boolean
  /** The nodes whose state machines hang. They still confirm writes, but serve nothing. Never rejects. */
  readonly hungNodes?: () => Promise<readonly number[]>
}

/** Never rejects. */
export async function probeVoters(replica: ProbedReplica, mayWrite: boolean): Promise<string | undefined> {
  const { driver, listed } = replica
  const { algorithm } = driver
  const { control } = algorithm
  // The optimistic algorithm has no voters.
  if (control === undefined) return undefined
  const change = pendingChange(control, listed())
  if (change !== undefined || !mayWrite) return change
  // A restart is the cure. If every replica hangs, each must be allowed to be the first.
  const hung = (!replica.isHung && (await replica.hungNodes?.())) || []
  return probe(replica, control, confirmed => {
    const serving = confirmed.filter(node => /* rule: restart-discounts-hung-replica */ !hung.includes(node))
    const silent = neededVoters(algorithm.voters ?? [], serving)
    if (silent.length === 0) return pendingChange(control, listed())
    if (silent.every(node => hung.includes(node))) return hangsOn(silent)
    const cause = 'a process may be frozen, a disk may hang, or a host may be off'
    return `${nodesInWords(silent)} did not confirm a write within ${VOTER_PROBE_MS} ms: ${cause}`
  })
}

/** Whether the voters that confirm a new entry could go on without this node. Never rejects. */
export async function probeStop(replica: ProbedReplica, nodeId: number): Promise<Omit<StopVerdict, 'service'>> {
  const { driver, listed } = replica
  const { algorithm } = driver
  const { control } = algorithm
  if (control === undefined) return { majority: 'unknown', reason: 'the replica has no voters' }
  const allHung = (await replica.hungNodes?.()) ?? []
  const hung = allHung.includes(nodeId) ? [] : allHung
  let lack: string | undefined
  const reason = await probe(replica, control, confirmed => {
    const voters = algorithm.voters ?? []
    const others = new Set(confirmed.filter(other => /* rule: stop-discounts-node */ other !== nodeId))
    // rule: stop-discounts-hung-replica
    for (const node of hung) others.delete(node)
    const [count, needed] = [countVoters(voters, others), majorityOf(voters)]
    // Under the cluster's quorum, the voters that remain in the ring take over, however few they are.
    const remaining = control.quorateRing?.nodes.filter(other => other !== nodeId && voters.includes(other)) ?? []
    const canTakeOver = remaining.length > 0 && remaining.every(other => others.has(other))
    const unconfirmed = [...new Set(voters)].filter(voter => voter !== nodeId && !others.has(voter))
    const why = unconfirmed.every(node => hung.includes(node))
      ? hangsOn(unconfirmed)
      : `${nodesInWords(unconfirmed)} did not confirm a write`
    const cause = unconfirmed.length === 0 ? '' : `, because ${why}`
    lack =
      count >= needed || canTakeOver ? undefined : `${count} of ${new Set(voters).size} voters would remain${cause}`
    // A node without a replica takes nothing away, whatever the voters become.
    return lack ?? (control.holderNodes.includes(nodeId) ? pendingChange(control, listed()) : undefined)
  })
  if (reason === undefined) return { majority: 'kept' }
  return { majority: lack !== undefined || control.isPartitioned ? 'lost' : 'unknown', reason }
}

function hangsOn(nodeIds: readonly number[]): string {
  return `the state machine hangs on ${nodesInWords(nodeIds)}`
}

/** Commits an entry, and waits until `whyTooFew` accepts the nodes that have confirmed it. */
async function probe(
  { driver, isHung }: ProbedReplica,
  control: MajorityControl,
  whyTooFew: (confirmed: readonly number[]) => string | undefined,
): Promise<string | undefined> {
  const { timers } = driver
  let entry: { readonly length: number } | Error | undefined
  const before = control.logProgress.length
  syncReplica(driver).then(
    () => {
      entry = { length: control.logProgress.committed }
    },
    error => {
      entry = error
    },
  )
  const whyUnconfirmed = (): string | undefined => {
    // A state machine that hangs never reaches the entry.
    if (isHung && control.logProgress.committed > before) entry ??= { length: before + 1 }
    if (entry === undefined) return `a majority has not confirmed a write within ${VOTER_PROBE_MS} ms`
    if (entry instanceof Error) return entry.message
    return whyTooFew(control.nodesReaching(/* rule: probe-needs-new-entry */ entry.length))
  }
  const until = timers.now() + VOTER_PROBE_MS
  while (whyUnconfirmed() !== undefined && !(entry instanceof Error) && timers.now() < until)
    await timers.pause(POLL_MS)
  return whyUnconfirmed()
}

/** The unconfirmed voters, unless the others are a majority without any one of them. */
function neededVoters(voters: readonly number[], confirmed: readonly number[]): readonly number[] {
  const isSpare = (nodeId: number): boolean =>
    countVoters(voters, new Set(confirmed.filter(other => other !== nodeId))) >= majorityOf(voters)
  const hasSpare = confirmed.length > 0 && /* rule: probe-needs-spare-voter */ confirmed.every(isSpare)
  return hasSpare ? [] : [...new Set(voters)].filter(voter => !confirmed.includes(voter))
}

/** A change may complete at any moment, and the majority is then not the one that was checked. */
function pendingChange({ status, primary }: MajorityControl, listed: ListedVoters): string | undefined {
  const { lists, leaving, isFromFile } = listed
  const voters = status.settledVoters
  if (voters === undefined) return 'a change of the voters is not committed yet'
  // A primary component chooses its own voters, and a partial list contains guesses.
  if (primary !== undefined || lists === undefined || lists.isPartial || lists.voters.length === 0) return undefined
  const added = lists.voters.filter(nodeId => !voters.includes(nodeId))
  // A forced recovery or a takeover leaves at most half of the listed voters, and the others may never return.
  const isAdding = isFromFile !== true && added.length > 0 && 2 * added.length < lists.voters.length
  // rule: restart-waits-for-added-voter
  if (isAdding) return `the addition of ${nodesInWords(added)} is incomplete: start or remove the new node`
  const removed = [...new Set([...voters.filter(nodeId => !lists.voters.includes(nodeId)), ...leaving])]
  // rule: restart-waits-for-removal
  if (removed.length > 0) return `the removal of ${nodesInWords(removed)} is incomplete`
  return undefined
}
