// Old files up to the parts that the ring's thread makes of them.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { WireGeneration } from '../../../../src/base/wire/generation.js'
import { formatIp } from '../../../../src/engine/config/ip.js'
import { executiveSetup, nodeConfig } from '../../../../src/runtime/executive/setup.js'
import type { RingsTransportConfig } from '../../../../src/runtime/net/transport.js'
import { fakeHost, loadText } from '../../../support/engine/config-host.js'

const host = fakeHost({ interfaces: ['10.78.0.1/24', '10.78.1.1/24'] })

const FILTER = { debug: false, levels: {} } as never

function setUp(text: string): { rings: RingsTransportConfig; wire: WireGeneration } {
  const loaded = loadText(text, host)
  assert.ok(loaded.ok, loaded.ok ? '' : loaded.problems[0]?.message)
  const setup = executiveSetup(loaded.configuration, FILTER, { stateDir: undefined })
  assert.equal(setup.transport.transport, 'rings')
  return { rings: setup.transport as RingsTransportConfig, wire: nodeConfig(setup).wire }
}

const member = (address: string) => `member {\nmemberaddr: ${address}\n}\n`
const ring = (number: number, more: string) =>
  `interface {\nringnumber: ${number}\nbindnetaddr: 10.78.${number}.0\nmcastport: ${5405 + 2 * number}\n${more}}\n`

describe('a corosync 1.4 configuration file with two rings', () => {
  const members = (number: number) => [1, 2].map(node => member(`10.78.${number}.${node}`)).join('')
  const { rings, wire } = setUp(
    'totem {\nversion: 2\nsecauth: off\ntransport: udpu\nrrp_mode: active\n' +
      `${ring(0, members(0))}${ring(1, members(1))}}\n`,
  )

  it('gives each ring its own interface, port and members', () => {
    assert.deepEqual(
      rings.rings.map(({ transport, bindAddress, bindExact, port, blockUnlistedIps, members: others }) => ({
        transport,
        bindAddress,
        bindExact,
        port,
        blockUnlistedIps,
        others: others.map(({ addresses }) => addresses[0]),
      })),
      [
        { bindAddress: '10.78.0.1', port: 5405, others: ['10.78.0.2'] },
        { bindAddress: '10.78.1.1', port: 5407, others: ['10.78.1.2'] },
      ].map(each => ({ transport: 'udpu', bindExact: true, blockUnlistedIps: false, ...each })),
    )
    assert.equal(rings.redundancy.mode, 'active')
  })

  it('derives node ids from addresses as corosync 1.4 does', () => {
    assert.equal(rings.nodeId, 0x01004e0a)
    assert.equal(wire.name, '1.4')
    const own = wire.processorOfNode(rings.nodeId)
    assert.deepEqual(
      [0, 1].map(number => formatIp(wire.addressOf(own, number as 0 | 1)!)),
      ['10.78.0.1', '10.78.1.1'],
    )
  })
})

describe('a corosync 2.4 configuration file with a nodelist', () => {
  const node = (id: number) => `node {\nnodeid: ${id}\nring0_addr: 10.78.0.${id}\nring1_addr: 10.78.1.${id}\n}\n`
  const { rings, wire } = setUp(
    'totem {\nversion: 2\nwire: 2.4\nsecauth: off\ntransport: udpu\nrrp_mode: passive\n}\n' +
      `nodelist {\n${node(1)}${node(2)}}\n`,
  )

  it('identifies the members of each ring by their node ids', () => {
    const listed = rings.rings.map(({ members }) => members.map(({ nodeId, addresses }) => `${nodeId} ${addresses[0]}`))
    assert.deepEqual(listed, [
      ['1 10.78.0.1', '2 10.78.0.2'],
      ['1 10.78.1.1', '2 10.78.1.2'],
    ])
  })

  it('gives the wire codec the address of each member before a packet arrives from it', () => {
    assert.equal(formatIp(wire.addressOf(wire.processorOfNode(2), 1)!), '10.78.1.2')
  })
})

describe('a corosync 2.4 multicast configuration whose nodelist covers only the first ring', () => {
  it('has no listed members on the second ring', () => {
    const node = (id: number) => `node {\nnodeid: ${id}\nring0_addr: 10.78.0.${id}\n}\n`
    const { rings } = setUp(
      'totem {\nversion: 2\nwire: 2.4\ncluster_name: a\nsecauth: off\nrrp_mode: passive\n' +
        `${ring(0, '')}${ring(1, '')}}\nnodelist {\n${node(1)}${node(2)}}\n`,
    )
    assert.deepEqual(
      rings.rings.map(({ bindAddress, members }) => [bindAddress, members.length]),
      [
        ['10.78.0.1', 2],
        ['10.78.1.1', 0],
      ],
    )
  })
})
