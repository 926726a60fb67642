// Queries to a coordination server that replies as other releases do.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { CoordinationServer } from '../../../../src/coordination/server/server.js'
import { askServerStatus, queryServer } from '../../../../src/coordination/server-connection/server-requests.js'
import { serverRestartProblems } from '../../../../src/node/health/replicas.js'

const REFUSAL = { code: 'CS_ERR_VERSION', message: /the coordination server runs a release before 0\.5\.0/ }

async function serve(t: TestContext, featureLevel: number, supportedLevel: number): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-old-'))
  const path = join(folder, 's')
  const upgrade = [{ service: 'maps', featureLevel, supportedLevel, nodes: [] }]
  const status = async () => ({ services: [], upgrade })
  const server = new CoordinationServer({ path, mode: 0o600, log: () => {}, replicaOf: async () => undefined, status })
  await server.listen()
  t.after(() => server.close().then(() => rmSync(folder, { recursive: true })))
  return path
}

it('the status of a coordination server is refused for release 0.4.0, but not for 0.5.0 before a finalize', async t => {
  await assert.rejects(askServerStatus(await serve(t, 7, 7)), REFUSAL)
  assert.equal(Object(await askServerStatus(await serve(t, 7, 8))).upgrade[0].featureLevel, 7)
})

it('a query that a coordination server does not know is refused, unlike one that it does not answer', async t => {
  const path = await serve(t, 8, 8)
  await assert.rejects(queryServer(path, '?unknown'), REFUSAL)
  assert.equal(await serverRestartProblems(path, false), undefined)
})
