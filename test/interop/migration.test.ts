// The steps of docs/how-to/migrate.md, beside C daemons of 3.1 whose file is silent on encryption and whose key is
// unused. This clone stands in for the unpacked package.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { PageShell } from '../support/testbed/page-shell.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'

const WAIT_MS = 60_000
const step = (name: string) =>
  exampleOf('docs/how-to/migrate.md', name).replaceAll(/^dpkg-deb .*\n|\/tmp\/try\/usr\/lib\/corosync-ts\//gm, '')

describe('the migration of an unencrypted cluster of corosync 3.1', { skip: interopSkip(), timeout: 300_000 }, () => {
  let testbed: Testbed
  let shells: PageShell[]
  let migrated: PageShell

  async function shows(command: string, pattern: RegExp): Promise<void> {
    let output = ''
    const matches = async () => {
      output = await migrated.run(`${command} 2>&1 || true`)
      return pattern.test(output) || undefined
    }
    await until(`${pattern} from ${command}`, WAIT_MS, matches, () => output)
  }

  before(async () => {
    testbed = await Testbed.create({ hosts: 3 })
    testbed.configure({ transport: 'default', defaultCrypto: true })
    shells = await Promise.all(testbed.hosts.map(host => PageShell.create(host)))
    migrated = shells[2]!
    await Promise.all(shells.map(shell => shell.run('cp corosync.conf /etc/corosync')))
    for (const shell of shells.slice(0, 2)) shell.spawn('exec /usr/sbin/corosync -f')
  })
  after(() => testbed?.down())

  it('is refused without a key, with both remedies', async () => {
    assert.match(
      await migrated.run('corosync -t 2>&1 || echo "status $?"'),
      /corosync-keygen.*"secauth: off".*status 8/s,
    )
  })

  it('leaves a node alone that skips the first step, and names the missing line', async () => {
    await migrated.run('corosync-keygen')
    const daemon = migrated.spawn('exec corosync -f')
    const line = /not encrypted, but those of this node are.*"secauth: off"/
    await until('the advice in the log', WAIT_MS, () => line.exec(migrated.host.log()) ?? undefined)
    await shows('corosync-explain', /not encrypt.*"secauth: off"/)
    await migrated.run('corosync-cfgtool -H')
    await daemon.exited
  })

  it('joins the C nodes after the steps of the guide', async () => {
    assert.match(await migrated.run(`set +e\n${step('encryption')}echo "status $?"`), /\n {2}secauth: off\n.*status 1/s)
    for (const shell of shells) await shell.run(step('secauth-off'))
    assert.equal(await migrated.run(step('encryption')), '')
    await migrated.run(step('check'))
    migrated.spawn('exec corosync -f')
    await shows(`{ ${step('verify')} }`, /Nodes: +3\n.*Quorate: +Yes/s)
    await shells[0]!.run('/usr/sbin/corosync -t')
  })
})
