// Nodes that return under new addresses, as containers do. Each host resolves names from a file that the test rewrites.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { SHORT_TIMERS } from '../support/testbed/combination.js'
import { type HostProcess, interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))
const NODE = path('../support/library/named-node.js')
const LIMIT_MS = 60_000
const IDS = [1, 2, 3]

/** Three hosts whose addresses are 10.77.0.N, and with `isDual` also fd77::N. No name resolves at first. */
async function network(t: TestContext, isDual = false) {
  const testbed = await Testbed.create({ hosts: 3 })
  t.after(() => testbed.down())
  const views = new Map(IDS.map(id => [id, new Map<number, number>()]))
  const files = { hosts: '', 'nsswitch.conf': 'hosts: files\n', 'host.conf': 'multi on\n' }
  for (const host of testbed.hosts) {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(host.directory, name), text)
    const script = 'for f in hosts nsswitch.conf host.conf; do mount --bind "$0/$f" "/etc/$f"; done'
    const { code, stderr } = await host.run('sh', ['-ec', script, host.directory])
    assert.equal(code, 0, stderr)
  }
  /** Changes the name of node `id` for the hosts in `seenBy`. The others keep a stale answer. */
  const publish = (id: number, last: number | undefined, seenBy = IDS) => {
    for (const host of seenBy) publishFor(host, id, last)
  }
  const publishFor = (host: number, id: number, last: number | undefined) => {
    const published = views.get(host)!
    if (last === undefined) published.delete(id)
    else published.set(id, last)
    const lines = [...published].map(([id, n]) => `10.77.0.${n} app-${id}\n${isDual ? `fd77::${n} app-${id}\n` : ''}`)
    writeFileSync(join(testbed.host(host).directory, 'hosts'), lines.join(''))
  }
  const move = (id: number, last: number) => {
    const add = `addr add 10.77.0.${last}/24 dev eth0\naddr add fd77::${last}/64 dev eth0 nodad\n`
    testbed.host(id).network('ip', ['-batch', '-'], `addr flush dev eth0 scope global\n${add}`)
  }
  /** A network plug-in announces a reused address, so that no host keeps the previous hardware address. */
  const announce = () => {
    for (const host of testbed.hosts) host.network('ip', ['neigh', 'flush', 'dev', 'eth0'])
  }
  return { testbed, publish, move, announce }
}

const EMBEDDED = [
  { what: 'knet, encrypted', isDual: false, options: { encryption: { key: 'b1946ac92492d2347c6235b4d2611184' } } },
  { what: 'udpu, dual stack', isDual: true, options: { encryption: false } },
  { what: 'udpu over node:dgram', isDual: false, options: { encryption: false, engine: 'dgram' } },
]

