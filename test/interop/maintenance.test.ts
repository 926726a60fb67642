// docs/how-to/maintenance.md on real daemons: a client sends requests to Redis on a floating address while corosync
// stops on all nodes. A second service has the other component types; systemd units are in the systemd campaign.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { ADDRESS, CLIENT, RedisSite } from '../support/failover/redis-site.js'
import { type HostProcess, interopSkip, until } from '../support/testbed/testbed.js'

const WAIT_MS = 120_000
const OTHER_SERVICE = `service = other {
nodes = n1 n2 n3
component = agent {
ocf = heartbeat:Dummy state=/run/dummy
stop_timeout = 3000
}
component = script {
start = /bin/sh -c 'setsid sleep 1000 & echo $! >/run/script'
stop = /bin/rm /run/script
monitor = /usr/bin/test -e /run/script
stop_timeout = 3000
}
component = talker {
run = /bin/sh -c 'echo $$ >/run/talker; while echo still running; do sleep 0.2; done'
}
}
`
/** Changes if a component of the other service restarts, and fails if one has stopped. */
const OTHER_IDENTITY =
  'stat -c %y /run/dummy; for each in $(cat /run/script /run/talker); do kill -0 $each; echo $each; done'

describe("the availability manager's maintenance mode", { skip: interopSkip() }, () => {
  let site: RedisSite
  let active: number
  let client: HostProcess
  let firstDaemon: HostProcess
  let identity: string

  const output = async (node: number, script: string): Promise<string> => (await site.sh(node, script)).stdout
  const waitFor = (what: string, isMet: () => boolean | Promise<boolean>): Promise<true> =>
    until(
      what,
      WAIT_MS,
      async () => (await isMet()) || undefined,
      () => site.logs(),
    )
  const succeeds = (node: number, script: string): Promise<true> =>
    waitFor(script, async () => (await site.host(node).run('sh', ['-ec', script])).code === 0)
  const isPermanent = async (): Promise<boolean> =>
    /valid_lft forever/.test(await output(active, `ip address show to ${ADDRESS}`))
  const standby = (): number => (active % 3) + 1

  async function stopDaemon(node: number, signal: NodeJS.Signals): Promise<void> {
    site.host(node).daemon!.signal(signal)
    const { child } = site.host(node).daemon!
    await waitFor('the daemon to exit', () => (child.exitCode ?? child.signalCode) !== null)
    await succeeds(node, '! pgrep -x corosync-amf')
  }

  async function moreOutput(process: HostProcess): Promise<void> {
    const { length } = process.stdout
    await waitFor('more output', () => process.stdout.length > length + 30 || !process.running)
    assert.ok(process.running, process.stderr)
  }

  before(async () => {
    site = await RedisSite.create('three nodes')
    site.describe(`startup_timeout = ${WAIT_MS}\n${OTHER_SERVICE}`)
    site.start()
    active = await site.serving()
    for (const name of ['redis', 'other'])
      await waitFor(name, () => site.host(active).log().includes(`active for instance ${name}`))
    firstDaemon = site.host(active).daemon!
    identity = await output(active, OTHER_IDENTITY)
    // Each request has a new connection. The counter is in memory only.
    const loop = `while REDISCLI_AUTH=change-me redis-cli -h ${ADDRESS} incr requests; do sleep 0.05; done`
    client = site.host(CLIENT).spawn('sh', ['-c', loop])
    await moreOutput(client)
  })
  after(() => site?.down())

  it('keeps services running and writing output while no node runs corosync', async () => {
    assert.equal(await isPermanent(), false)
    assert.match(await output(standby(), 'corosync-amf maintenance on'), /redis is in maintenance mode/)
    assert.equal(await isPermanent(), true)
    await Promise.all(site.nodes.map(node => stopDaemon(node, node === standby() ? 'SIGKILL' : 'SIGTERM')))
    await Promise.all([moreOutput(client), moreOutput(firstDaemon)])
    assert.equal(await output(active, OTHER_IDENTITY), identity)
  })

  it('cannot be turned off while a node that has left cleanly is still missing', async () => {
    await site.sh(standby(), 'touch /run/dummy')
    for (const node of site.nodes) if (node !== active) site.startMissing(node)
    const status = (): Promise<string> => output(standby(), 'corosync-amf || echo failed')
    await waitFor('a majority', async () => /redis: active .*MAINTENANCE.*explain \w+\n$/s.test(await status()))
    const { stderr } = await site.sh(standby(), '! corosync-amf maintenance off --timeout 1')
    assert.match(stderr, new RegExp(`after a probe of .*corosync-amf confirm-down n${active}`, 's'))
    await site.sh(standby(), 'test -e /run/dummy')
  })

  it('ends by adopting the running services without a failed request, and by stopping a duplicate instance', async t => {
    await site.sh(active, 'rm $(grep -l safComp=talker /run/corosync-amf/*.json)')
    site.startMissing(active)
    await site.sh(standby(), 'corosync-amf maintenance off; test ! -e /run/dummy')
    assert.equal(await isPermanent(), false)
    assert.equal(await output(active, OTHER_IDENTITY), identity)
    await moreOutput(client)
    await client.stop()
    const replies = client.stdout.trim().split('\n')
    assert.deepEqual([replies, client.stderr], [replies.map((_, i) => `${i + 1}`), ''])
    t.diagnostic(`${replies.length} requests`)
  })

  it('delays the restart of a stopped component until maintenance ends, when monitoring also resumes', async () => {
    await site.sh(active, 'corosync-amf maintenance on other; kill $(cat /run/talker); rm /run/talker')
    const server = await site.serverOf(active)
    await site.signal(active, { component: 'KILL' })
    await waitFor('a new server', async () => !['', server].includes(await site.serverOf(active)))
    await site.sh(active, 'test ! -e /run/talker; corosync-amf maintenance off other')
    await succeeds(active, 'test -s /run/talker')
    assert.deepEqual((await output(active, OTHER_IDENTITY)).split('\n', 2), identity.split('\n', 2))
  })

  it('lets services fail over again after it ends, and leaves no process behind', async () => {
    await stopDaemon(active, 'SIGKILL')
    await site.serving(node => node !== active)
    await succeeds(active, "test ! -e /run/dummy; ! pgrep -f '[g]uard-program|^sleep 1000|[r]edis-server'")
    assert.deepEqual(site.violations, [])
  })
})
