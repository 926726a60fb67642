// Locks of shell scripts and of the examples in three languages, on three nodes that fail.

import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, it } from 'node:test'
import { finished, printed, ShellSite } from '../support/testbed/shell-site.js'
import { interopSkip } from '../support/testbed/testbed.js'

const EXAMPLES = [
  'exec "$ROOT/examples/languages/printer.sh"',
  'exec "$ROOT/examples/languages/printer.py"',
  'exec node "$ROOT/dist/examples/languages/printer.js"',
]

describe('a lock for shell commands in a three-node cluster', { skip: interopSkip() }, () => {
  let site: ShellSite
  before(async () => {
    site = await ShellSite.form(3)
  })
  after(() => site?.cluster.down())
  beforeEach(async () => {
    await site.cluster.settled()
    await site.ready()
  })

  it('passes from the shell to Python, to Node.js and back, after a kill of each holder', async () => {
    const firstPage = /page (\d+), fencing token (\d+)\n/
    let holder = site.start(EXAMPLES[0]!)
    for (const node of [2, 3, 1]) {
      const [, page, fence] = await printed(holder, firstPage)
      const next = site.start(EXAMPLES[node - 1]!, node)
      await site.waiters('printer')
      assert.equal(next.stdout, '')
      holder.signal('SIGKILL')
      const [, nextPage, nextFence] = await printed(next, firstPage)
      assert.ok(Number(nextPage) > Number(page) && Number(nextFence) > Number(fence), holder.stdout + next.stdout)
      assert.equal(await finished(holder), 'SIGKILL')
      holder = next
    }
    await holder.stop('SIGKILL')
  })

  it('stops its command on a partitioned node before the lease expires, even if the grace period is longer', async t => {
    const { program } = await site.holder('partition', { node: 3, options: '-k 1000' })
    const next = await site.successor('partition')
    t.after(() => site.cluster.heal())
    site.cluster.partition([1, 2], [3])
    // Not a conflict, although the wait usually times out before the node detects the partition.
    await site.fails('$cs lock -w 0.2 -E 0 free -- true', 125, /nothing was granted: no (quorum|decision)/, 3)
    assert.equal(await finished(next), 0)
    assert.equal(await finished(program), 124)
    assert.match(program.stdout, /terminated/)
    const standby = site.start('exec $cs elect standby -- true', 3)
    await site.fails('$cs lock -n -E 0 free -- true', 125, /nothing was granted: no quorum/, 3)
    site.cluster.heal()
    assert.equal(await finished(standby), 0)
  })

  it('stops the command while its coordination server is frozen', async () => {
    const { program } = await site.holder('frozen', { node: 2 })
    const next = await site.successor('frozen')
    const server = site.servers.get(2)!
    server.signal('SIGSTOP')
    try {
      await site.fails('$cs get m k', 1, /has not replied for 12 s/, 2)
      assert.equal(await finished(program), 124)
      assert.match(program.stderr, /the lease was not renewed/)
    } finally {
      server.signal('SIGCONT')
    }
    assert.equal(await finished(next), 0)
  })

  it('kills the command without a grace period when its coordination server is killed', async () => {
    const { program } = await site.holder('killed', { node: 3, options: '-k 1000' })
    site.servers.get(3)!.signal('SIGKILL')
    assert.equal(await finished(program), 124)
    assert.match(program.stderr, /closed the connection/)
    assert.doesNotMatch(program.stdout, /terminated/)
    await site.output('$cs lock killed -- flock -n killed true')
  })
})
