// The limit of 384 nodes, as the daemon, its tools and the library show it. One node runs; the others are only listed,
// with loopback addresses.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { cfgtool } from '../../src/cli/cfgtool.js'
import { cmapctl } from '../../src/cli/cmapctl.js'
import { explain } from '../../src/cli/explain.js'
import { quorumtool } from '../../src/cli/quorumtool.js'
import type { Tool } from '../../src/cli/tool.js'
import { ConfigurationError, startNode } from '../../src/index.js'
import { callTool } from '../support/daemon/call-tool.js'
import { READY } from '../support/daemon/single-daemon.js'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'

const TOO_MANY = /The nodelist has 385 nodes; a ring can have 384/
const ENVIRONMENT = { PATH: process.env.PATH, COROSYNC_IPC_PREFIX: `corosync-limit-${process.pid}-` }

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)
const addressOf = (id: number, link = 0): string => `127.${link}.${id >> 7}.${id & 127}`

async function call(tool: Tool, ...args: string[]) {
  const { code, stdout, stderr } = await callTool(ENVIRONMENT, tool, args)
  return { code, output: stdout + stderr }
}

async function site(t: TestContext, transport: string, links: number) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-limit-'))
  const file = join(folder, 'corosync.conf')
  const port = await freePort()
  const children: Child[] = []
  t.after(async () => {
    await Promise.all(children.map(child => child.stop()))
    rmSync(folder, { recursive: true })
  })
  // Pings and merge checks on 3000 dead links would keep the daemon busy.
  const pings = transport === 'knet' ? 'knet_ping_interval: 100000\nknet_ping_timeout: 200000\n' : ''
  const perLink = (text: (link: number) => string) => Array.from({ length: links }, (_, link) => text(link)).join('')
  const node = (id: number) =>
    `node {\nnodeid: ${id}\nname: n${id}\n${perLink(link => `ring${link}_addr: ${addressOf(id, link)}\n`)}}\n`
  const list = (ids: readonly number[]) =>
    writeFileSync(
      file,
      `totem {\nversion: 2\nsecauth: off\ntransport: ${transport}\nmerge: 100000\n` +
        `${perLink(link => `interface {\nlinknumber: ${link}\nmcastport: ${port}\n${pings}}\n`)}}\n` +
        `nodelist {\n${ids.map(node).join('')}}\nquorum {\nprovider: corosync_votequorum\n}\n` +
        `uidgid {\nuid: ${process.getuid?.()}\n}\nsystem {\nstate_dir: ${folder}\nsched_rr: no\n}\n` +
        'logging {\nto_syslog: no\n}\n',
    )
  const run = (program: string, ...args: string[]): Child => {
    const path = fileURLToPath(new URL(`../../../bin/${program}`, import.meta.url))
    const child = new Child(process.execPath, [path, ...args], { env: ENVIRONMENT })
    children.push(child)
    return child
  }
  const tool = async (program: string, ...args: string[]) => {
    const child = run(program, ...args)
    return { code: (await child.ended).code, output: child.stdout + child.stderr }
  }
  return { file, list, tool, start: () => run('corosync', '-f', '-c', file, '-l', join(folder, 'pid')) }
}

describe('the limit of 384 nodes', { skip: unless('binding') }, () => {
  it('makes `corosync -t` and the daemon reject a longer nodelist', async t => {
    const { file, list, tool, start } = await site(t, 'knet', 1)
    list(upTo(384))
    assert.equal((await tool('corosync', '-t', '-c', file)).code, 0)
    list(upTo(385))
    const { code, output } = await tool('corosync', '-t', '-c', file)
    assert.equal(code, 8)
    assert.match(output, TOO_MANY)
    const daemon = start()
    assert.equal((await daemon.ended).code, 8)
    assert.match(daemon.stderr, TOO_MANY)
  })

  it('makes startNode reject a longer node list', async () => {
    const port = await freePort()
    const nodes = (count: number) => upTo(count).map(nodeId => ({ nodeId, address: addressOf(nodeId) }))
    await (await startNode({ config: { nodeId: 1, nodes: nodes(384), port } })).close()
    await assert.rejects(
      startNode({ config: { nodeId: 1, nodes: nodes(385), port } }),
      error => error instanceof ConfigurationError && TOO_MANY.test(error.message),
    )
  })

  for (const [transport, links] of [
    ['udpu', 1],
    ['knet', 8],
  ] as const) {
    it(`rejects a reload that adds a 385th node, but not a reload that replaces nodes (${transport}, ${links === 1 ? 'one link' : 'several links'})`, async t => {
      const { list, start } = await site(t, transport, links)
      list(upTo(384))
      const daemon = start()
      await daemon.until(READY)

      list(upTo(385))
      assert.match((await call(cfgtool, '-R')).output, /CS_ERR_INVALID_PARAM/)
      await daemon.until(TOO_MANY)
      assert.match((await call(quorumtool, '-s')).output, /Expected votes: +384\n/)

      assert.match((await call(explain, 'timers')).output, /the minimum for 384 nodes/)

      list([...upTo(381), 501, 502, 503])
      assert.equal((await call(cfgtool, '-R')).code, 0)
      if (transport === 'udpu') await daemon.until(new RegExp(`adding new UDPU member \\{${addressOf(503)}`))
      const lastLink = 'stats.knet.node503.link7.enabled'
      const hasLinks = async () =>
        (await call(cmapctl, '-m', 'stats', '-g', lastLink)).output.includes(`${lastLink} (u8) = 1`)
      if (transport === 'knet') await eventually('the links of the last new node', hasLinks)
      assert.doesNotMatch(daemon.stderr, /too many members/)
    })
  }
})
