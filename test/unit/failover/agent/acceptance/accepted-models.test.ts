// What the agent of n1 sees of a model from a ring without authentication, and what it remembers.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { AcceptedModels, isRingOpen } from '../../../../../src/failover/agent/acceptance/accepted-models.js'
import { readRecord } from '../../../../../src/failover/agent/acceptance/accepted-record.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { writePlainText } from '../../../../../src/failover/manager/plain-text.js'
import { FEATURE_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'
import { eventually } from '../../../../support/processes/eventually.js'

const KEPT = 'service = kept {\nnodes = n1\ncomponent = k {\nrun = /kept\n}\n}\n'
const fileOf = (word: string, component = 'c') => `notify = /${word}
node = n1 {\nfence = /${word} key=${word}\nwatchdog = /dev/${word}\n}
service = s {\nnodes = n1\nstandby_check = /${word}\ncomponent = ${component} {
start = /${word}\nstop = /${word}\ncleanup = /${word}\nmonitor = /${word}\nenv = A=${word}\nuser = ${word}
}\n}\n${KEPT}`
const OWN = fileOf('own')

function directoryFor(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'accepted-'))
  t.after(() => rmSync(directory, { recursive: true }))
  return directory
}

async function node(inForce: string, directory?: string, ring = { isOpen: true }) {
  const side = new ManagerSide(inForce, {}, FEATURE_LEVEL)
  const log: string[] = []
  const context = { mayHaveOpenRing: true, log: (_: string, line: string) => log.push(line) }
  const cluster = { context, replicaStats: { get: async () => ({ value: Number(ring.isOpen) }) } }
  const accepted = new AcceptedModels(SYSTEM_HOST, cluster as never, { manager: () => side.manager, changed() {} })
  await accepted.open(directory)
  return { accepted, log, side, mayStart: (name: string) => accepted.mayStart(side.component(name, 1)) }
}

describe('a node on a ring without authentication', () => {
  for (const [what, own] of [
    ['no file', undefined],
    ['a file with the same names', OWN],
    ['a file with other names', fileOf('own', 'other')],
  ] as const) {
    it(`sees no command of a foreign model, with ${what}`, async () => {
      const { accepted, mayStart } = await node(fileOf('foreign'))
      accepted.offer('file', own === undefined ? undefined : readModel(own))
      assert.doesNotMatch(writePlainText([accepted.model, accepted.manager.catalog]), /foreign/)
      assert.deepEqual([mayStart('c'), mayStart('k')], [false, own !== undefined])
    })
  }

  it('keeps its own stop command, monitor and fence agent under a foreign model', async () => {
    const { accepted, side } = await node(fileOf('foreign'))
    accepted.offer('file', readModel(OWN))
    const { commands, monitor } = accepted.manager.componentOf(side.component('c', 1))!
    const paths = [commands.terminate, monitor, accepted.model!.nodes[0]!.fence].map(each => each?.path)
    assert.deepEqual(paths, ['/own', '/own', '/own'])
  })

  it('accepts a trial only for a command of its own file', async () => {
    const { accepted, side } = await node(OWN)
    accepted.offer('file', readModel(fileOf('next')))
    const tries = (path: string) =>
      accepted.acceptsComponent(side.component('c', 1), each => each.monitor?.path === path)
    assert.deepEqual([await tries('/next'), await tries('/foreign')], [true, false])
  })

  it('accepts the model that it has run, after an edit of its file and a restart, but no other one', async t => {
    const directory = directoryFor(t)
    const record = join(directory, 'accepted-models')
    const { accepted, mayStart } = await node(OWN, directory)
    accepted.offer('file', readModel(OWN))
    accepted.keepLoaded()
    accepted.offer('file', undefined)
    assert.ok(mayStart('c'))
    await eventually(async () => (await readRecord(SYSTEM_HOST, record))?.length === 1)
    if (process.platform !== 'win32') assert.equal(statSync(record).mode & 0o077, 0)
    assert.ok((await node(OWN, directory)).mayStart('c'))
    assert.ok(!(await node(fileOf('foreign'), directory)).mayStart('c'))
  })

  it('accepts only its file if its record is damaged', async t => {
    const directory = directoryFor(t)
    writeFileSync(join(directory, 'accepted-models'), '{"version":1,"models":[hunter2')
    const { log, mayStart } = await node(OWN, directory)
    assert.ok(!mayStart('c'))
    assert.match(log.join(), /accepted-models is damaged\.$/)
  })

  it('accepts every model once a reload has added a key', async () => {
    const ring = { isOpen: true }
    const { accepted, mayStart } = await node(OWN, undefined, ring)
    assert.ok(!mayStart('c'))
    ring.isOpen = false
    await accepted.followRing()
    assert.ok(mayStart('c'))
  })
})

describe('the ring of a C daemon', () => {
  it('counts as authenticated only if its file says so', async () => {
    const isOpen = (totem: Record<string, string>) => {
      const get = async (key: string) => (totem[key.slice(6)] ? { value: totem[key.slice(6)] } : undefined)
      const cmap = { get, entries: () => [] }
      return isRingOpen({ replicaStats: { get: async () => undefined }, cmap } as never)
    }
    const files = [{ secauth: 'on' }, { crypto_hash: 'sha256' }, { secauth: 'on', crypto_hash: 'none' }, {}]
    assert.deepEqual(await Promise.all(files.map(each => isOpen(each as never))), [false, false, true, true])
  })
})
