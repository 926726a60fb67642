// One table for the Node.js client, its lease thread and the Python client: how each reloads its settings and learns
// servers. The clients are real processes, and the servers are scripted.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { DIRECTORY_SERVERS_MAX } from '../../../src/connection/call-protocol/server-directory.js'
import { CERTIFICATES, CLIENT_KINDS, first, Site, second } from '../../support/access/scripted-site.js'
import { eventually } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

function ignoresLearned(file: object, options: object, variables: object): (site: Site) => Promise<void> {
  return async site => {
    const [a, b] = [await site.server(), await site.server()]
    a.announce([a, b])
    site.writeFile([a], file)
    await site.start(a, options, variables)
    a.become('down')
    await site.passes(a)
    assert.equal(b.dials, 0)
  }
}

const TABLE: Record<string, (site: Site) => Promise<void>> = {
  async 'tries a discovered server only after all configured servers'(site) {
    const [a, b, c] = [await site.server(), await site.server('down'), await site.server()]
    a.announce([a, c])
    site.writeFile([a, b])
    await site.start(a)
    site.dialled.length = 0
    a.become('down')
    await site.reaches(c)
    assert.deepEqual(
      site.dialled.slice(0, 3).map(({ address }) => address),
      [b.address, a.address, c.address],
    )
  },

  async 'keeps working while all servers are replaced, and forgets the removed servers'(site) {
    const [a, b, c] = [await site.server(), await site.server(), await site.server()]
    site.writeFile([a])
    await site.start(a)
    a.announce([a, b], 8)
    a.become('down')
    await site.reaches(b)
    b.announce([b, c], 9)
    // A restore has reset the ring.
    c.announce([c], 1)
    b.become('down')
    await site.reaches(c)
    const { dials } = b
    c.become('down')
    await site.passes(a)
    assert.equal(b.dials, dials)
  },

  async 'keeps a known server address if a later server list names that server without an address'(site) {
    const [a, old, b] = [await site.server(), await site.server('down'), await site.server()]
    a.announce([a, b])
    site.writeFile([a, old])
    await site.start(a)
    a.announce([a, { nodeId: b.nodeId }])
    old.become('up')
    a.become('down')
    await site.reaches(old)
    old.become('down')
    await site.reaches(b)
  },

  async 'does not send its access token to a discovered server that it cannot verify'(site) {
    const [a, plain] = [await site.server(), await site.server()]
    const others = [await site.server('up', CERTIFICATES.ofOtherHost), await site.server('up', CERTIFICATES.ofOtherCa)]
    const addresses = [`tcp://${plain.address}`, join(site.folder, 'node.sock'), 'a b', 7, {}]
    a.announce([...addresses.map((address, nodeId) => ({ nodeId, address })), null, 'text', ...others])
    site.writeFile([a])
    await site.start(a)
    a.become('down')
    await site.passes(a)
    assert.equal(plain.dials, 0)
    for (const other of others) assert.deepEqual([other.dials > 0, other.tokens], [true, []])
    a.become('up')
    await site.reaches(a)
  },

  async 'remembers only a limited number of discovered servers'(site) {
    const [a, ...others] = await site.servers(DIRECTORY_SERVERS_MAX + 2, 'down')
    a!.become('up')
    a!.announce(others)
    site.writeFile([a!])
    await site.start(a!)
    a!.become('down')
    await site.passes(a!)
    assert.deepEqual(
      others.map(({ dials }) => dials > 0),
      [...Array(DIRECTORY_SERVERS_MAX).fill(true), false],
    )
  },

  async 'does not wait for retired hosts that do not respond'(site) {
    const [a, b, retired] = [await site.server(), await site.server(), await site.servers(6, 'down')]
    a.announce([b])
    site.writeFile([a, ...retired])
    await site.start(a)
    for (const server of [a, ...retired]) server.become('silent')
    await eventually(() => b.clients.size > 0 || retired.filter(({ sockets }) => sockets.size > 0).length > 1)
    assert.equal(b.clients.size, 0)
    await site.reaches(b)
  },

  async 'keeps working when the configured addresses and one discovered address refuse it'(site) {
    const [a, b, c] = [await site.server(), await site.server('down'), await site.server('refusing')]
    a.announce([c])
    site.writeFile([a])
    await site.start(a)
    a.become('down')
    await site.passes(a)
    a.become('up')
    await site.reaches(a)
    a.announce([b])
    b.become('up')
    a.become('refusing')
    await site.reaches(b)
    b.become('down')
    await site.passes(a)
  },

  'discovers no servers if the option learnServers is false': ignoresLearned(
    { learnServers: true },
    { learnServers: false },
    {},
  ),
  'discovers no servers if COROSYNC_LEARN_SERVERS is false': ignoresLearned(
    { learnServers: true },
    {},
    { COROSYNC_LEARN_SERVERS: 'false' },
  ),
  'discovers no servers if its credential file disables discovery': ignoresLearned({ learnServers: false }, {}, {}),

  async 'reloads the servers and the CA from its credential file, but keeps its access token'(site) {
    const [a, b] = [await site.server(), await site.server('up', CERTIFICATES.ofOtherCa)]
    site.writeFile([a])
    await site.start(a)
    a.become('silent')
    await eventually(() => site.dialled.length > a.tokens.length)
    site.writeFile([b], { ca: second.ca, token: 'second' })
    await site.reaches(b)
    assert.deepEqual(b.tokens, ['first'])
    b.certificate = CERTIFICATES.usual
    b.become('up')
    const { dials } = a
    await site.passes(b)
    assert.deepEqual([a.dials, b.tokens], [dials, ['first']])
  },

  async 'uses a changed CA and learnServers setting from its credential file for discovered servers'(site) {
    const [a, b] = [await site.server(), await site.server('up', CERTIFICATES.ofOtherCa)]
    a.announce([b])
    site.writeFile([a], { learnServers: false })
    await site.start(a)
    site.writeFile([a], { ca: second.ca })
    a.become('down')
    await site.reaches(b)
  },

  async 'keeps its settings while its credential file is invalid'(site) {
    const [a, b] = [await site.server(), await site.server()]
    site.writeFile([a])
    await site.start(a)
    for (const fields of [{ ca: 'text' }, { token: undefined }, { servers: [b.address, 'a b'] }, '{"token": ']) {
      if (typeof fields === 'string') site.writeFile(fields)
      else site.writeFile([b], fields)
      const { dials } = a
      a.become('down')
      await eventually(() => a.dials > dials)
      a.become('up')
      await site.reaches(a)
    }
    assert.equal(b.dials, 0)
  },

  async 'prefers its explicit options to a changed credential file'(site) {
    const [a, b] = [await site.server(), await site.server()]
    site.writeFile([b])
    await site.start(a, { servers: [a.address], ca: first.ca })
    site.writeFile([b], { ca: second.ca })
    a.certificate = CERTIFICATES.ofOtherCa
    a.become('up')
    const tokens = a.tokens.length
    await site.passes(a)
    assert.deepEqual([a.tokens.length, b.dials], [tokens, 0])
  },
}

describe('server discovery and settings reload in network clients', { concurrency: 6 }, () => {
  for (const client of CLIENT_KINDS.filter(kind => kind !== 'the shell')) {
    const skip = client === 'the Python client' && unless('python3')
    for (const [name, run] of Object.entries(TABLE)) it(`${client} ${name}`, { skip }, t => run(new Site(t, client)))
  }

  it("the client's main thread uses servers that its lease renewal thread has discovered", async t => {
    const site = new Site(t, "the client's lease renewal thread")
    const [a, b, c] = [await site.server(), await site.server(), await site.server()]
    site.writeFile([a])
    await site.start(a)
    a.announce([a, b], 2)
    b.announce([b, c], 3)
    a.become('down')
    await site.reaches(b)
    b.become('down')
    await site.reaches(c)
    writeFileSync(join(site.folder, 'resume'), '')
    await site.child!.until(new RegExp(`moved to ${c.address}`))
  })
})
