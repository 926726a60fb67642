// The size limit as applications see it. The replicas are made to count a full state, without holding one.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { STATE_BYTES_MAX } from '../../../../src/coordination/quota/size-limit.js'
import { CoordinationServers } from '../../../support/coordination/shared-hosts.js'

describe('a write that exceeds the size limit of the replicated state', { timeout: 60_000 }, () => {
  it('gives a client of the coordination server an error that names the limit, and succeeds after a delete', async t => {
    const { shared, run } = await CoordinationServers.start(t)
    const clients = [1, 2, 3].map(node => shared.program(node))
    const [map, other] = clients.map(cluster => cluster.map<string>('m'))
    await run(Promise.all(clients.map(cluster => cluster.map('m').set('a', 'value'))))
    for (const { replicaOf } of shared.options)
      (await run((await replicaOf('maps'))!.sync())).stored.bytes = STATE_BYTES_MAX
    const refusal = { code: 'CS_ERR_NO_RESOURCES', applied: 'no', message: /size limit of 768 MiB/ }
    await assert.rejects(run(map!.set('b', 'value')), refusal)
    assert.deepEqual(await run(Promise.all([map!.has('b'), other!.has('b')])), [false, false])
    await run(map!.delete('a'))
    await run(map!.set('b', 'value'))
    await run(Promise.all(clients.map(cluster => cluster.close())))
  })
})
