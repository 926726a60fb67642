// The orders of n1, on a real manager. Each test plays the components.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { NodeComponents } from '../../../../src/failover/agent/components/node-components.js'
import { SYSTEM_HOST } from '../../../../src/failover/agent/host/system-host.js'
import { OrderRunner } from '../../../../src/failover/agent/order-runner.js'
import type { AmfCommand, AmfOrder } from '../../../../src/failover/manager/manager.js'
import { FEATURE_LEVEL, V0_5_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { amfText } from '../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const COMPONENTS = ['disk', 'a'].map(name => `component = ${name} {\nstart = /${name}\nstop = /s\nmonitor = /m\n}\n`)
const SERVICE = `service = s {\nnodes = n1 n2\n${COMPONENTS.join('')}}\n`

describe('the stop command of a component', () => {
  it('runs only once, even if a dependent component blocks and unblocks the stop while it runs', async () => {
    const side = new ManagerSide(SERVICE, {}, FEATURE_LEVEL).start()
    Object.assign(side, { doubt: 'inconclusive', fails: () => true })
    side.crash('a', 1)
    side.obey()
    const stops: number[] = []
    const perform = ({ kind, number }: AmfOrder): Promise<void> =>
      kind === 'terminate'
        ? new Promise(() => stops.push(number))
        : Promise.reject(Object.assign(new Error('exit code 1'), { doubt: 'inconclusive' }))
    const access = { manager: side.manager, submit: async (command: AmfCommand) => side.submit(1, command), warn() {} }
    const runner = new OrderRunner(SYSTEM_HOST, access, { perform } as NodeComponents)
    const review = (): void => runner.review(side.manager.ordersOf({ nodeId: 1, pid: 1 }), true)
    side.submit(1, { do: 'administer', operation: 'restart', name: side.component('disk', 1) })
    review()
    side.expire('cleanup')
    review()
    await turn()
    review()
    assert.equal(stops.length, 1)
  })
})

describe('the results of 100 assignments', () => {
  const work = Array.from({ length: 100 }, (_, i) => `w${i}`)
  const component = 'saAmfCompNumMaxActiveCsi = 100'
  const model = amfText({ group: 'saAmfSGRedundancyModel = 2n', units: ['n1'], work, component })

  function assigning(level = FEATURE_LEVEL) {
    const side = new ManagerSide(model, {}, level)
    const orders = () => side.manager.ordersOf({ nodeId: 1, pid: 1 })
    side.join(1)
    side.submit(1, { do: 'answer', number: orders()[0]!.number, isDone: true })
    const calls: { resolve(): void; reject(error: Error): void }[] = []
    const perform = (_: AmfOrder) => new Promise<void>((resolve, reject) => calls.push({ resolve, reject }))
    const commands: AmfCommand[] = []
    const submit = async (command: AmfCommand) => {
      commands.push(command)
      return side.submit(1, command)
    }
    const access = { manager: side.manager, submit, warn() {} }
    new OrderRunner(SYSTEM_HOST, access, { perform } as NodeComponents).review(orders(), true)
    assert.equal(calls.length, 100)
    const active = () => [...side.manager.state!.parts.values()].filter(({ state }) => state === 'active').length
    return { side, calls, commands, active }
  }

  it('share one command, which follows the last result at once', async () => {
    const { calls, commands, active } = assigning()
    for (const call of calls) call.resolve()
    await turn()
    assert.deepEqual([commands.length, active()], [1, 100])
  })

  it('wait 10 ms for an assignment that hangs', async ({ mock }) => {
    mock.timers.enable({ apis: ['setTimeout'] })
    const { calls, active } = assigning()
    for (const call of calls.slice(1)) call.resolve()
    await turn()
    mock.timers.tick(9)
    assert.equal(active(), 0)
    mock.timers.tick(1)
    assert.equal(active(), 99)
  })

  it('are committed before a later failure', async () => {
    const { side, calls, commands } = assigning()
    calls[0]!.resolve()
    calls[1]!.resolve()
    calls[2]!.reject(new Error('refused'))
    await turn()
    const results = commands.map(command => command.do === 'answer' && [command.isDone, command.others?.length])
    assert.deepEqual(results, [
      [true, 1],
      [false, undefined],
    ])
    assert.equal(side.manager.state!.components.get(side.component('c', 1))!.order?.kind, 'cleanup')
  })

  it('have a command each at the level of 0.5.0, which reads only one result', async () => {
    const { calls, commands, active } = assigning(V0_5_LEVEL)
    for (const call of calls) call.resolve()
    await turn()
    assert.deepEqual([commands.length, active()], [100, 100])
  })
})
