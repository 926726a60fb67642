import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AddressChoice, FLOATING_LIFETIME_MAX_SECONDS } from '../../../../src/engine/config/address-choice.js'
import type { HostInterface } from '../../../../src/engine/config/localnode.js'
import { nextLifetime } from '../../../../src/failover/agent/addresses/address-lifetime.js'

function at(last: number, more: Partial<HostInterface> = {}): HostInterface {
  return { name: 'eth0', family: 4, address: `10.0.0.${last}`, prefix: 24, ...more }
}

const lease = (last: number, more = {}) => at(last, { lifetimeSeconds: 3600, ...more })
const alias = (last: number) => at(last, { label: 'eth0:1' })
const managed = (last: number) => at(last, { lifetimeSeconds: FLOATING_LIFETIME_MAX_SECONDS })
const other = (address: string) => at(0, { address })

/** The address in use after each list of the host's addresses, or else the objections. */
function history(lists: readonly (readonly HostInterface[])[], choice = new AddressChoice('10.0.0.0')): string[] {
  return lists.map(list => {
    choice.update(list)
    const objections = choice.passedOver.map(({ objection }) => objection).join()
    return choice.isPresent ? choice.own!.address.replace('10.0.0.', '') : objections
  })
}

describe('the local address that a running ring binds to', () => {
  it('is kept while the host has it, even if a better match appears', () => {
    const lists = [[at(2)], [at(1), lease(3), at(5), at(2)]]
    assert.deepEqual(history(lists, new AddressChoice('10.0.0.5')), ['2', '2'])
  })

  it('is replaced, once it is removed, by an address that is added at the same time or later', () => {
    assert.deepEqual(history([[at(2)], [], [at(2)], [], [at(12)], [at(2)]]), ['2', '', '2', '', '12', '2'])
    assert.deepEqual(history([[alias(2), other('10.9.0.1')], [alias(12)]]), ['2', '12'])
  })

  it('never moves to a secondary address that the kernel promoted, even if that address is re-added', () => {
    const lists = [[at(2), at(100)], [at(100)], [], [at(100)], [at(100), at(12)]]
    assert.deepEqual(history(lists), ['2', 'additional', '', 'additional', '12'])
  })

  it('never moves to an address that was added just before the old one was removed', () => {
    const choice = new AddressChoice('10.0.0.0')
    choice.update([at(2)])
    choice.changed('10.0.0.100', true)
    choice.changed('10.0.0.2', false)
    choice.changed('10.0.0.12', true)
    assert.deepEqual(history([[at(100), at(12)]], choice), ['12'])
  })

  it('never moves to a /32, an alias, or an address of another interface', () => {
    const floating = [at(100, { prefix: 32 }), alias(101), at(102, { name: 'vrrp.51' })]
    assert.deepEqual(history([[at(2)], floating]), ['2', 'label,interface'])
  })

  it('never moves to a floating IP that the availability manager controls, even in maintenance mode', () => {
    const longest = nextLifetime({ until: 1e9, expiresBy: 2e9 }, 0, 0)
    assert.equal(longest, FLOATING_LIFETIME_MAX_SECONDS)
    assert.deepEqual(history([[lease(2)], [managed(100)]]), ['2', 'short-lived'])
    assert.deepEqual(history([[at(2)], [managed(100)], [at(100)]]), ['2', 'short-lived', 'additional'])
  })

  it('is replaced only by another DHCP lease if it is a lease itself, even if the two leases overlap', () => {
    const lists = [[lease(2)], [managed(2), lease(12)], [lease(12)], [at(100)], [at(100), lease(13)]]
    assert.deepEqual(history(lists), ['2', '2', '12', 'no lease', '13'])
  })

  it('moves only to an address in the member list if the transport is udpu', () => {
    const choice = new AddressChoice('10.0.0.0')
    choice.members = ['10.0.0.2', '10.0.0.3']
    assert.deepEqual(history([[at(2)], [at(12)], [at(12), at(3)]], choice), ['2', 'unlisted', '3'])
  })

  it('is always exactly the configured address on an IPv6 network', () => {
    const v6 = (address: string) => at(0, { family: 6, address, prefix: 64, lifetimeSeconds: 3600 })
    const lists = [[v6('fd00::9')], [v6('fd00::9'), v6('fd00::2')], [v6('fd00::9')]]
    assert.deepEqual(history(lists, new AddressChoice('fd00::2')), ['', 'fd00::2', ''])
  })
})

describe('the local address that a ring first binds to', () => {
  const afterUseOf2 = () => new AddressChoice('10.0.0.0', address => address === '10.0.0.2')

  it('is not a floating address, even if that address appeared first', () => {
    const lists = [[], [alias(100), managed(101), other('169.254.3.3')], [at(101)], [alias(100), at(101), at(2)]]
    assert.deepEqual(history(lists), ['', 'label,short-lived', 'short-lived', '2'])
  })

  it('may be an IP alias if that alias is configured, was used before, or is in a network of its own', () => {
    assert.deepEqual(history([[at(1), alias(2)]], new AddressChoice('10.0.0.2')), ['2'])
    assert.deepEqual(history([[other('10.9.0.1'), alias(2)]]), ['2'])
    assert.deepEqual(history([[alias(100), alias(2)]], afterUseOf2()), ['2'])
  })

  it('is the previously used address, even if another address is listed first', () => {
    assert.deepEqual(history([[at(100), at(2)]], afterUseOf2()), ['2'])
  })
})
