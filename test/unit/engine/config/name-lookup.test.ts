// Loading a nodelist whose names do not all resolve, and the wait for this node's own name.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadWithOwnAddress } from '../../../../src/runtime/executive/own-address.js'
import { configured, fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

const LIVE = 'name_lookup: live'
const file = (totem: string, peer = 'b') =>
  `totem {\nversion: 2\n${totem}\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: a\n}\nnode {\nnodeid: 2\nring0_addr: ${peer}\n}\n}\n`
const host = (names: Record<string, string[]>, hostname = 'a') =>
  fakeHost({ hostname, names, interfaces: ['10.0.0.1/24', 'fd00::1/64'] })
const addresses = (text: string, names: Record<string, string[]>) =>
  configured(text, host(names)).members.map(member => member.addresses[0])
const OWN = { a: ['10.0.0.1'] }

describe('the host name of a peer in the nodelist', () => {
  it('must resolve by default, as in the C daemon', () => {
    assert.equal(firstProblem(file(''), host(OWN)).message, "failed to parse node address 'b'")
  })

  it('need not resolve at startup if the file sets "name_lookup: live"', () => {
    assert.deepEqual(addresses(file(LIVE), OWN), ['10.0.0.1', ''])
  })

  it('need not resolve for a node embedded in an application, unless the file sets "name_lookup: once"', () => {
    const embedded = { prefersLiveNames: true }
    assert.equal(loadText(file(''), host(OWN), embedded).ok, true)
    assert.equal(loadText(file('name_lookup: once'), host(OWN), embedded).ok, false)
  })

  it('resolves in the address family of this node', () => {
    const dual = ['10.0.0.2', 'fd00::2']
    assert.deepEqual(addresses(file(LIVE), { ...OWN, b: dual }), ['10.0.0.1', '10.0.0.2'])
    assert.deepEqual(addresses(file(LIVE), { a: ['10.0.0.1', 'fd00::1'], b: dual }), ['fd00::1', 'fd00::2'])
    assert.deepEqual(addresses(file(LIVE), { a: ['fd00::1'], b: ['10.0.0.2'] }), ['fd00::1', ''])
  })

  it('is rejected even with name_lookup: live if it looks like a mistyped IP address', () => {
    for (const text of ['10.0.0.256', '10.0.0.2/24', 'b:5405', '10.0.0']) {
      assert.equal(firstProblem(file(LIVE, text), host(OWN)).message, `failed to parse node address '${text}'`)
    }
  })

  it('is rejected as a duplicate with "name_lookup: live", while otherwise a duplicate only causes a warning', () => {
    const message = /Nodes 1 and 2 have the same ring0_addr, 'a'/
    assert.match(firstProblem(file(LIVE, 'a'), host(OWN)).message, message)
    assert.ok(configured(file('', 'a'), host(OWN)).warnings.some(each => message.test(each.message)))
  })

  it('is resolved only once on multicast, with a warning that name_lookup: live is ignored', () => {
    const configuration = configured(
      file(`${LIVE}\ntransport: udp\ncluster_name: c`),
      host({ ...OWN, b: ['10.0.0.2'] }),
    )
    assert.equal(configuration.hasLiveNames, false)
    assert.match(configuration.warnings.map(({ message }) => message).join(), /name_lookup: live is ignored/)
  })
})

describe('the host name of the local node in the nodelist', () => {
  it('may also resolve to addresses of other hosts', () => {
    assert.deepEqual(addresses(file(LIVE), { a: ['10.0.0.9', '10.0.0.1'] }), ['10.0.0.1', ''])
  })

  it('delays startup while it does not resolve, or still resolves to a previous address', async () => {
    const hosts = [host({}, 'other'), host({ a: ['10.0.0.9'] }), host(OWN)]
    const warnings: string[] = []
    const result = await loadWithOwnAddress(
      async () => loadText(file(LIVE), hosts.shift()),
      line => warnings.push(line),
    )
    assert.equal(result.ok && result.configuration.localAddress, '10.0.0.1')
    assert.equal(warnings.length, 1)
    assert.match(warnings[0]!, /Waiting up to 60 s/)
  })

  it('causes an error if it resolves to no local address before the timeout', async () => {
    const result = await loadWithOwnAddress(
      async () => loadText(file(LIVE), host({ a: ['10.0.0.9'] })),
      () => {},
      0,
    )
    assert.equal(
      !result.ok && result.problems[0]?.message,
      "The name 'a' of this node resolves to 10.0.0.9, but to no usable address of this host (waited 0 s)",
    )
  })

  it('causes an immediate error if it does not resolve, unless the file sets "name_lookup: live"', async () => {
    const result = await loadWithOwnAddress(async () => loadText(file(''), host({})), assert.fail)
    assert.equal(!result.ok && result.problems[0]?.message, "failed to parse bindnet address 'a'")
  })
})
