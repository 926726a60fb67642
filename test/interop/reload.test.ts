// A reload on live rings of C daemons and ours: what changes on every node, what cannot, and what a broken file leaves
// alone. The text of the tools and the order of the map's changes are the business of tools.test.ts.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { EditedRing, token, withoutNode } from '../support/testbed/edited-ring.js'
import { type DaemonKind, ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const RINGS = ringsOfOurs(['ours', 'c', 'ours'], ['c', 'ours', 'c'])
const CFGTOOL = fileURLToPath(new URL('../../../bin/corosync-cfgtool', import.meta.url))
const SETTLE_MS = 20_000
const TOKEN_MS = 1000

for (const kinds of RINGS) {
  describe(`a configuration reload on ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let ring: EditedRing
    let original: string[]
    before(async () => {
      ring = new EditedRing(await ServiceCluster.form(kinds))
      original = ring.cluster.nodes.map(node => readFileSync(ring.cluster.host(node).configFile, 'utf8'))
    })
    after(() => ring?.cluster.down())

    const restore = () => {
      for (const [i, node] of ring.cluster.nodes.entries()) {
        writeFileSync(ring.cluster.host(node).configFile, original[i] ?? '')
      }
    }
    // C daemons lose lines of their logs while they reload, now and then: only their maps are looked at.
    const ours = ([...kinds.entries()] as [number, DaemonKind][]).flatMap(([i, kind]) =>
      kind === 'ours' ? [i + 1] : [],
    )

    it('changes the token timeout on every node, without a new ring', async () => {
      const rings = () => ring.cluster.log(2).match(/A new membership/g)?.length
      const before = rings()
      ring.edit(text => token(text, '2000').replace(/ *consensus: .*\n/, ''))
      assert.equal(await ring.reload(2), 0)
      await ring.expect('runtime.config.totem.token', '2000')
      await ring.expect('runtime.config.totem.token_retransmit', '476')
      await ring.expect('runtime.config.totem.consensus', '2400')
      assert.equal(rings(), before)
    })

    it('makes the next token loss be detected with the new token timeout', async () => {
      const cluster = ring.cluster
      cluster.partition([1, 2], [3])
      const pattern = /token timed out \((\d+)ms\)/
      await until('the loss of the token', SETTLE_MS, () => (pattern.test(cluster.log(1)) ? true : undefined))
      assert.equal(pattern.exec(cluster.log(1))?.[1], '2000')
      await cluster.settled([1, 2])
      cluster.heal()
      await cluster.settled()
    })

    it('changes expected votes', async () => {
      ring.edit(text =>
        text.replace('provider: corosync_votequorum', 'provider: corosync_votequorum\n  expected_votes: 5'),
      )
      assert.equal(await ring.reload(), 0)
      await ring.quorum(/^Expected votes: +5$/m)
      await ring.quorum(/^Quorum: +3 +$/m)
      restore()
      assert.equal(await ring.reload(), 0)
      await ring.expect('runtime.config.totem.token', String(TOKEN_MS))
    })

    it('changes the logging settings', async () => {
      const subsystem = '  logger_subsys {\n    subsys: CFG\n    debug: on\n  }\n'
      ring.edit(text => text.replace('timestamp: hires\n', `timestamp: hires\n${subsystem}`))
      assert.equal(await ring.reload(3), 0)
      await ring.expect('logging.logger_subsys.CFG.debug', 'on')
      restore()
      ring.edit(text => text.replace('timestamp: hires\n', 'timestamp: off\n  debug: on\n'))
      assert.equal(await ring.reload(3), 0)
      await ring.expect('logging.debug', 'on')
      // Check the log lines of a reload with debug logging enabled.
      assert.equal(await ring.reload(3), 0)
      for (const node of ours) {
        await until(`debug lines without time on node ${node}`, SETTLE_MS, () =>
          /^\[\d+\] \S+ corosync ?debug +\[VOTEQ *\] Reading configuration/m.test(ring.cluster.log(node))
            ? true
            : undefined,
        )
      }
      restore()
      assert.equal(await ring.reload(3), 0)
      await ring.expect('logging.debug', undefined)
    })

    it('can remove a node from the ring, and a second reload readmits the node', async () => {
      ring.edit(text => withoutNode(text, 3), [1, 2])
      assert.equal(await ring.reload(), 0)
      await ring.expect('nodelist.node.2.nodeid', undefined, [1, 2])
      await ring.cluster.settled([1, 2])
      assert.deepEqual(await ring.cluster.host(1).joinedNodes(), [1, 2])
      const { code } = await ring.cluster.host(1).run('corosync-cfgtool', ['-a', '3'])
      assert.equal(code, 1)
      restore()
      assert.equal(await ring.reload(), 0)
      await ring.cluster.settled()
      assert.deepEqual(await ring.cluster.host(1).joinedNodes(), [1, 2, 3])
    })

    it("propagates a node's config_version to the other members", async () => {
      ring.edit(text => text.replace('version: 2\n', 'version: 2\n  config_version: 7\n'), [2])
      assert.equal(await ring.reload(), 0)
      await ring.expect('runtime.members.2.config_version', '7')
      await ring.expect('runtime.members.1.config_version', '0')
      restore()
      assert.equal(await ring.reload(), 0)
    })

    it('ignores settings that cannot change at run time, and logs them', async () => {
      ring.edit(text =>
        text.replace('cluster_name: testbed', 'cluster_name: other').replace('transport: udpu', 'transport: udp'),
      )
      assert.equal(await ring.reload(), 0)
      for (const node of ours) {
        for (const key of ['totem.cluster_name', 'totem.transport']) {
          const line = `Modified entry '${key}' in corosync.conf cannot be changed at run-time`
          await until(
            `"${line}" on node ${node}`,
            SETTLE_MS,
            () => (ring.cluster.log(node).includes(line) ? true : undefined),
            () => ring.cluster.log(node).slice(-3000),
          )
        }
      }
      await ring.expect('totem.cluster_name', 'testbed')
      await ring.expect('totem.transport', 'udpu')
      restore()
      assert.equal(await ring.reload(), 0)
    })

    it('changes nothing on a node whose file is broken, while the other nodes apply their files', async () => {
      const before = await ring.cluster.host(1).cmap('totem.')
      ring.edit(text => token(text, '1500'))
      ring.edit(text => token(text, '2s'), [1])
      assert.equal(await ring.reload(1), 7)
      await ring.expect('runtime.config.totem.token', '1500', [2, 3])
      assert.equal(await ring.key(1, 'runtime.config.totem.token'), String(TOKEN_MS))
      assert.deepEqual(await ring.cluster.host(1).cmap('totem.'), before)
      if (ours.includes(1)) {
        await ring.cluster.logs(1, /Unable to reload config file: parser error: .*"2s" was given/)
        // The C daemon fails to clear this flag.
        await ring.expect('config.totemconfig_reload_in_progress', '0', [1])
      }
      restore()
      assert.equal(await ring.reload(2), 0)
      await ring.expect('runtime.config.totem.token', String(TOKEN_MS))
    })

    it('fails if the file parses but has an invalid value', async () => {
      ring.edit(text => text.replace(/token: \S+/, '$&\n  token_warning: 200'), [1])
      assert.equal(await ring.reload(1), 7)
      assert.equal(await ring.key(1, 'runtime.config.totem.token_warning'), '75')
      await ring.expect('config.reload_status', '7', [1])
      restore()
      assert.equal(await ring.reload(1), 0)
      await ring.expect('config.reload_status', '1', [1])
    })

    it('that fails makes our corosync-cfgtool print the reason, if the daemon stores it in cmap', async () => {
      const ourTool = () => ring.cluster.host(1).run(process.execPath, [CFGTOOL, '-R'])
      // Debian's daemon is older than this key: it keeps what a client writes, as if it had failed in part.
      const reason = ['config.reload_error_message', 'str', 'Failed to set knet ping timers']
      if (ours.includes(1)) ring.edit(text => token(text, 'long'), [1])
      else await ring.cluster.host(1).run('corosync-cmapctl', ['-s', ...reason])
      const { code, stdout } = await ourTool()
      assert.match(stdout, /^ERROR from reload: (Failed to set knet ping timers|Unable to reload config file)/m)
      assert.equal(code, 1)
      restore()
      if (!ours.includes(1)) await ring.cluster.host(1).run('corosync-cmapctl', ['-d', reason[0]!])
      assert.equal((await ourTool()).code, 0)
    })

    it('succeeds every time when it is requested concurrently on all nodes', async () => {
      const orders = Array.from({ length: 12 }, (_, i) => ring.reload((i % 3) + 1))
      assert.deepEqual(
        (await Promise.all(orders)).filter(code => code !== 0),
        [],
      )
      await ring.expect('config.totemconfig_reload_in_progress', '0')
    })
  })
}

describe('a user in a uidgid section', { skip: interopSkip() }, () => {
  it('is admitted after a reload adds the section, and refused after a reload removes it', async t => {
    if (!RINGS.some(kinds => kinds.includes('ours'))) return t.skip('needs our daemon')
    const ring = new EditedRing(await ServiceCluster.form(['ours']))
    try {
      const host = ring.cluster.host(1)
      const asNobody = async () =>
        (await host.run('setpriv', ['--reuid=65534', '--regid=65534', '--clear-groups', 'corosync-cmapctl', 'totem.']))
          .code
      assert.notEqual(await asNobody(), 0)
      ring.edit(text => `${text}uidgid {\n  uid: 65534\n}\n`)
      assert.equal(await ring.reload(), 0)
      assert.equal(await asNobody(), 0)
      ring.edit(text => text.replace(/uidgid \{[^}]*\}\n/, ''))
      assert.equal(await ring.reload(), 0)
      assert.notEqual(await asNobody(), 0)
    } finally {
      await ring.cluster.down()
    }
  })
})

describe('Totem timers that are set through cmap', { skip: interopSkip() }, () => {
  it('apply at once, and revert to their defaults when their keys are deleted', async t => {
    if (!RINGS.some(kinds => kinds.includes('ours'))) return t.skip('needs our daemon')
    const ring = new EditedRing(await ServiceCluster.form(['ours', 'c']))
    try {
      const host = ring.cluster.host(1)
      await host.run('corosync-cmapctl', ['-s', 'totem.token', 'u32', '1500'])
      assert.equal(await ring.key(1, 'runtime.config.totem.token'), '1500')
      await host.run('corosync-cmapctl', ['-d', 'totem.token'])
      assert.equal(await ring.key(1, 'runtime.config.totem.token'), '3000')
      await host.run('corosync-cmapctl', ['-s', 'totem.token', 'u32', '20'])
      assert.equal(await ring.key(1, 'runtime.config.totem.token'), '3000')
      await ring.cluster.logs(1, /error .*parse error in config: The token timeout parameter \(20 ms\)/)
    } finally {
      await ring.cluster.down()
    }
  })
})
