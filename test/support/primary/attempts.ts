// Every way in which attempts to form a primary can be interrupted, on the shipped voting. In: the numbers of nodes
// and rings. Out: the number of cases; it throws if a ring is primary without a quorum of the latest session.
//
// Each ring starts from the stored records, as after a restart. A node that has not restarted knows at most what it
// would have stored, which is one of the other cases.

import assert from 'node:assert/strict'
import { emptyRecord, type PrimaryMessage, type PrimaryRecord } from '../../../src/replication/primary/records.js'
import { PrimaryVoting } from '../../../src/replication/primary/voting.js'

interface State {
  readonly records: readonly PrimaryRecord[]
  /** The session that has last formed on any node, even if none has stored that. */
  readonly latest: readonly number[]
  readonly story: string
}

/** In a ring of `nodes`, each completes that many writes: its attempt, and then the session that has formed. */
function runRing({ records, latest, story }: State, nodes: readonly number[], writes: (id: number) => number): State {
  const next = { records: [...records], latest, story: `${story} ${nodes.map(id => `${id}:${writes(id)}`)}` }
  const steps: (() => void)[] = []
  const members = nodes.map(nodeId => ({ nodeId, pid: 1 }))
  const votings = members.map(self => {
    let left = writes(self.nodeId)
    const source = {
      record: records[self.nodeId - 1]!,
      isDurable: true,
      hasDirectory: true,
      mayHaveRecord: false,
      hasOtherFolder: false,
    }
    const voting: PrimaryVoting = new PrimaryVoting(self, source, {
      send: (message: PrimaryMessage) => steps.push(() => votings.map(each => each.receive(self, message))),
      store(record) {
        if (left-- <= 0) return
        next.records[self.nodeId - 1] = record
        steps.push(() => voting.stored(true))
      },
      changed() {},
      newRound: () => story.length,
    })
    return voting
  })
  for (const voting of votings) {
    voting.membersChanged(members)
    voting.ringChanged(1)
  }
  for (const step of steps) step()
  if (!votings.some(voting => voting.isPrimary())) return next
  const votes = 2 * latest.filter(id => nodes.includes(id)).length + Number(nodes.includes(latest[0]!))
  assert(votes > latest.length, `two primaries: ${latest} beside the last ring of${next.story}`)
  const known = Math.max(...records.map(({ history }) => history?.last?.number ?? 0))
  const hasFormed = votings.some(({ record }) => (record.history!.last?.number ?? 0) > known)
  return hasFormed ? { ...next, latest: nodes } : next
}

function subsetsOf(nodes: readonly number[]): readonly (readonly number[])[] {
  return Array.from({ length: 2 ** nodes.length }, (_, bits) => nodes.filter((_, i) => (bits >> i) & 1))
}

/** Histories that end in the same records are continued once. The last ring only has to decide. */
export function searchAttempts(nodeCount: number, rings: number): { readonly cases: number; readonly states: number } {
  const all = Array.from({ length: nodeCount }, (_, i) => i + 1)
  const seen = new Set<string>()
  let states = [runRing({ records: all.map(emptyRecord), latest: all, story: '' }, all, () => 2)]
  let cases = 0
  for (let ring = 1; ring <= rings; ring++) {
    const found: State[] = []
    const add = (state: State): void => {
      cases++
      const key = ring < rings ? JSON.stringify([state.records, state.latest]).replace(/"\w+":/g, '') : ''
      if (ring < rings && !seen.has(key)) found.push(state)
      seen.add(key)
    }
    for (const state of states) {
      for (const nodes of subsetsOf(all).slice(1)) {
        if (ring === rings) add(runRing(state, nodes, () => 2))
        else
          for (const ahead of subsetsOf(nodes))
            for (const base of [0, 1]) add(runRing(state, nodes, id => base + Number(ahead.includes(id))))
      }
    }
    states = found
  }
  return { cases, states: seen.size }
}
