import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  findLocalNode,
  type HostInfo,
  matchInterface,
  type NodeCandidate,
  namesToResolve,
} from '../../../../src/engine/config/localnode.js'
import { fakeHost } from '../../../support/engine/config-host.js'

/** One candidate per text, at positions 0, 1, ... */
function candidates(...texts: string[]): NodeCandidate[] {
  return texts.map((text, position) => ({ position, text }))
}

function found(texts: readonly string[], host: HostInfo): number | undefined {
  return findLocalNode(candidates(...texts), host)
}

describe('the search for the local node in the nodelist', () => {
  it('finds the node whose name equals the host name', () => {
    assert.equal(found(['a.example.org', 'b.example.org'], fakeHost({ hostname: 'b.example.org' })), 1)
  })

  it('strips trailing labels from the host name, and prefers the longest match', () => {
    const host = fakeHost({ hostname: 'b.cluster.example.org' })
    assert.equal(found(['b', 'b.cluster'], host), 1)
    assert.equal(found(['a', 'b'], host), 1)
  })

  it('matches a short host name against the first label of each node name', () => {
    assert.equal(found(['a.lan', 'b.lan'], fakeHost({ hostname: 'b' })), 1)
    // An address is also cut at its dots, a quirk of the C daemon.
    assert.equal(found(['10.0.0.1'], fakeHost({ hostname: '10' })), 0)
  })

  it('compares names case-sensitively', () => {
    assert.equal(found(['Beta'], fakeHost({ hostname: 'beta' })), undefined)
  })

  it('falls back to reverse lookup, then to literal IPv4 addresses, then to resolving node names', () => {
    const reverse = { '192.0.2.7': 'b.storage.lan' }
    assert.equal(found(['x', 'b'], fakeHost({ interfaces: ['192.0.2.7/24'], reverse })), 1)
    assert.equal(found(['192.0.2.8', '192.0.2.7'], fakeHost({ interfaces: ['192.0.2.7/24'] })), 1)
    const names = { two: ['192.0.2.7'] }
    assert.equal(found(['one', 'two'], fakeHost({ interfaces: ['192.0.2.7/24'], names })), 1)
    assert.equal(found(['2001:DB8:0::1'], fakeHost({ interfaces: ['2001:db8::1/64'] })), 0)
  })

  it('prefers a match by host name to a match by address', () => {
    assert.equal(found(['192.0.2.7', 'here'], fakeHost({ hostname: 'here', interfaces: ['192.0.2.7/24'] })), 1)
  })

  it('finds no node if neither a name nor an address matches', () => {
    assert.equal(found(['203.0.113.1', 'elsewhere'], fakeHost()), undefined)
  })
})

describe('the interface selected by bindnetaddr', () => {
  const { interfaces } = fakeHost({ interfaces: ['127.0.0.1/8', '10.0.0.1/24', '10.0.0.7/16', '2001:db8::7/64'] })
  const match = (text: string) => matchInterface(text, interfaces)?.address

  it('is the one with exactly that address, or else the first one in that network', () => {
    assert.equal(match('10.0.0.7'), '10.0.0.7')
    assert.equal(match('10.0.0.0'), '10.0.0.1')
    assert.equal(match('10.0.9.0'), '10.0.0.7')
    assert.equal(match('127.0.0.0'), '127.0.0.1')
    assert.equal(match('10.1.0.0'), undefined)
  })

  it('must match the address exactly for IPv6', () => {
    assert.equal(match('2001:db8:0::7'), '2001:db8::7')
    assert.equal(match('2001:db8::'), undefined)
  })
})

describe('the host names that are resolved before the configuration is loaded', () => {
  const text = `
totem {
  interface {
    mcastaddr: group.lan
    member {
      memberaddr: m1.lan
    }
  }
}
nodelist {
  node {
    ring0_addr: one.lan
    ring1_addr: 10.0.0.1
    name: one
  }
  node {
    ring0_addr: 127.0.0.1
    name: two
  }
}
`
  it('are limited to those in address fields if the local node can be identified without DNS', () => {
    const addresses = ['group.lan', 'm1.lan', 'one.lan']
    assert.deepEqual(namesToResolve(Buffer.from(text), fakeHost()), { names: addresses, reverse: false })
    assert.deepEqual(namesToResolve(Buffer.from(text), fakeHost({ hostname: 'two', interfaces: [] })).reverse, false)
  })

  it('include node names and reverse lookups if the local node cannot be identified without DNS', () => {
    const outsider = fakeHost({ interfaces: ['192.0.2.1/24'] })
    assert.deepEqual(namesToResolve(Buffer.from(text), outsider), {
      names: ['group.lan', 'm1.lan', 'one.lan', 'one', 'two'],
      nodeNames: ['one', 'two'],
      reverse: true,
    })
  })

  it('are the member addresses in a legacy file', () => {
    const old = 'network {\ninterface {\nbindnetaddr: 10.0.0.0\nmember {\nmemberaddr: peer\n}\n}\n}\n'
    assert.deepEqual(namesToResolve(Buffer.from(old), fakeHost()), { names: ['peer'], reverse: false })
  })
})