describe('run-time DNS lookups of node names', { skip: interopSkip(), concurrency: true }, () => {
  for (const { what, isDual, options } of EMBEDDED) {
    it(`let embedded nodes start in any order, change their addresses and swap them (${what})`, async t => {
      const { testbed, publish, move, announce } = await network(t, isDual)
      const nodes = new Map<number, HostProcess>()
      const start = (id: number) => {
        const host = testbed.host(id)
        nodes.set(id, host.spawn(process.execPath, [NODE, String(id), host.directory, JSON.stringify(options)]))
      }
      const logs = () => [...nodes].map(([id, node]) => `\n-- node ${id}\n${node.stderr.slice(-2500)}`).join('')
      const logged = (id: number, text: string) =>
        until(text, LIMIT_MS, () => nodes.get(id)!.stderr.includes(text) || undefined, logs)
      /** Waits for a further write on every node, in a ring of all. Returns the longest pause since the last call. */
      const allWrite = async () => {
        const before = IDS.map(id => nodes.get(id)!.stdout.length)
        const writes = (id: number) => nodes.get(id)!.stdout.includes('members=1,2,3', before[id - 1])
        await until('writes on all nodes', LIMIT_MS, () => IDS.every(writes) || undefined, logs)
        const pauses = [...nodes.values()].flatMap(node => [...node.stdout.matchAll(/pauseMs=(\d+)\n/g)])
        for (const node of nodes.values()) node.stdout = ''
        return Math.max(...pauses.map(([, ms]) => Number(ms)))
      }

      publish(1, 99)
      start(1)
      await logged(1, "The name 'app-1' of this node resolves to")
      publish(1, 1)
      await logged(1, "The name 'app-2' of node 2 does not resolve")
      for (const id of [2, 3]) {
        publish(id, id)
        start(id)
      }
      await allWrite()

      const pauses = []
      for (const id of IDS.toReversed()) {
        await nodes.get(id)!.stop()
        move(id, 10 + id)
        publish(id, 10 + id, id === 2 ? [2, 3] : IDS)
        start(id)
        // Node 1 gets the new answer for node 2 late, as from a cache.
        if (id === 2) await logged(2, 'A new membership')
        publish(id, 10 + id)
        pauses.push(await allWrite())
      }
      t.diagnostic(`longest pause of writes in each step of the rolling update: ${pauses.join(', ')} ms`)
      assert.ok(nodes.get(2)!.stderr.includes(`Node 1 is now at ${isDual ? 'fd77::11' : '10.77.0.11'}.`), logs())

      // The hosts vanish first, so node 1 gets neither a death notice nor a refusal.
      for (const id of [2, 3]) move(id, 20 + id)
      await Promise.all([2, 3].map(id => nodes.get(id)!.stop('SIGKILL')))
      for (const id of [2, 3]) {
        move(id, 15 - id)
        publish(id, 15 - id)
      }
      announce()
      for (const id of [2, 3]) start(id)
      t.diagnostic(`pause of writes when two of three nodes are killed and swap addresses: ${await allWrite()} ms`)
    })
  }

  it('let a daemon with `name_lookup: live` start alone, log why a peer is absent, and follow its new address', async t => {
    const { testbed, publish, move } = await network(t)
    testbed.configure({ transport: 'knet', totem: `${SHORT_TIMERS}\nname_lookup: live` }, 2)
    const [one, two] = [testbed.host(1), testbed.host(2)]
    for (const { configFile } of [one, two]) {
      writeFileSync(configFile, readFileSync(configFile, 'utf8').replaceAll('10.77.0.', 'app-'))
    }
    const ring = (members: string) =>
      until(
        `a ring of ${members}`,
        LIMIT_MS,
        async () => (await one.joinedNodes()).join() === members || undefined,
        () => one.daemon!.stderr + one.log().slice(-2000),
      )
    const reload = async () => {
      const { code, stdout, stderr } = await one.run('corosync-cfgtool', ['-R'])
      assert.equal(code, 0, stdout + stderr)
    }
    publish(1, 1)
    one.start([path('../../../bin/corosync')])
    await ring('1')
    await until('a failed lookup', LIMIT_MS, async () => (await one.cmap('runtime.unresolved.')).size || undefined)
    const { stdout } = await one.run(path('../../../bin/corosync-explain'), ['why-not-joining'], LIMIT_MS)
    assert.match(stdout.replace(/\s+/g, ' '), /has a name that does not resolve, 'app-2'/)
    assert.match((await one.run('corosync-cfgtool', ['-s'])).stdout, /nodeid: +2:\tdisconnected/)

    publish(2, 2)
    two.start([path('../../../bin/corosync')])
    await ring('1,2')
    publish(2, undefined)
    await reload()
    assert.match((await one.run('corosync-cfgtool', ['-n'])).stdout, /10.77.0.2\) enabled connected/)

    await two.daemon!.stop()
    await ring('1')
    move(2, 12)
    publish(2, 12)
    // The C daemon takes part too, because its own view of the names is still right.
    two.start()
    await ring('1,2')
    await reload()
    assert.equal((await one.cmap('runtime.members.2.ip')).get('runtime.members.2.ip')?.trim(), 'r(0) ip(10.77.0.12)')

    await two.daemon!.stop()
    move(2, 32)
    for (const { configFile } of [one, two]) {
      writeFileSync(configFile, readFileSync(configFile, 'utf8').replace('app-2', '10.77.0.32'))
    }
    await ring('1')
    await reload()
    two.start()
    await ring('1,2')

    move(1, 41)
    await ring('1')
    const moved = await one.run(path('../../../bin/corosync-explain'), ['why-not-joining'], LIMIT_MS)
    assert.match(moved.stdout.replace(/\s+/g, ' '), /no active interface of this host has 10.77.0.1: check its cable/)
  })
})
