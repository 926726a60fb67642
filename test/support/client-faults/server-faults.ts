// One server at a time fails or restarts under the clients of load-process.ts, which must lose nothing.

import assert from 'node:assert/strict'
import { until, WAIT_MS } from '../processes/eventually.js'
import type { LoadReport } from './load-process.js'
import { CLIENT_HOST, ClientSite, lineOf, SERVERS } from './site.js'

const MAX_LEASE_MS = 120_000

type Figure = Exclude<keyof LoadReport, 'servers'>

/** `outlast` resolves when all clients have made progress. */
type Fault = (site: ClientSite, id: number, outlast: () => Promise<void>) => Promise<void>

async function rollingRestart(site: ClientSite): Promise<void> {
  for (const id of SERVERS) {
    assert.equal(await site.server(id).stop('SIGTERM', WAIT_MS), 0)
    await site.start([id], MAX_LEASE_MS)
  }
}

function partition(...packets: [Parameters<ClientSite['cut']>[1], 'outgoing'?]): Fault {
  return async (site, id, outlast) => {
    site.cut(id, ...packets)
    await outlast()
    site.heal()
  }
}

export const SERVER_FAULTS = {
  'rolling restart': rollingRestart,
  async kill(site, id, outlast) {
    await site.server(id).stop('SIGKILL')
    await outlast()
    await site.start([id], MAX_LEASE_MS)
  },
  async freeze(site, id, outlast) {
    site.server(id).signal('SIGSTOP')
    await outlast()
    site.server(id).signal('SIGCONT')
  },
  'lost replies': partition('tcp', 'outgoing'),
  'partition from peers': partition('udp'),
  'partition from clients': partition('tcp'),
  'partition from all': partition('tcp, udp'),
} satisfies Record<string, Fault>

export type ServerFault = keyof typeof SERVER_FAULTS

export interface ServerFaultOptions {
  readonly faults: readonly ServerFault[]
  /** For a machine of any speed: clients have a long lease and timeout, and a stall may fail a publication. */
  readonly allowsStalls?: boolean
  /** The mean pause between the steps of each loop. */
  readonly pauseMs: number
  readonly log: (line: string) => void
}

/** Resolves with the longest write of each fault, including its repair. */
export async function playServerFaults(options: ServerFaultOptions): Promise<ReadonlyMap<ServerFault, number>> {
  const { faults, allowsStalls, pauseMs, log } = options
  const limitMs = allowsStalls ? WAIT_MS : undefined
  const longestMs = new Map<ServerFault, number>()
  await ClientSite.run(async site => {
    // A new cluster grants no lock for its longest lease, so that is raised later.
    await site.start(SERVERS, 1000)
    await site.call(1, 'lock.acquire', { name: 'first' })
    await rollingRestart(site)
    const load = site.client(CLIENT_HOST, 'load', { label: 'load', leaseMs: limitMs, timeoutMs: limitMs }, `${pauseMs}`)
    const reports: LoadReport[] = []
    const ask = async (name = `${reports.length}`): Promise<void> => {
      load.child.stdin!.write(`${name}\n`)
      reports.push(JSON.parse(await lineOf(load, name)))
    }
    await ask()
    for (const [index, fault] of faults.entries()) {
      const { servers } = reports.at(-1)!
      const id = site.idOf(servers[index % servers.length]!)
      const first = reports.length
      await SERVER_FAULTS[fault](site, id, ask)
      await rejoined(site, id)
      await ask()
      const figures = (name: Figure): number[] => reports.slice(first).map(each => each[name])
      const total = (name: Figure): number => figures(name).reduce((sum, each) => sum + each)
      const [increments, moves, unknown] = [total('increments'), total('moves'), total('unknownPublications')]
      const ms = Math.max(...figures('longestWriteMs'))
      longestMs.set(fault, Math.max(ms, longestMs.get(fault) ?? 0))
      log(`${fault}: longest write ${ms} ms, ${increments} increments, ${moves} moves, ${unknown} unknown publications`)
      assert.ok(moves > 0, `${fault} has affected no client`)
      const allowed = allowsStalls ? total('stalledPublications') : 0
      if (fault === 'rolling restart') assert.equal(unknown, allowed, 'publications have failed in a rolling restart')
    }
    await ask('end')
  })
  return longestMs
}

async function rejoined(site: ClientSite, id: number): Promise<void> {
  for (const service of ['locks', 'maps', 'events']) {
    const isServing = (): Promise<true | undefined> =>
      site.call(id, 'service.probe', { service }).then(
        () => true,
        () => undefined,
      )
    await until(`${service} on node ${id}`, WAIT_MS, isServing)
  }
}
