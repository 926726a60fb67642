// Names of nodes while the name server is silent: those in /etc/hosts resolve at once, at the start and in a reload.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SHORT_TIMERS } from '../support/testbed/combination.js'
import { type Host, interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const bin = (name: string) => fileURLToPath(new URL(`../../../bin/${name}`, import.meta.url))
/** A look-up that waits for the silent server takes 10 s. */
const AT_ONCE_MS = 8000

describe('with an unresponsive DNS server', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let host: Host

  before(async () => {
    testbed = await Testbed.create({ hosts: 2 })
    testbed.configure({ transport: 'knet', totem: SHORT_TIMERS })
    host = testbed.host(1)
    // The server is the other host, which drops what it is asked.
    testbed
      .host(2)
      .network(
        'nft',
        ['-f', '-'],
        'table ip f { chain c { type filter hook input priority 0; udp dport 53 drop; }; }\n',
      )
    const files = {
      hosts: '127.0.0.1 localhost\n10.77.0.1 first.test\n10.77.0.2 second.test\n',
      'resolv.conf': 'nameserver 10.77.0.2\n',
    }
    for (const [name, text] of Object.entries(files)) {
      const path = join(testbed.directory, name)
      writeFileSync(path, text)
      const { code, stderr } = await host.run('mount', ['--bind', path, `/etc/${name}`])
      assert.equal(code, 0, stderr)
    }
    const text = readFileSync(host.configFile, 'utf8')
    writeFileSync(host.configFile, text.replace('10.77.0.1', 'first.test').replace('10.77.0.2', 'second.test'))
  })
  after(() => testbed?.down())

  it('a configuration whose host names are in /etc/hosts loads without delay', async () => {
    const began = performance.now()
    const { code, stdout, stderr } = await host.run(bin('corosync'), ['-t', '-c', host.configFile], 60_000)
    const took = performance.now() - began
    assert.equal(code, 0, stdout + stderr)
    assert.ok(took < AT_ONCE_MS, `${took} ms`)
  })

  it('a running daemon reloads a configuration with names from /etc/hosts without delay', async () => {
    host.start([bin('corosync')])
    await until(
      'a ring',
      30_000,
      async () => ((await host.joinedNodes()).join() === '1' ? true : undefined),
      () => host.daemon!.stderr + host.log().slice(-2000),
    )
    const began = performance.now()
    const { code, stdout, stderr } = await host.run('corosync-cfgtool', ['-R'], 60_000)
    const took = performance.now() - began
    assert.equal(code, 0, stdout + stderr)
    assert.ok(took < AT_ONCE_MS, `${took} ms`)
  })
})
