// What the log of a real daemon says about its own source, and about packets of other generations.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { securedDatagrams } from '../../support/captures/legacy-captures.js'
import { READY, SingleDaemon } from '../../support/daemon/single-daemon.js'
import { unless } from '../../support/requirements.js'

const skip = unless('binding')
const SENDER = '127.0.0.2'

async function started(t: TestContext, options: Parameters<typeof SingleDaemon.start>[1]): Promise<SingleDaemon> {
  const daemon = await SingleDaemon.start(`corosync-log-${process.pid}-`, options)
  t.after(() => daemon.end())
  await daemon.child.until(READY)
  return daemon
}

describe('a daemon with the logging options fileline and function_name', { skip }, () => {
  it('prints the module, function and line of each log call, in both threads', async t => {
    const { child } = await started(t, { more: 'logging {\nfileline: on\nfunction_name: on\n}\n' })
    for (const [folder, origin, text] of [
      ['daemon', 'start.ts:banner', 'Corosync built-in features'],
      ['engine/node', 'totem-log.ts:write', 'A new membership'],
    ] as const) {
      const line = new RegExp(`\\] ${origin}:(\\d+) ${text}`).exec(child.stderr)?.[1]
      assert.ok(line !== undefined, child.stderr)
      const module = readFileSync(new URL(`../../../../src/${folder}/${origin.split(':')[0]}`, import.meta.url), 'utf8')
      assert.match(
        module
          .split('\n')
          .slice(Number(line) - 1)
          .join('\n'),
        new RegExp(`^.*log\\([^)]*${text}`),
      )
    }
    for (const line of child.stderr.split('\n').slice(0, -1)) assert.match(line, /\] [\w-]+\.ts:\S+:\d+ /)
  })
})

describe('packets of another protocol version', { skip }, () => {
  for (const [title, totem, capture, wire] of [
    ['a udpu node', 'block_unlisted_ips: no', 'legacy24-crypto-aes128-sha512-2n', '2.4'],
    ['a udpu node that does not list the sender', '', 'legacy14-secauth-nss-2n', '1.4'],
    ['a knet node', 'transport: knet', 'legacy24-udpu-member-2n', '2.4'],
    ['a node on the 1.4 protocol', 'wire: 1.4\nsecauth: off', 'legacy24-udpu-member-2n', '2.4'],
  ] as const) {
    it(`cause ${title} to suggest the setting "wire: ${wire}" in its log`, async t => {
      const { folder, child } = await started(t, {
        totem,
        node: 'name: seven\n}\nnode {\nnodeid: 8\nname: eight\nring0_addr: 127.0.0.8',
      })
      const port = Number(/mcastport: (\d+)/.exec(readFileSync(join(folder, 'corosync.conf'), 'utf8'))?.[1])
      const socket = createSocket('udp4').bind(0, SENDER)
      t.after(() => socket.close())
      await once(socket, 'listening')
      for (const { bytes } of securedDatagrams(capture).slice(0, 20)) socket.send(bytes, port, '127.0.0.1')
      await child.until(new RegExp(`Ignoring packets from ${SENDER}, .* set "wire: ${wire}"`))
    })
  }
})
