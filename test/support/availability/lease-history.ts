// A random history of a lease that is renewed only in memory, as when all disks hang. Node 1 holds it. Replicas restart
// with a new clock, links fail in one direction, and messages are late. In: a seed. Throws if an expiry is proven while
// the holder may run, if a connected holder loses its lease, or if the lease of a lost holder never expires.

import assert from 'node:assert/strict'
import { type LeaseMessage, LeaseVotes } from '../../../src/coordination/leases/lease-votes.js'
import { majorityOf } from '../../../src/replication/consensus/voters.js'
import { Prng } from '../../../src/sim/prng.js'

/** In steps of the simulation. */
const LEASE = 8
const ENDS_WITHIN = 12
const FAULTS_FROM = 2 * LEASE
const FAULTS_UNTIL = 100

export function runLeaseHistory(seed: number): void {
  const prng = new Prng(seed, 'leases')
  const nodes = prng.pick([
    [1, 2],
    [1, 2, 3],
    [1, 2, 3],
    [1, 2, 3, 4, 5],
  ])
  const replicas = new Map<number, { readonly votes: LeaseVotes; readonly offset: number }>()
  const inFlight: (() => void)[][] = []
  /** The delay of each link. A link that is down has -1. */
  let delays: number[][] = []
  let now = 0
  let renewedAt = 0
  let isProven = false
  const send = (from: number, message: LeaseMessage): void => {
    for (const to of nodes) {
      const delay = from === to ? 0 : (delays[from - 1]?.[to - 1] ?? 0)
      if (delay < 0) continue
      inFlight[now + delay] ??= []
      inFlight[now + delay]!.push(() => replicas.get(to)!.votes.receive(from, message, now + replicas.get(to)!.offset))
    }
  }
  const start = (nodeId: number): void => {
    const offset = prng.int(1000)
    const options = {
      nodeId,
      firstId: prng.int(2 ** 30),
      send: (message: LeaseMessage) => send(nodeId, message),
      confirms: ({ size }: ReadonlySet<number>) => size >= majorityOf(nodes),
      voters: () => nodes,
    }
    replicas.set(nodeId, { votes: new LeaseVotes(options, now + offset), offset })
  }
  const hasLease = (): boolean => now < renewedAt + LEASE
  const renew = (since: number): void =>
    replicas.get(1)!.votes.renew(isConfirmed => {
      if (isConfirmed && hasLease()) renewedAt = Math.max(renewedAt, since)
    })
  const answered = (wait: number): void => {
    isProven ||= wait === 0
    if (isProven && now < renewedAt + ENDS_WITHIN) assert.fail(`seed ${seed}: two actives at ${now}`)
  }
  for (const node of nodes) start(node)
  for (; !isProven && now <= FAULTS_UNTIL + 3 * ENDS_WITHIN; now++) {
    if (now === FAULTS_FROM) assert.ok(hasLease(), `seed ${seed}: a connected holder has lost its lease`)
    if (now >= FAULTS_UNTIL) delays = []
    else {
      if (prng.chance(0.08)) start(prng.pick(nodes))
      if (now >= FAULTS_FROM && prng.chance(0.08))
        delays = nodes.map(() => nodes.map(() => prng.pick([0, 0, 2, 9, -1])))
      if (hasLease() && now % 2 === 0) renew(now)
    }
    const { votes, offset } = replicas.get(prng.pick(nodes))!
    if (now >= ENDS_WITHIN) votes.poll(1, ENDS_WITHIN, now + offset, answered)
    for (const deliver of inFlight[now] ?? []) deliver()
  }
  assert.ok(isProven, `seed ${seed}: the lease never expires`)
}
