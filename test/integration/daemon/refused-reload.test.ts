// Reloads that a real daemon cannot apply: what corosync-cfgtool reports, and what the map shows afterwards.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { knetDaemon, type Lines, opensslPolicy, WAIT_MS } from '../../support/daemon/knet-daemon.js'
import { unless } from '../../support/requirements.js'

const ERROR_KEY = 'config.reload_error_message'

describe('a configuration reload that cannot be applied', { skip: unless('binding') }, () => {
  it('changes nothing, and its cause is reported until a later reload succeeds', async t => {
    const { start, reload, tool } = await knetDaemon(t, opensslPolicy('nodejs_conf', 'approved=yes'))
    const daemon = await start({})
    const settings = async () => (await tool('corosync-cmapctl', 'totem.', 'nodelist.', 'runtime.config.')).output
    const before = await settings()
    const causes: readonly (readonly [Lines, RegExp])[] = [
      [{ totem: 'join: soon' }, /Unable to reload config file: parser error: /],
      [{ totem: 'token_warning: 101' }, /Configuration is not valid: /],
      [{ totem: 'remove_slow_nodes: auto' }, /Configuration is not valid: .*"auto" is only for embedded nodes/],
      [{ totem: 'crypto_hash: sha384' }, /Cannot use the new encryption settings: .* does not support sha384/],
      [{ link: 'knet_pong_count: 256' }, /Cannot use the new knet settings: .*knet_pong_count is 256/],
    ]
    for (const [lines, cause] of causes) {
      const { code, output } = await reload({ ...lines, totem: `token: 4321\n${lines.totem ?? ''}` })
      assert.match(output, new RegExp(`^ERROR from reload: ${cause.source}.* - see syslog for more information$`, 'm'))
      assert.doesNotMatch(output, /Done/)
      assert.equal(code, 1)
      await daemon.until(cause, WAIT_MS)
    }
    const set = await tool('corosync-cmapctl', '-s', 'totem.remove_slow_nodes', 'str', 'auto')
    assert.match(`${set.code} ${set.output}`, /^1 .*"auto" is only for embedded nodes/)
    assert.equal(await settings(), before)

    assert.deepEqual(await reload({ totem: 'token: 4321' }), { code: 0, output: 'Reloading corosync.conf...\nDone\n' })
    assert.match(await settings(), /^runtime\.config\.totem\.token \(u32\) = 4321$/m)
    assert.equal((await tool('corosync-cmapctl', ERROR_KEY)).output, '')
  })
})
