// Lookups with the real resolver, each scenario in namespaces of its own, whose name server replies only on request.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { addressesOfName, nameOfAddress } from '../../../../src/runtime/executive/name-service.js'
import { unless } from '../../../support/requirements.js'

const SOURCE = new URL('../../../../src/', import.meta.url).href
const skip = unless('namespaces', 'ip')
/** The resolver waits for 150 s, so a scenario that waits for it fails. */
const SETUP = `ip link set lo up; file=$(mktemp); printf 'nameserver 127.0.0.1\\noptions timeout:30 attempts:5\\n' >$file
  mount --bind $file /etc/resolv.conf; rm $file; exec "$0" --no-warnings --input-type=module -e "$1"`
const PRELUDE = `
  import assert from 'node:assert/strict'
  import { createSocket } from 'node:dgram'
  import { subscribe } from 'node:diagnostics_channel'
  import { once } from 'node:events'
  import { mock } from 'node:test'
  import { addressesOfName, NameLookups } from '${SOURCE}runtime/executive/name-service.js'
  const children = []
  subscribe('child_process', child => children.push(child.process))
  const server = createSocket('udp4').bind(53, '127.0.0.1').unref()
  await once(server, 'listening')
  const held = []
  let answer = (...query) => held.push(query)
  server.on('message', (...query) => answer(...query))
  function replyWith(code) {
    answer = (query, { port }) => {
      const record = code === 0 && query.at(-3) === 1 ? [192, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 127, 0, 0, 7] : []
      query.set([0x85, 0x80 + code, 0, 1, 0, record.length && 1], 2)
      server.send(Buffer.from([...query, ...record]), port)
    }
    for (const query of held.splice(0)) answer(...query)
  }
`

function scenario(title: string, program: string): void {
  it(title, { skip }, async () => {
    const args = ['-nm', 'sh', '-ec', SETUP, process.execPath, PRELUDE + program]
    await assert.doesNotReject(promisify(execFile)('unshare', args, { timeout: 90_000, killSignal: 'SIGKILL' }))
  })
}

describe('host name lookups', () => {
  it('use /etc/hosts for both forward and reverse lookups', async () => {
    const name = await nameOfAddress('127.0.0.1')
    assert.ok((await addressesOfName(name!)).found.includes('127.0.0.1'))
    for (const invalid of ['', 'localhost\0x']) assert.deepEqual((await addressesOfName(invalid)).found, [])
  })

  scenario(
    'wait for a slow resolver, and report the delay',
    `
    mock.timers.enable({ apis: ['setTimeout'] })
    const lines = []
    const result = addressesOfName('slow.test', { warn: line => lines.push(line) })
    await once(server.ref(), 'message')
    mock.timers.tick(210_000)
    replyWith(0)
    assert.deepEqual((await result).found, ['127.0.0.7'])
    assert.match(lines.join(), /Waiting for the resolver to look up 'slow.test'/)
    mock.timers.tick(15_000)
    await once(children[0], 'exit')
    server.close()`,
  )

  scenario(
    'share one helper process, and delay neither each other nor the exit',
    `
    const lookups = new NameLookups(assert.fail)
    for (let i = 0; i < 31; i++) lookups.start('silent' + i + '.test')
    for (let i = 0; i < 10; i++) assert.ok((await addressesOfName('localhost')).found.length > 0)
    assert.equal(children.length, 1)
    lookups.close()`,
  )

  scenario(
    'distinguish a timeout, a failing server and an unknown name',
    `
    assert.match((await addressesOfName('a.test', { timeoutMs: 1 })).failure, /lookup timed out/)
    replyWith(2)
    assert.match((await addressesOfName('b.test')).failure, /name server timed out or failed/)
    replyWith(3)
    assert.deepEqual(await addressesOfName('c.test'), { found: [], failure: undefined })`,
  )

  scenario(
    'survive the death of their helper process',
    `
    const result = addressesOfName('a.test')
    await once(server, 'message')
    children[0].kill('SIGKILL')
    replyWith(0)
    assert.deepEqual((await result).found, ['127.0.0.7'])
    assert.equal(children.length, 2)`,
  )

  scenario(
    'work where no helper process can be started, without retrying the start each time',
    `
    process.execPath = '/nonexistent/node'
    replyWith(0)
    for (let i = 0; i < 5; i++) assert.deepEqual((await addressesOfName('a.test')).found, ['127.0.0.7'])
    assert.equal(children.length, 2)`,
  )

  scenario(
    'for one member do not keep joinCluster from contacting another',
    `
    const { joinCluster } = await import('${SOURCE}index.js')
    const joining = joinCluster({ member: ['silent.test', '127.0.0.2'], memoryOnly: true, waitMs: 1 })
    await assert.rejects(joining, /no reply.*the name lookup timed out .silent.test/)`,
  )
})
