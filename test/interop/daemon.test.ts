// Our daemon as an administrator starts it, in a ring with C daemons: it joins, leaves cleanly and comes back.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Host, interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const OURS =
  process.env.INTEROP_OURS === 'c' ? 'corosync' : fileURLToPath(new URL('../../../bin/corosync', import.meta.url))
const FORMATION_MS = 15_000

async function hasMembers(testbed: Testbed, host: Host, members: string): Promise<void> {
  let last = ''
  await until(
    `host ${host.index} to have members ${members}`,
    FORMATION_MS,
    async () => {
      for (const { index, daemon } of testbed.hosts)
        if (daemon && !daemon.running && daemon.result !== 0)
          throw new Error(`the daemon on host ${index} ended (${daemon.result}): ${daemon.stderr}`)
      last = (await host.joinedNodes()).join(' ')
      return last === members ? true : undefined
    },
    () => last || host.log().slice(-1000),
  )
}

/** Waits for the line that both engines log for a new ring. */
async function logsRing(host: Host, count: number): Promise<void> {
  const pattern = /\[TOTEM *\] A new membership \([0-9a-f]+\.[0-9a-f]+\) was formed\. Members/g
  await until(
    `host ${host.index} to log a membership`,
    FORMATION_MS,
    () => ((host.log().match(pattern) ?? []).length >= count ? true : undefined),
    () => `${host.daemon?.stderr ?? ''}${host.log().slice(-2000)}`,
  )
}

describe('our daemon in a ring with two C daemons', { skip: interopSkip() }, () => {
  let testbed: Testbed
  before(async () => {
    testbed = await Testbed.create({ hosts: 3 })
    // The default timers. Each new ring restarts the timer of the C daemon's pause check, so with a short token timeout
    // three quick rings look like a pause, and it discards the leave message.
    testbed.configure({ transport: 'udpu' })
    testbed.host(1).start()
    testbed.host(2).start([OURS])
    testbed.host(3).start()
  })
  after(() => testbed?.down())

  it('is listed as a member by the C daemons', async () => {
    await hasMembers(testbed, testbed.host(1), '1 2 3')
    await hasMembers(testbed, testbed.host(3), '1 2 3')
    await logsRing(testbed.host(2), 1)
  })

  it('leaves the ring cleanly on SIGTERM, and exits with 0', async () => {
    const began = performance.now()
    assert.equal(await testbed.host(2).daemon!.stop('SIGTERM'), 0)
    await hasMembers(testbed, testbed.host(1), '1 3')
    // The other nodes must learn of the departure from the leave message, not from the token timeout.
    assert.match(testbed.host(1).log(), /Members left: 2|left: 2/)
    assert.doesNotMatch(testbed.host(1).log(), /Failed to receive the leave message\. failed: 2/)
    assert.ok(performance.now() - began < FORMATION_MS)
  })

  it('rejoins the ring when it is restarted', async () => {
    testbed.host(2).start([OURS])
    await hasMembers(testbed, testbed.host(1), '1 2 3')
  })
})
