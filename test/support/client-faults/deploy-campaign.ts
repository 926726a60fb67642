// `npm run campaign deployments [ROUNDS [WORKERS]]`: workers are replaced under load, by the recipe of the manual,
// while the servers restart in turn. Each job has one attempt, and must complete exactly once.

import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { WAIT_MS } from '../processes/eventually.js'
import type { HostProcess } from '../testbed/testbed.js'
import { CLIENT_HOST, ClientSite, lineOf, SERVERS } from './site.js'

const MAX_LEASE_MS = 30_000
/** This many workers are replaced at a time. More would starve the servers, which share the machine. */
const SURGE = 5

const [rounds = 20, count = 30] = process.argv.slice(2).map(Number)
if (![rounds, count].every(number => Number.isInteger(number) && number > 0)) {
  console.error('Pass the number of rounds, and the number of workers.')
  process.exit(2)
}

async function stop(program: HostProcess): Promise<void> {
  assert.equal(await program.stop('SIGTERM', WAIT_MS), 0, program.stderr)
}

await ClientSite.run(async site => {
  const all: HostProcess[] = []
  const current = new Map<number, HostProcess>()
  const idsOf = (event: string): number[] =>
    all.flatMap(({ stdout }) => stdout.match(new RegExp(`(?<=^${event} )\\d+`, 'gm')) ?? []).map(Number)

  async function replaceFrom(first: number): Promise<void> {
    for (let slot = first; slot < count; slot += SURGE) {
      const [old, next] = [current.get(slot), site.client(CLIENT_HOST, 'worker', { label: `worker ${slot}` })]
      all.push(next)
      current.set(slot, next)
      await lineOf(next, 'working')
      if (old !== undefined) await stop(old)
    }
  }

  let [round, restarts] = [0, 0]
  const deploy = (): Promise<unknown> => Promise.all(Array.from({ length: SURGE }, (_, first) => replaceFrom(first)))
  async function redeploy(): Promise<void> {
    while (round < rounds) {
      await deploy()
      console.log(`deployment ${++round}: ${idsOf('completed').length} jobs completed, ${restarts} restarts of servers`)
    }
  }
  async function restartServers(): Promise<void> {
    for (; round < rounds; restarts++) {
      const id = SERVERS[restarts % SERVERS.length]!
      await stop(site.server(id))
      await site.start([id], MAX_LEASE_MS)
    }
  }

  await site.start(SERVERS, MAX_LEASE_MS)
  const producer = site.client(CLIENT_HOST, 'producer', { label: 'producer' })
  await lineOf(producer, 'producing')
  await deploy()
  await Promise.all([redeploy(), restartServers()]).finally(() => {
    round = rounds
  })
  producer.signal('SIGTERM')
  const { count: jobs, digest, dead } = JSON.parse(await lineOf(producer, 'result'))
  await Promise.all([...current.values()].map(stop))
  const completed = idsOf('completed')
  const postponed = idsOf('started').length - completed.length
  console.log(`${jobs} jobs: ${completed.length} completed, ${postponed} interruptions, ${dead.length} dead letters`)
  process.stderr.write(all.map(({ stderr }) => stderr).join(''))
  assert.deepEqual(dead, [])
  assert.equal(hash('sha256', completed.sort().join()), digest, 'not every job was completed exactly once')
  assert.ok(postponed > 0, 'no deployment has interrupted a job')
})
