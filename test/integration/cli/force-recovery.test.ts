// `--force-recovery` on corosync-node processes on loopback, and what their user reads around it.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { startNode } from '../../../src/index.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

describe('a cluster of corosync-node that loses its majority', { skip: unless('loopback network') }, () => {
  it('is recovered by a command that runs before the ring has noticed the loss', async t => {
    const site = new StandaloneSite()
    t.after(() => site.end())
    const tool = (line: string, status = 0) => site.run(`services ${line}`, status)
    const port = await freePort()
    const server = (id: number) => `127.0.0.${id}:${port}`
    await tool(`init s --host ${[1, 2, 3].map(server)}`)
    site.env.COROSYNC_CREDENTIAL_FILE = 's/admin.json'
    const ring = `--nodes 127.0.0.1,127.0.0.2,127.0.0.3 --ring-port ${port} --secrets-dir s/node --max-lease 300`
    const [one, ...lost] = await Promise.all(
      [1, 2, 3].map(id => site.startNode(`--node-id ${id} ${ring} --listen ${server(id)} --state-dir d${id}`)),
    )
    assert.match(await tool('--ready'), /^ready\n.*no lock is granted .* in at most \d+ s/)
    await tool('set shop mode on')
    assert.match(await tool('backup b'), /^wrote \d+ bytes to b: all services\n$/)
    const recover = () => tool(`--server ${server(1)} --force-recovery`)
    assert.equal(await recover(), 'no service is waiting for missing nodes\n')

    for (const node of lost) node.kill('SIGSTOP')
    try {
      assert.equal(await recover(), 'all services: continuing without the missing nodes\n')
    } finally {
      for (const node of lost) node.kill('SIGKILL')
    }
    assert.equal(await tool(`--server ${server(1)} get shop mode`), 'on\n')
    assert.equal(await recover(), 'no service is waiting for missing nodes\n')
    assert.match(await tool('--ready --timeout 0', 2), /127.0.0.2:\d+, 127.0.0.3:\d+: ECONNREFUSED\n$/)
    await one!.until(/continue from the best remaining copy/)
    assert.doesNotMatch(one!.stderr, /replicas of .*\b(amf|sa \w+)\b|'corosync-ts /)
  })
})

describe('a cluster whose availability manager has a model', { skip: unless('loopback network') }, () => {
  it('gets a warning for a backup over the network, and needs the socket for a recovery', async t => {
    const site = new StandaloneSite()
    const tool = (line: string, status = 0) => site.run(`services ${line}`, status)
    const port = await freePort()
    await tool(`init s --host 127.0.0.1:${port},127.0.0.2:${port},127.0.0.3:${port}`)
    site.env.COROSYNC_CREDENTIAL_FILE = 's/admin.json'
    const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const started = await Promise.all(
      nodes.map(({ nodeId, address }) => {
        const stateDir = join(site.home, `d${nodeId}`)
        mkdirSync(stateDir)
        const listen = {
          address: `${address}:${port}`,
          secretsDir: join(site.home, 's/node'),
          socket: `${stateDir}.sock`,
        }
        return startNode({
          config: { clusterName: 'shop', nodeId, nodes, port },
          encryption: false,
          stateDir,
          listen,
          handOverMs: 0,
          log: () => {},
        })
      }),
    )
    t.after(() => Promise.all(started.map(node => node.close())).then(() => site.end()))
    await tool('--ready')
    const components = [{ name: 'server', run: ['/bin/true'] }]
    await started[0]!.availability({ model: { services: [{ name: 'web', nodes: ['n1'], components }] } })
    assert.match(await tool('backup b'), /omits the availability manager/)

    await Promise.all(started.slice(1).map(node => node.close()))
    const overNetwork = `--server 127.0.0.1:${port} --force-recovery`
    assert.match(await tool(overNetwork, 1), /maps.*: continuing.*\(amf\) still waits/s)
    assert.match(await tool(`--server ${site.home}/d1.sock --force-recovery`), /^amf: continuing/)
    assert.equal(await tool(overNetwork), 'no service is waiting for missing nodes\n')
  })
})
