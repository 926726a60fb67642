// Events of C programs on the stock libraries, beside daemons of either kind: when they are there, and how fast they
// follow.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { compileClient } from '../support/testbed/clients.js'
import { ringsOfOurs, ringTitle, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip } from '../support/testbed/testbed.js'

const TRIES = 100
const PROGRAM_MS = 120_000

for (const kinds of ringsOfOurs(['ours', 'ours', 'ours'])) {
  describe(`events for C library clients on ${ringTitle(kinds)}`, { skip: interopSkip() }, () => {
    let cluster: ServiceCluster

    async function run(path: string, ...args: readonly (number | string)[]): Promise<string> {
      const { code, stdout, stderr } = await cluster.host(1).run(path, args.map(String), PROGRAM_MS)
      assert.equal(code, 0, stdout + stderr)
      return stdout
    }

    before(async () => {
      cluster = await ServiceCluster.form(kinds, { transport: 'udpu' })
    })
    after(() => cluster?.down())

    it('are ready to dispatch as soon as the call that caused them returns', async () => {
      const lines = (await run(compileClient('at-once', ['quorum', 'votequorum', 'cmap']), TRIES)).trim().split('\n')
      assert.equal(lines.length, 4)
      for (const line of lines) assert.match(line, new RegExp(` ${TRIES}$`))
    })

    it('keep up with a client that sends large messages and dispatches pending events after each', async () => {
      const path = compileClient('keep-up', ['cpg'])
      for (const [bytes, count] of [
        [300_000, 200],
        [1_000_000, 60],
      ] as const) {
        const [sent = 0, got = 0] = (await run(path, bytes, count)).split(' ').map(Number)
        assert.equal(sent, count)
        assert.ok(sent - got < count / 4, `${sent - got} of ${count} messages of ${bytes} bytes are still to come`)
      }
    })

    it('are queued for a client that dispatches only after it has sent all its messages', async () => {
      assert.equal(await run(compileClient('keep-up', ['cpg']), 1_000_000, 300, 'later'), '300 300\n')
    })
  })
}
