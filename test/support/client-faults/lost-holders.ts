// Faults that cost a client its lock. Its signal must abort, and its lease end, before the next client gets the lock.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { WAIT_MS } from '../processes/eventually.js'
import type { HostProcess } from '../testbed/testbed.js'
import { CLIENT_HOST, ClientSite, HOLDER_HOST, lineOf, SERVERS } from './site.js'

/** Longer than a restart of the servers, so that a grant without a pause would come too early. */
const LEASE_MS = 5000

function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

async function cutHolder(site: ClientSite): Promise<number> {
  site.cut(HOLDER_HOST, 'tcp')
  return now()
}

/** The holder cannot learn of the restart. */
async function killAll(site: ClientSite, lostFolders: readonly string[]): Promise<number> {
  const faultAt = await cutHolder(site)
  await Promise.all(SERVERS.map(id => site.server(id).stop('SIGKILL')))
  for (const folder of lostFolders) rmSync(folder, { recursive: true })
  await site.start(SERVERS, LEASE_MS)
  return faultAt
}

/** Each resolves with the time at which it began. */
export const HOLDER_FAULTS = {
  'partitioned holder': cutHolder,
  async 'revoked credential'(site, holder, name) {
    const faultAt = now()
    await site.call(1, 'credential.revoke', { name })
    assert.equal(await lineOf(holder, 'ended'), 'CS_ERR_ACCESS')
    return faultAt
  },
  'all servers killed': site => killAll(site, []),
  'all disks lost': site => killAll(site, site.stateDirs()),
} satisfies Record<string, (site: ClientSite, holder: HostProcess, credential: string) => Promise<number>>

export type HolderFault = keyof typeof HOLDER_FAULTS

async function numberOf(program: HostProcess, name: string): Promise<number> {
  return Number(await lineOf(program, name))
}

export function playLostHolders(faults: readonly HolderFault[], log: (line: string) => void): Promise<void> {
  return ClientSite.run(async site => {
    await site.start(SERVERS, LEASE_MS)
    for (const [index, fault] of faults.entries()) {
      const name = `round-${index}`
      const { token } = await site.call<{ token: string }>(1, 'credential.add', { name, role: 'write' })
      const holder = site.client(HOLDER_HOST, 'holder', { label: 'holder', timeoutMs: WAIT_MS, token }, name)
      const fence = await numberOf(holder, 'fence')
      const next = site.client(CLIENT_HOST, 'holder', { label: 'next', timeoutMs: WAIT_MS }, name)
      await lineOf(next, 'connected')
      holder.child.stdin!.write('\n')
      const leaseEnd = (await numberOf(holder, 'renewed')) + LEASE_MS
      const faultAt = await HOLDER_FAULTS[fault](site, holder, name)
      const [abortedAt, grantedAt] = [await numberOf(holder, 'aborted'), await numberOf(next, 'granted')]
      log(`${fault}: the next grant came ${Math.round(grantedAt - abortedAt)} ms after the abort`)
      assert.ok(abortedAt < grantedAt, `${fault}: two clients have held the lock`)
      if ((await numberOf(holder, 'noticed')) < faultAt) log(`${fault}: a stall had ended the lease before the fault`)
      else assert.ok(leaseEnd < grantedAt, `${fault}: the lock was released within its lease`)
      // A new cluster takes its tokens from the clock, which those of a restarted one are ahead of.
      if (fault !== 'all disks lost')
        assert.ok(fence < (await numberOf(next, 'fence')), `${fault}: the fencing token has not grown`)
      await Promise.all([holder.stop(), next.stop()])
      site.heal()
    }
  })
}
