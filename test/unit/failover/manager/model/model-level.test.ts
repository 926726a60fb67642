// Models that a replica of version 0.3.0 refuses.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FEATURE_LEVEL, V0_3_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const file = (code: number) =>
  `service = s {\nnodes = n1\ncomponent = c {\nrun = /a\nmonitor = /c\nmonitor_stopped_codes = ${code}\n}\n}`

describe('a model with a monitor_stopped_codes value above 123', () => {
  const model = readModel(file(125))

  it('is refused in an older cluster (feature level 6), with the same message as in version 0.3.0', () => {
    assert.equal(new ManagerSide(file(125), {}, V0_3_LEVEL).manager.state, undefined)
    const replace = (level: number) => new ManagerSide(file(123), {}, level).submit(1, { do: 'replace', model })
    assert.deepEqual(replace(V0_3_LEVEL), { isDone: false, reason: 'monitorStoppedCodes of component c is [125]' })
    assert.deepEqual(replace(FEATURE_LEVEL), { isDone: true })
  })
})
