// Checks the metrics of a running daemon with Prometheus' own checker.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

const LISTEN = '127.0.0.1:9644'

describe('the Prometheus metrics of a two-node ring', { skip: interopSkip() }, () => {
  it('pass `promtool check metrics`', async () => {
    const cluster = await ServiceCluster.form(['ours', 'ours'], {
      transport: 'knet',
      more: `system {\n  status_listen: ${LISTEN}\n}\n`,
    })
    try {
      const get = `fetch('http://${LISTEN}/metrics').then(answer => answer.text()).then(text => process.stdout.write(text))`
      const { stdout, stderr } = await cluster.host(1).run(process.execPath, ['-e', get])
      assert.match(stdout, /^corosync_ring_members 2$/m, stderr)
      assert.match(stdout, /^corosync_executive_delay_seconds_count [1-9]/m)
      const pipe = '"$0" -e "$1" | promtool check metrics'
      const checked = await cluster.host(1).run('sh', ['-c', pipe, process.execPath, get])
      assert.deepEqual(checked, { code: 0, stdout: '', stderr: '' })
    } finally {
      await cluster.down()
    }
  })
})
