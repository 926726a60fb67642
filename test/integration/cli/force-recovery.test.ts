// `--force-recovery` on corosync-node processes on loopback, and what their user reads around it.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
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
    assert.match(await tool('--ready'), /^ready\n.*no lock is granted .* in about \d+ s/)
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
