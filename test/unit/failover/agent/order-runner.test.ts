// The orders of n1, whose service is a disk and a server. The cleanup of the server keeps failing.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { NodeComponents } from '../../../../src/failover/agent/components/node-components.js'
import { SYSTEM_HOST } from '../../../../src/failover/agent/host/system-host.js'
import { OrderRunner } from '../../../../src/failover/agent/order-runner.js'
import type { AmfCommand, AmfOrder } from '../../../../src/failover/manager/manager.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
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
