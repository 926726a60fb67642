// A restore of a backup from before two revocations, through both commands and the library.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { restoreBackup } from '../../../src/index.js'
import { freePort } from '../../support/processes/free-port.js'
import { StandaloneSite } from '../../support/tools/standalone-site.js'

const namesIn = (output: string) => Array.from(output.matchAll(/^(\w+) +\w+ +(?:file|cluster)/gm), ([, name]) => name)

describe('a restore of a backup with added credentials', { timeout: 200_000 }, () => {
  const site = new StandaloneSite()
  const inHome = (name: string) => join(site.home, name)
  let node: string
  let server: string
  const as = (name: string, command: string, status = 0) =>
    site.run(`services --server ${server} --credential-file s/${name}.json ${command}`, status)
  const commands = {
    'corosync-node': (dir: string) => `node ${node} --state-dir ${dir} --restore b`,
    'corosync-services': (dir: string) =>
      `services restore b --cluster-name corosync-ts --node-id 1 --state-dir ${dir} --secrets-dir s/node`,
  }

  before(async () => {
    await site.run('services init s --host 127.0.0.1')
    server = `127.0.0.1:${await freePort()}`
    node = `--secrets-dir s/node --listen ${server} --ring-port ${await freePort()} --node-id 1 --nodes 127.0.0.1`
    const first = await site.startNode(`${node} --state-dir first`)
    await as('app', 'set m key value')
    await as('admin', 'backup plain')
    for (const name of ['leaked', 'reports']) await as('admin', `credential add ${name} s/${name}.json --role read`)
    await as('admin', 'backup b')
    await first.stop()
  })
  after(() => site.end())

  for (const [program, restore] of Object.entries(commands)) {
    it(`by ${program} changes nothing until the operator decides, and then revokes the named ones`, async () => {
      const dir = `by-${program}`
      const refusal = await site.run(restore(dir), 1)
      assert.match(refusal, /leaked \(read\), reports \(read\)\. Add --revoke NAME,\.\.\. .* --keep-credentials/)
      assert.match(await site.run(`${restore(dir)} --revoke leaked,typo`, 1), /no credential 'typo'/)
      assert.match(await site.run(`${restore(dir)} --revoke leaked --revoke app`, 1), /--revoke is given twice/)
      assert.match(await site.run(`${restore(dir)} --revoke leaked --keep-credentials`, 1), /contradicts/)
      assert.deepEqual(
        existsSync(inHome(dir)) ? readdirSync(inHome(dir)).filter(name => /services/.test(name)) : [],
        [],
      )

      const printed = namesIn(await site.run(`${restore(dir)} --revoke leaked,app`))
      assert.deepEqual(printed, ['admin', 'reports'])
      const restored = await site.startNode(`${node} --state-dir ${dir}`)
      assert.equal(await as('reports', 'get m key'), 'value\n')
      for (const name of ['leaked', 'app']) assert.match(await as(name, 'get m key', 1), /revoked/)
      assert.deepEqual(namesIn(await as('admin', 'credential list')), printed)
      await restored.stop()
    })

    it(`by ${program} keeps all on request`, async () => {
      const output = await site.run(`${restore(`all-${program}`)} --keep-credentials`)
      assert.deepEqual(namesIn(output).sort(), ['admin', 'app', 'leaked', 'reports'])
    })
  }

  it('says that it cannot list the credentials of init without their file', async () => {
    const output = await site.run('node --state-dir trial --restore b --keep-credentials')
    assert.deepEqual(namesIn(output), ['leaked', 'reports'])
    assert.match(output, /credentials\.json are valid too/)
  })

  it('by restoreBackup needs a third argument, unless the backup is from before the additions', async () => {
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }] }
    const listen = { address: server, secretsDir: inHome('s/node') }
    const restore = (file: string, dir: string, decision?: object) => {
      mkdirSync(inHome(dir), { recursive: true })
      return restoreBackup(inHome(file), { config, listen, stateDir: inHome(dir) }, decision)
    }
    await assert.rejects(restore('b', 'library'), { name: 'BackupError', message: /leaked .* \{ revoke: \[\] \}/ })
    await assert.rejects(restore('b', 'library', { revoke: 'leaked' }), /revoke must be an array/)
    await assert.rejects(restore('b', 'library', { revoked: [] }), /revoked/)
    assert.deepEqual((await restore('b', 'library', { revoke: ['app', 'leaked'] })).credentials, [
      { name: 'admin', role: 'admin', prefix: '', source: 'file' },
      { name: 'reports', role: 'read', prefix: '', source: 'cluster' },
    ])
    assert.equal((await restore('b', 'library-all', { revoke: [] })).credentials.length, 4)
    assert.equal((await restore('plain', 'library-plain')).credentials.length, 2)
  })
})
