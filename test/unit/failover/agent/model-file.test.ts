import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { describe, it } from 'node:test'
import { SYSTEM_HOST } from '../../../../src/failover/agent/host/system-host.js'
import { reportModelFile } from '../../../../src/failover/agent/model-file.js'

describe('an amf.conf that cannot be read', () => {
  it('is logged with the reason', async () => {
    const departure = { isClosed: false }
    const service = { accepted: {}, replica: { cluster: { context: { departure } } } }
    const warning = new Promise<string>(resolve => reportModelFile(SYSTEM_HOST, service as never, tmpdir(), resolve))
    departure.isClosed = true
    assert.match(await warning, /^Cannot read .*EISDIR/)
  })
})
