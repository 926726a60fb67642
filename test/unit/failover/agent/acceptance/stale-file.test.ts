// n3 returns with an old amf.conf to a ring without authentication. The test plays the other agents.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { AcceptedModels } from '../../../../../src/failover/agent/acceptance/accepted-models.js'
import { Findings } from '../../../../../src/failover/agent/components/findings.js'
import { FitnessReporter } from '../../../../../src/failover/agent/fitness-reporter.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { probeIdOf } from '../../../../../src/failover/manager/copies/probe-rounds.js'
import { checkAmf } from '../../../../../src/failover/manager/explanations/problems.js'
import type { AmfCommand } from '../../../../../src/failover/manager/manager.js'
import { nodeDnOf, unitDnOf } from '../../../../../src/failover/manager/model/catalog.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const N3 = nodeDnOf('n3')
const service = (name: string, lines: string, nodes = 'n1 n2 n3') =>
  `service = ${name} {\nnodes = ${nodes}\ncomponent = ${name} {\n${lines}\n}\n}\n`
const script = (monitor: string) => `start = /start\nstop = /stop\nmonitor = ${monitor}`
const KEPT = service('kept', script('/kept'))

async function cluster(t: TestContext, inForce: string, old: string, level: number = FEATURE_LEVEL) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const side = new ManagerSide(`accept_split_brain = true\n${inForce}`, {}, level)
  const handle = { context: { mayHaveOpenRing: true } }
  const accepted = new AcceptedModels(SYSTEM_HOST, handle as never, { manager: () => side.manager, changed() {} })
  const copy = (text: string) => accepted.offer('file', readModel(`accept_split_brain = true\n${text}`))
  const access = {
    get manager() {
      return accepted.manager
    },
    mayReport: true,
    submit: t.mock.fn(async (command: AmfCommand) => side.submit(3, command)),
    warn() {},
    refusedUnit: (dn: string) => accepted.refusedUnit(dn),
  }
  const host = { ...SYSTEM_HOST, pause: async () => {}, setTimeout: () => ({ unref() {} }), clearTimer() {} } as never
  const taken: string[] = []
  const isTaken = ({ ip }: { ip: string }) => taken.includes(ip)
  const addresses = { watch() {}, isTaken, linkProblemOf: (each: never) => (isTaken(each) ? 'taken' : null) }
  const fitness = new FitnessReporter(host, 'n3', access, addresses as never, () => true)
  const findings = new Findings(host, N3, access, { all: new Map() } as never, { found: [] } as never)
  async function report(): Promise<string> {
    findings.round = { id: probeIdOf(side.manager.state!), unprobed: accepted.unprobedOn(N3) }
    fitness.review()
    await findings.report()
    await nextTurn()
    return side.obey().join()
  }
  copy(old)
  side.join(3, { probed: '' })
  for (const node of [1, 2]) side.join(node)
  const problems = () => checkAmf(side.context).problems
  return { side, copy, report, taken, problems }
}

describe('a node with an old file on a ring without authentication', () => {
  const added = KEPT + service('web', script('/new'))

  for (const [what, old] of [
    ['no monitor', KEPT],
    ['another monitor', KEPT + service('web', script('/old'))],
  ] as const) {
    it(`blocks only the service for which it has ${what}, until it has the file`, async t => {
      const { copy, report, problems } = await cluster(t, added, old)
      const orders = await report()
      assert.match(orders, /instantiate kept/)
      assert.doesNotMatch(orders, /web/)
      const down = problems().find(({ kind }) => kind === 'service_down')!
      assert.match(down.explanation.join(), /the model is missing on n3/)
      copy(added)
      assert.match(await report(), /n1 instantiate web/)
      assert.deepEqual(problems(), [])
    })
  }

  it('blocks nothing once it has left', async t => {
    const { side, report } = await cluster(t, added, KEPT)
    await report()
    side.submit(3, { do: 'leave' })
    assert.match(side.obey().join(), /n1 instantiate web/)
  })

  it('claims no probe at the feature level of version 0.5.0', async t => {
    const { copy, report } = await cluster(t, added, KEPT, V0_5_LEVEL)
    assert.equal(await report(), '')
    copy(added)
    assert.match(await report(), /n1 instantiate web/)
  })

  for (const level of [V0_5_LEVEL, FEATURE_LEVEL]) {
    it(`checks the address in force, so that another node can take over, at level ${level}`, async t => {
      const fileOf = (ip: string) => service('ip', `address = ${ip}/24`)
      const { side, report, taken } = await cluster(t, fileOf('192.0.2.2'), fileOf('192.0.2.1'), level)
      for (const node of [1, 2]) side.submit(node, { do: 'fitness', unit: unitDnOf(side.component('ip', node)) })
      taken.push('192.0.2.2')
      assert.equal(await report(), '')
      taken.pop()
      assert.match(await report(), /n1 instantiate ip/)
      side.submit(1, { do: 'leave' })
      assert.match(side.obey().join(), /n2 instantiate ip/)
    })
  }

  it('is reported as unfit, and is no standby, until it has the file', async t => {
    const fileOf = (program: string) => service('web', `run = ${program}`, 'n1 n3 n2')
    const { side, copy, report, problems } = await cluster(t, fileOf('/new'), fileOf('/old'))
    await report()
    assert.deepEqual(
      problems().map(({ kind, name }) => `${kind} ${name}`),
      ['unit_unfit web-n3'],
    )
    assert.match(problems()[0]!.explanation.join(), /the model is missing on n3/)
    assert.deepEqual(
      [...side.manager.state!.plans.values()].flat().map(({ unit }) => unit),
      ['web-n1', 'web-n2'],
    )
    copy(fileOf('/new'))
    await report()
    assert.deepEqual(problems(), [])
  })
})
