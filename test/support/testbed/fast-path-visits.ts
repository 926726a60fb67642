// A node without the fast path joins and leaves a ring that uses it, under a light and a heavy load. In: the peers.
// Out: failed assertions if the order differs, the fast path does not follow the membership, or the node complains.

import assert from 'node:assert/strict'
import { checkTraces } from './faults.js'
import { converged, OurPeer, type Peer } from './peers.js'
import { type Host, until } from './testbed.js'

export interface Visit {
  readonly load: 'light' | 'heavy'
  readonly end: 'stop' | 'kill'
}

const LIGHT_LOAD = { group: 'visits', maxBytes: 1000, perSecond: 10 }
const FLOOD = { group: 'flood', bytes: 1000, count: 2000 }
const SETTLE_MS = 60_000
const POLL_MS = 100
/** What the C daemon logs about packets or tokens that it does not expect. */
const COMPLAINT = /\[TOTEM ?\].*(invalid|wrong|too short|ignoring|discarding|unsupported|FAILED TO RECEIVE)/i

/** Asks the daemon of a host. */
export async function isFastPathOn(host: Host): Promise<boolean> {
  const { stdout, stderr } = await host.run('corosync-cmapctl', ['-m', 'stats', '-g', 'stats.srp.fast_path_on'])
  const value = /\(u8\) = ([01])/.exec(stdout)?.[1]
  assert.ok(value !== undefined, stdout + stderr)
  return value === '1'
}

async function fastPathTurns(state: 'on' | 'off', peers: readonly Peer[]): Promise<void> {
  for (const peer of peers) {
    const isOn = async () =>
      peer instanceof OurPeer ? (await peer.metric('corosync_fast_path_on')) === 1 : isFastPathOn(peer.host as Host)
    const hasTurned = async () => (await isOn()) === (state === 'on') || undefined
    await until(`the fast path to be ${state} on node ${peer.node}`, SETTLE_MS, hasTurned, () => peer.log(), POLL_MS)
  }
}

/** Floods until the returned function is called. */
function startFlood(sender: Peer): () => Promise<void> {
  let isWanted = true
  const flooding = (async () => {
    while (isWanted) {
      const { delivered, errors } = await sender.flood(FLOOD)
      assert.deepEqual({ delivered, errors }, { delivered: FLOOD.count, errors: 0 })
    }
  })()
  flooding.catch(() => {})
  return () => {
    isWanted = false
    return flooding
  }
}

/** Starts the peers. At least one of `members` is an embedded node, and all allow the fast path. */
export async function receiveVisits(
  members: readonly Peer[],
  visitor: Peer,
  visits: readonly Visit[],
  say: (line: string) => void,
): Promise<void> {
  const all = [...members, visitor].sort((a, b) => a.node - b.node)
  const embedded = members.filter(peer => peer instanceof OurPeer)
  const form = (peers: readonly Peer[]) =>
    converged(
      peers,
      peers.map(({ node }) => node),
      SETTLE_MS,
    )
  const acknowledged = () => embedded[0]!.metric('corosync_fast_path_acknowledged_sends_total')
  const usesFastPath = async () => {
    await fastPathTurns('on', members)
    const before = await acknowledged()
    await until('a directly acknowledged send', SETTLE_MS, async () => (await acknowledged()) > before || undefined)
  }

  for (const peer of members) peer.start()
  await form(members)
  for (const peer of members) await peer.startTrace(LIGHT_LOAD)
  await usesFastPath()
  for (const { load, end } of visits) {
    const stopFlood = load === 'heavy' ? startFlood(embedded.at(-1)!) : undefined
    visitor.start()
    await form(all)
    await visitor.startTrace(LIGHT_LOAD)
    assert.equal((await visitor.ping('ping', 100, 20)).errors, 0)
    await fastPathTurns('off', members)
    if (end === 'kill') await visitor.kill()
    else assert.equal(await visitor.stop(), 0)
    await form(members)
    await stopFlood?.()
    await usesFastPath()
  }
  say(`${await acknowledged()} sends of node ${embedded[0]!.node} were acknowledged directly`)
  await checkTraces([...members, visitor], visits.length * LIGHT_LOAD.perSecond, say)
  assert.doesNotMatch(visitor.log(), COMPLAINT)
}
