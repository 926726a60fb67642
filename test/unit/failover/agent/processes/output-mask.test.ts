// What failure messages say of a command and its output.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { allComponents } from '../../../../../src/engine/config/amf/model.js'
import { commandOf, monitorOf } from '../../../../../src/failover/agent/components/component-commands.js'
import { outcomeText } from '../../../../../src/failover/agent/guard/guard-messages.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { OutputMask } from '../../../../../src/failover/agent/processes/output-mask.js'
import { availabilityReport } from '../../../../../src/failover/agent/reporting/report.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const fileWith = (lines: string) => `service = s {\nnodes = n1\ncomponent = c {\n${lines}\n}\n}\n`

describe('the output of a command', () => {
  it('has no secret wherever the chunks end, and keeps all other bytes', () => {
    const output = Buffer.concat([Buffer.from('abab, pä55 pä55word\n'), Buffer.of(0xff), Buffer.from(' pä')])
    const expected = Buffer.concat([Buffer.from('***, *** ***\n'), Buffer.of(0xff), Buffer.from(' pä')])
    for (let size = 1; size <= output.length; size++) {
      const mask = new OutputMask(['abab', 'pä55', 'pä55word'])
      const chunks: Buffer[] = []
      for (let at = 0; at < output.length; at += size) chunks.push(mask.push(output.subarray(at, at + size)))
      assert.deepEqual(Buffer.concat([...chunks, mask.rest]), expected, `chunks of ${size}`)
    }
  })
})

describe('the name of a failed command', () => {
  for (const [lines, ...expected] of [
    ['start = /c -a x\nstop = /d y\nmonitor = /m z', '/c', '/d', '/m'],
    ['ocf = a:b', ...['start', 'stop', 'monitor'].map(action => `/usr/lib/ocf/resource.d/a/b ${action}`)],
    ['systemd = a@b', 'systemctl start a@b.service', 'systemctl stop a@b.service', 'systemctl show a@b.service'],
    ['systemd = a.target', 'systemctl start a.target', 'systemctl stop a.target', 'systemctl show a.target'],
  ]) {
    it(`has no argument of the user, for ${JSON.stringify(lines)}`, () => {
      const component = allComponents(readModel(fileWith(lines!)))[0]!
      const commands = [
        ...(['instantiate', 'terminate'] as const).map(name => commandOf(SYSTEM_HOST, 'c', component, name)),
        monitorOf(SYSTEM_HOST, 'c', component),
      ]
      assert.deepEqual(
        commands.map(command => outcomeText(command!, 1, '')),
        expected.map(name => `'${name}': exit code 1`),
      )
    })
  }
})

describe('the status page', () => {
  it('shows no argument or password that version 0.5.0 or a component has reported', () => {
    const side = new ManagerSide(fileWith('run = /redis/c\nenv = PASSWORD=redis')).start()
    for (const reason of ["monitor '/redis/m -a it's old': exit code 1; last output: not redis", 'redis is wrong']) {
      side.submit(1, { do: 'error', component: side.component('c', 1), recovery: 'no_recommendation', reason })
      side.obey()
    }
    const report = availabilityReport({ manager: side.manager, isActive: true })
    assert.ok('events' in report)
    assert.deepEqual(
      report.events.flatMap(({ reason }) => reason ?? []),
      ["monitor '/redis/m': exit code 1; last output: not ***", '*** is wrong'],
    )
    assert.doesNotMatch(JSON.stringify(report), /old|redis(?!\/)/)
  })
})
