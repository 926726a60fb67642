// The Python client on three embedded nodes. The cases are in test/support/calls/python_client_cases.py.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { makeSecrets } from '../support/access/secrets.js'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip } from '../support/testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const NODE = `const { startNode } = await import('${new URL('../../src/index.js', import.meta.url)}')
  const node = await startNode(JSON.parse(process.argv[1]))
  await node.ready({ waitMs: 30_000 })
  console.log(node.listenAddress, 'is ready')`

describe('the Python client', { skip: interopSkip() }, () => {
  it('works on a socket and over TLS, while nodes freeze and die', { timeout: 120_000 }, async t => {
    const [folder, port] = [mkdtempSync(join(tmpdir(), 'corosync-python-')), await freePort()]
    const secrets = makeSecrets(join(folder, 'secrets'))
    const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const children = nodes.map(({ nodeId }) => {
      const options = {
        config: { nodeId, nodes, port, token: 300 },
        encryption: { keyFile: secrets.ringKeyFile },
        stateDir: folder,
        listen: { ...secrets.listen, socket: join(folder, `${nodeId}.sock`), maxLeaseMs: 6000 },
      }
      return new Child(process.execPath, ['--input-type=module', '-e', NODE, JSON.stringify(options)])
    })
    t.after(async () => {
      await Promise.all(children.map(child => child.stop()))
      rmSync(folder, { recursive: true })
    })
    await Promise.all(children.map(child => child.until(/is ready/, 40_000)))
    const cluster = {
      pids: Object.fromEntries(children.map(child => [child.stdout.split(' ')[0], child.process.pid])),
      credential: secrets.app.file,
      otherCa: makeSecrets(join(folder, 'other')).ca,
    }
    const env = {
      ...process.env,
      PYTHONPATH: `${ROOT}examples/languages`,
      COROSYNC_SERVICES_SOCKET: join(folder, '1.sock'),
    }
    const cases = `${ROOT}test/support/calls/python_client_cases.py`
    const python = new Child('python3', ['-B', cases], { env, input: JSON.stringify(cluster) })
    children.push(python)
    assert.equal((await python.ended).code, 0, python.stderr)
    assert.doesNotMatch(python.stderr, /Traceback|never (awaited|retrieved)/)
  })
})
