// Services on embedded nodes, with old or misspelt files. restarts.test.ts covers `shared_state: follow`.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { serviceVoters } from '../../../../src/coordination/voters/service-voters.js'
import { startNode } from '../../../../src/index.js'
import { codeOf } from '../../../../src/saforum/common/session.js'
import { fakeCluster } from '../../../support/library/fake-cluster.js'
import { FakeCpg } from '../../../support/library/fake-cpg.js'
import { ListedNodesMap } from '../../../support/library/listed-nodes.js'
import { newStateFolder } from '../../../support/library/loopback.js'
import { freePort } from '../../../support/processes/free-port.js'

describe('a member list with a single node', () => {
  it('is enough for an embedded node to use replicated maps', async t => {
    const stateDir = newStateFolder('member-list-')
    const config = join(stateDir, 'corosync.conf')
    const ring = `bindnetaddr: 127.0.0.1\nmcastport: ${await freePort()}\nmember {\nmemberaddr: 127.0.0.1\n}\n`
    writeFileSync(config, `totem {\nversion: 2\nsecauth: off\nnodeid: 5\ntransport: udpu\ninterface {\n${ring}}\n}\n`)
    const cluster = await startNode({ config, stateDir })
    t.after(async () => {
      await cluster.close()
      rmSync(stateDir, { recursive: true })
    })
    await cluster.map('settings').set('colour', 'red')
    assert.equal(await cluster.map('settings').get('colour'), 'red')
  })
})

describe('a misspelt value in the configuration file of a C daemon', () => {
  it('stops the coordination service, is logged once, and reaches SA Forum clients as a warning', async () => {
    const { cluster } = fakeCluster(new FakeCpg(), 1)
    const map = new ListedNodesMap({})
    map.set([
      ['nodelist.node.0.nodeid', { type: 'u32', value: 1 }],
      ['quorum.shared_state', { type: 'str', value: 'folow' }],
    ])
    map.serve(cluster)
    const logged: string[] = []
    cluster.context.logger = ({ message }) => logged.push(message)
    await assert.rejects(serviceVoters(cluster, 'sa checkpoints'), { code: 'CS_ERR_INVALID_PARAM' })
    const warned = once(process, 'warning')
    assert.equal(await serviceVoters(cluster, 'sa checkpoints').catch(codeOf), 7)
    const reason = /'sa checkpoints' cannot start: quorum\.shared_state is "folow": use auto, majority or follow/
    assert.match((await warned)[0].message, reason)
    assert.equal(logged.filter(message => reason.test(message)).length, 1)
  })
})
