// `corosync-services credential update`, which changes a credential file without a server.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { createAuthority } from '../../../../src/cli/services/certificates.js'
import { createSecrets } from '../../../../src/cli/services/init.js'
import { servicesTool } from '../../../../src/cli/services.js'
import { runTool } from '../../../support/tools/run-tool.js'

const folder = mkdtempSync(join(tmpdir(), 'corosync-update-'))
const [app, bundle] = [join(folder, 'app.json'), join(folder, 'bundle.pem')]
const update = (...args: string[]) => runTool(servicesTool, ['credential', 'update', ...args])
const read = () => JSON.parse(readFileSync(app, 'utf8'))
createSecrets(folder, [{ host: 'old', port: 5410 }])
after(() => rmSync(folder, { recursive: true }))

describe('corosync-services credential update', () => {
  it('replaces the server list, and keeps the other fields and the file mode', async () => {
    const before = { ...read(), comment: 'shop' }
    writeFileSync(app, JSON.stringify(before))
    const { mode } = statSync(app)
    assert.equal((await update(app, '--hosts', 'a, b:6000')).exit, '0')
    assert.deepEqual(read(), { ...before, servers: ['a', 'b:6000'] })
    assert.equal(statSync(app).mode, mode)
  })

  it('replaces the CA certificates, and copies no private key', async () => {
    const before = read()
    const { certificate, key } = createAuthority()
    writeFileSync(bundle, before.ca + key + certificate)
    assert.equal((await update(app, '--ca-file', bundle)).exit, '0')
    assert.deepEqual(read(), { ...before, ca: before.ca + certificate })
  })

  it('leaves the file unchanged if an argument is invalid', async () => {
    const before = read()
    for (const [args, message] of [
      [[app], /needs --hosts or --ca-file/],
      [[app, '--hosts', ''], /a server must be/],
      [[app, '--hosts', 'a,'], /a server must be/],
      [[app, '--hosts', 'c', '--ca-file', join(folder, 'ca.key')], /cannot use --ca-file/],
      [[app, '--hosts', 'c', '--server', 'd'], /connects to no server/],
      [[join(folder, 'absent.json'), '--hosts', 'c'], /cannot use the credential file/],
      [[join(folder, 'node/credentials.json'), '--hosts', 'c'], /cannot use the credential file/],
    ] as const) {
      const { exit, stderr } = await update(...args)
      assert.equal(exit, '1')
      assert.match(stderr, message)
    }
    assert.deepEqual(read(), before)
  })
})
