// `corosync-explain health` through the listeners of embedded nodes, as on hosts with corosync-node.

import assert from 'node:assert/strict'
import { type PathLike, promises, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { explain } from '../../../src/cli/explain.js'
import { type Cluster, replicate, startNode } from '../../../src/index.js'
import { PROMISE_FILE } from '../../../src/replication/storage/file-names.js'
import { makeSecrets } from '../../support/access/secrets.js'
import { newStateFolder, STEADY_RING } from '../../support/library/loopback.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'
import { runTool } from '../../support/tools/run-tool.js'

async function health(...args: string[]): Promise<string> {
  const { exit, stdout, stderr } = await runTool(explain, ['health', ...args])
  return `${exit} ${stdout}${stderr}`.trimEnd()
}

describe('corosync-explain health', () => {
  it('exits with 3 for invalid arguments, because 1 is a warning about the cluster', async () => {
    const invalid = [['--unknown'], ['3'], ['--without'], ['--without='], ['--without=1', '--without=2'], ['--server=']]
    for (const args of [...invalid, ['-t', '0'], ['-t', 'x'], ['-t']]) {
      const { exit, stdout, stderr } = await runTool(explain, ['health', ...args])
      assert.deepEqual([exit, stderr], ['3', ''], `${args}`)
      assert.match(stdout, /^UNKNOWN: the check failed: [^\n]*--help\.\n$/)
    }
  })

  it('follows standalone nodes, and never passes while --ready fails', {
    skip: unless('loopback network'),
  }, async t => {
    const stateDir = newStateFolder('corosync-health-')
    const secrets = makeSecrets(join(stateDir, 'secrets'))
    const port = await freePort()
    const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const open: Cluster[] = []
    t.after(async () => {
      await Promise.all(open.map(node => node.close()))
      rmSync(stateDir, { recursive: true, force: true })
    })
    const start = async (nodeId: number) => {
      const config = { nodeId, nodes, port, clusterName: 'shop', ...STEADY_RING }
      const node = await startNode({
        config,
        engine: 'dgram',
        stateDir,
        handOverMs: 0,
        listen: secrets.listen,
        log() {},
      })
      open.push(node)
      return node
    }
    const [one, two, three] = await Promise.all([start(1), start(2), start(3)])
    const through = (...servers: string[]) => ['--credential-file', secrets.admin.file, '--server', servers.join(',')]
    const reaches = async (wanted: RegExp, ...args: string[]) => {
      let last = ''
      const matches = async () => {
        last = await health(...args)
        return wanted.test(last)
      }
      await eventually(`${wanted}`, matches).catch(() => assert.match(last, wanted))
    }
    const first = through(one.listenAddress!)
    await reaches(/^0 OK: 3 nodes, .*the coordination services are ready\. Not checked: your applications\.$/, ...first)
    await reaches(/^0 OK: without node 2 .* would keep their majority/, ...first, '--without', '127.0.0.2')
    assert.match(await health(...first, '--without', '9'), /^3 UNKNOWN: .*'9' names none of nodes 1 /)
    const withDeadServer = through(one.listenAddress!, `127.0.0.1:${await freePort()}`)
    await reaches(/^1 WARNING: corosync-services --ready fails: [^\n]*$/, ...withDeadServer)

    // Root may write anywhere, so the mode of a folder would not do.
    const { access } = promises
    const refuse = (path: PathLike, mode?: number) =>
      /-3\/maps\/lock$/.test(`${path}`)
        ? Promise.reject(Object.assign(new Error(), { code: 'EROFS' }))
        : access(path, mode)
    const { mock } = t.mock.method(promises, 'access', refuse)
    syncBuiltinESMExports()
    await reaches(/^1 WARNING: node 3 .* cannot write to /, ...first)
    await reaches(/^2 CRITICAL: .* would need node 3 /, ...first, '--without', '2')
    mock.restore()
    syncBuiltinESMExports()

    const machine = { apply() {}, snapshot: () => '', restore() {} }
    const replicas = await Promise.all(
      [one, two, three].map(node => replicate(node, 'r', machine, { directory: join(stateDir, `own${node.nodeId}`) })),
    )
    await reaches(/^0 OK: .*replica:r would keep its majority/, ...first, '--without', '2')
    const restartReasons = async (node: typeof one) => (await node.health.checkRestart()).reasons.join('; ')
    const { statfs } = promises
    for (const lack of [{ bavail: 0 }, { files: 40, ffree: 0 }]) {
      const fill = async (path: PathLike) => ({ ...(await statfs(path)), ...(/own3/.test(`${path}`) && lack) })
      const full = t.mock.method(promises, 'statfs', fill).mock
      syncBuiltinESMExports()
      await reaches(/^2 CRITICAL: .* would need node 3 .*volume is full/m, ...first, '--without', '2')
      assert.match(await restartReasons(two), /^without node 2 .* would need node 3 .*volume is full/)
      assert.equal(await restartReasons(three), '', 'its restart may be the cure')
      await reaches(/^1 WARNING: on node 3 .* is full[^\n]*$/, ...first)
      full.restore()
      syncBuiltinESMExports()
    }
    const readOnly = t.mock.method(promises, 'access', (path: PathLike, mode?: number) =>
      path === join(stateDir, 'own3', PROMISE_FILE)
        ? Promise.reject(Object.assign(new Error(), { code: 'EROFS' }))
        : access(path, mode),
    ).mock
    syncBuiltinESMExports()
    assert.match(await restartReasons(two), /would need node 3 .*its files cannot be written/)
    assert.match(await restartReasons(three), /^this node could not start again, .* to .*own3\/promise$/)
    readOnly.restore()
    syncBuiltinESMExports()
    assert.equal(await restartReasons(two), '')
    await Promise.all(replicas.map(replica => replica.close()))

    await three.close()
    await reaches(/^1 WARNING: node 3 \(127\.0\.0\.3\) is missing/, ...first)
    await reaches(/^0 OK/, ...first, '--without', '3')
    await two.close()
    await eventually('the loss of the majority', async () => !(await one.health.readiness()).isOk)
    const { json } = await one.health.explain('health')
    assert.equal((json as { health: { status: string } }).health.status, 'critical')
    const address = one.listenAddress!
    await one.close()
    assert.match(await health(...through(address)), /^2 CRITICAL: cannot connect/)
  })
})
