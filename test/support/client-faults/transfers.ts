// The clients of transfer-process.ts, while they and the servers are paused, partitioned and killed.

import assert from 'node:assert/strict'
import { until, WAIT_MS } from '../processes/eventually.js'
import type { HostProcess } from '../testbed/testbed.js'
import { CLIENT_HOST, ClientSite, HOLDER_HOST, SERVERS } from './site.js'

const LEASE_MS = 3000

function amountsOf({ stdout }: HostProcess): readonly number[] {
  return Array.from(stdout.matchAll(/^transferred (\d+)\n/gm), match => Number(match[1]))
}

async function transfersBy(client: HostProcess): Promise<void> {
  const goal = amountsOf(client).length + 3
  await until('three transfers', 2 * WAIT_MS, () => amountsOf(client).length >= goal || undefined)
}

/** Resolves with the numbers of acknowledged transfers, and of those among them that are lost. */
export async function playTransfers(kind: 'marked' | 'plain', rounds: number): Promise<{ all: number; lost: number }> {
  const counts = { all: 0, lost: 0 }
  await ClientSite.run(async site => {
    await site.start(SERVERS, LEASE_MS)
    const other = site.client(CLIENT_HOST, 'transfer', { label: 'other' }, kind)
    const clients = [other]
    for (let round = 0; round < rounds; round++) {
      const holder = site.client(HOLDER_HOST, 'transfer', { label: 'holder' }, kind)
      const id = SERVERS[round % SERVERS.length]!
      const pauseHolder = async (): Promise<void> => {
        holder.child.stdin!.write('\n')
        await until('the pause', WAIT_MS, () => holder.stdout.includes('paused') || undefined)
      }
      const faults: readonly (readonly [inject: () => unknown, repair: () => unknown])[] = [
        [pauseHolder, () => holder.signal('SIGCONT')],
        [() => site.cut(HOLDER_HOST, 'tcp'), () => site.heal()],
        [() => site.server(id).signal('SIGSTOP'), () => site.server(id).signal('SIGCONT')],
        [() => site.cut(id, 'udp'), () => site.heal()],
        [() => site.server(id).stop('SIGKILL'), () => site.start([id], LEASE_MS)],
        [() => holder.stop('SIGKILL'), () => {}],
      ]
      clients.push(holder)
      for (const [inject, repair] of faults) {
        await transfersBy(holder)
        await inject()
        await transfersBy(other)
        await repair()
      }
    }
    await other.stop()
    const { entries } = await site.call<{ entries: { value: Uint8Array }[] }>(1, 'map.entries', { map: 'accounts' })
    const [from, to] = entries.map(({ value }): number[] => JSON.parse(Buffer.from(value).toString()))
    assert.deepEqual(from, to, 'the balances do not add up')
    const amounts = clients.flatMap(amountsOf)
    Object.assign(counts, { all: amounts.length, lost: amounts.filter(amount => !from!.includes(amount)).length })
  })
  return counts
}
