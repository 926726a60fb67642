// The Python client on three embedded nodes. The cases are in test/support/calls/python_client_cases.py.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { makeSecrets } from '../support/access/secrets.js'
import { newStateFolder, STEADY_RING } from '../support/library/loopback.js'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip } from '../support/testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
/** A new cluster grants no lock for its longest lease. SIGUSR2 restarts the node with one that outlasts any stall. */
const NODE = `const { startNode } = await import('${import.meta.resolve('corosync-ts')}')
  const options = JSON.parse(process.argv[1])
  const start = async maxLeaseMs => {
    const node = await startNode({ ...options, listen: { ...options.listen, maxLeaseMs } })
    await node.ready()
    return node
  }
  const first = await start(1000)
  await first.lock('first', () => {})
  process.on('SIGUSR2', async () => {
    await first.close()
    console.log((await start(120_000)).listenAddress, 'is ready')
  })
  console.error('has granted a lock')`

describe('the Python client', { skip: interopSkip() }, () => {
  it('works over a Unix socket and over TLS, while nodes freeze and die', { timeout: 300_000 }, async t => {
    const [folder, port] = [newStateFolder('corosync-python-'), await freePort()]
    const secrets = makeSecrets(join(folder, 'secrets'), ['coord'])
    const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const children = nodes.map(({ nodeId }) => {
      const options = {
        config: { nodeId, nodes, port, ...STEADY_RING },
        encryption: { keyFile: secrets.ringKeyFile },
        stateDir: folder,
        listen: { ...secrets.listen, socket: join(folder, `${nodeId}.sock`) },
      }
      return new Child(process.execPath, ['--input-type=module', '-e', NODE, JSON.stringify(options)])
    })
    t.after(async () => {
      await Promise.all(children.map(child => child.stop()))
      rmSync(folder, { recursive: true })
    })
    await Promise.all(children.map(child => child.until(/has granted a lock/)))
    for (const child of children) {
      child.kill('SIGUSR2')
      await child.until(/is ready/)
    }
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
