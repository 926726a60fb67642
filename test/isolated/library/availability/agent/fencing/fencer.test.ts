// The agent's side of fencing, with a script as the fence agent.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { Fencer } from '../../../../../../src/library/availability/agent/fencing/fencer.js'
import { SYSTEM_HOST } from '../../../../../../src/library/availability/agent/host/system-host.js'
import { ManagerSide } from '../../../../../support/availability/manager-side.js'
import { eventually } from '../../../../../support/processes/eventually.js'

describe('an agent that may fence', { timeout: 240_000 }, () => {
  it('spares a node that is still in the ring, and gives the parameters on standard input', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-fencer-'))
    t.after(() => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, 'fence'), `#!/bin/sh\ncat > ${folder}/input\n`, { mode: 0o755 })
    const service = 'service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\n'
    const side = new ManagerSide(`${service}node = n1 {\nfence = ${folder}/fence password="a b"\n}`).start()
    const submit = t.mock.fn(async command => side.submit(2, command))
    let members = [1, 2]
    const fencer = new Fencer(
      SYSTEM_HOST,
      'n2',
      { manager: side.manager, submit, sync: async () => side.manager, warn() {} },
      { members: () => members, isJoined: () => true },
    )
    side.lose(1)
    fencer.review()
    // Timers fire in their order, so an attempt without a delay would have begun.
    await pause(2)
    assert.equal(submit.mock.callCount(), 0)
    members = [2]
    fencer.review()
    await eventually(() => side.obey().length > 0)
    assert.equal(readFileSync(join(folder, 'input'), 'latin1'), 'action=reboot\nnodename=n1\nplug=n1\npassword=a b\n')
  })
})
