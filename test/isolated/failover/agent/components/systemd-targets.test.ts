// The commands of a systemd target, with a shell function in place of systemctl.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { adviceOnModel } from '../../../../../src/engine/config/amf/model-advice.js'
import { SYSTEMCTL } from '../../../../../src/engine/config/amf/systemd-targets.js'
import { commandOf, statusMonitorOf } from '../../../../../src/failover/agent/components/component-commands.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { readModel } from '../../../../support/availability/amf-models.js'

const MODEL = readModel('service = s {\nnodes = n1\ncomponent = c {\nsystemd = app.target\n}\n}')
const COMPONENT = MODEL.applications[0]!.groups[0]!.units[0]!.components[0]!
const MOCK = String.raw`mock() { case "$*" in
  stop*) printf %s "$*";;
  *ActiveState*" $ACTIVE") echo active;;
  *ActiveState*) echo inactive;;
  *ConsistsOf*app.target) [ -z "$IS_DOWN" ] && printf '%s\n' 'a.service sub.target' '';;
  *ConsistsOf*sub.target) printf '%s\n' '"b\\x2dc.mount"' app.target;;
esac; }; `

function run(command: { readonly arguments: readonly string[] } | undefined, env: Record<string, string>) {
  const [, script, unit] = command!.arguments
  const mocked = MOCK + script!.replaceAll(SYSTEMCTL, 'mock').replace('exec mock', 'mock')
  const { status, stdout } = spawnSync('/bin/sh', ['-c', mocked, unit!], { env, encoding: 'utf8' })
  return [status, stdout]
}

describe('a component that is a systemd target', () => {
  it('is stopped together with its units, recursively, and fails to stop if they cannot be listed', () => {
    const stop = commandOf(SYSTEM_HOST, 'c', COMPONENT, 'terminate')
    assert.deepEqual(run(stop, {}), [0, String.raw`stop -- app.target a.service sub.target b\x2dc.mount`])
    assert.deepEqual(run(stop, { IS_DOWN: '1' }), [1, 'stop -- app.target'])
  })

  it('does not count as stopped while one of its units may be running', () => {
    const cases = [{ ACTIVE: 'app.target' }, { ACTIVE: 'a.service' }, { IS_DOWN: '1' }, {}]
    assert.deepEqual(
      cases.map(env => run(statusMonitorOf(SYSTEM_HOST, 'c', COMPONENT), env)[0]),
      [0, 3, 1, 7],
    )
  })

  it('causes a warning about the units that systemd would leave running', () => {
    assert.match(adviceOnModel(MODEL)[0]!.message, /units without PartOf=app.target keep running/)
  })
})
