// What a user of locks, maps and queues reads when several services or servers report one cause.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { LIBRARY_WORDING, NODE_WORDING, type Wording } from '../../../../src/base/program-wording.js'
import { REPLICATED_SERVICES } from '../../../../src/base/service-traits.js'
import { finalizeCommand } from '../../../../src/cli/services/upgrade.js'
import { ServiceLog } from '../../../../src/cli/standalone/service-log.js'
import { joinServerReasons } from '../../../../src/client/server-reasons.js'
import { servicesInWords } from '../../../../src/coordination/service/service-status.js'
import { FEATURE_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { explainMtu } from '../../../../src/runtime/observe/explain-mtu.js'
import { explainTimers } from '../../../../src/runtime/observe/explain-timers.js'

describe('a cause that several services share', () => {
  it('names the rarely used ones only if it is theirs alone', () => {
    assert.equal(servicesInWords(REPLICATED_SERVICES), 'all services')
    assert.equal(
      servicesInWords(['amf', 'maps', 'replica:cart', 'sa locks']),
      'maps, replica:cart and 2 other services',
    )
    assert.equal(servicesInWords(['amf', 'sa locks']), 'amf, sa locks')
  })

  it('takes one line in the log of corosync-node, without the services that are not in use', () => {
    const lines: string[] = []
    const log = new ServiceLog(
      (level, message) => lines.push(`${level}: ${message}`),
      service => service === 'sa locks',
    )
    for (const service of REPLICATED_SERVICES) log.write('warning', `The replicas 'corosync-ts ${service}' wait: why.`)
    log.write('error', "The replica 'corosync-ts amf' cannot write.")
    log.write('notice', "Something else in /a/'corosync-ts maps'.")
    assert.deepEqual(lines, [
      'warning: The replicas of events, locks, maps, queues, sa locks wait: why.',
      'error: The replica of amf cannot write.',
      "notice: Something else in /a/'corosync-ts maps'.",
    ])
  })
})

describe('a cause that several servers share', () => {
  it('is stated once', () => {
    const reasons = [
      'a:1: behind',
      'cannot connect: [::1]:2: refused',
      'b:1 (::2): behind',
      'cannot connect: /c: refused',
    ]
    assert.equal(
      joinServerReasons([...reasons, 'no address']),
      'a:1, b:1 (::2): behind; cannot connect: [::1]:2, /c: refused; no address',
    )
  })
})

describe('the advice of corosync-node', () => {
  it('has no totem key', () => {
    const effective = { token: 1000, consensus: 1200 }
    const slow = { effective, given: {}, file: {}, nodes: 3, rotationMs: 200, latencyMs: 100, standstillMs: 900 }
    const paths = [{ nodeId: 2, address: 'b', mtu: 1200 }]
    const mtuReports = [{ fits: 1100 }, { fits: 1100, adapts: true }, { fits: 100 }, { paths: [], stall: 'lasting' }]
    const texts = (wording: Wording) =>
      [
        explainTimers({ ...slow, removesEarly: { deadDaemons: true, silentHosts: true } }, wording),
        ...mtuReports.map(
          more => explainMtu({ key: 'totem.knet_mtu', adapts: false, paths, ...more } as never, wording)!,
        ),
      ].map(({ summary, details }) => [summary, ...details].join('\n'))
    for (const text of texts(LIBRARY_WORDING)) assert.match(text, /totem/)
    for (const text of texts(NODE_WORDING)) assert.doesNotMatch(text, /totem/)
  })
})

describe('--finalize-upgrade', () => {
  function finalize(...replies: object[][]): Promise<void> {
    const cluster = { upgradeStatus: async () => replies.shift(), finalizeUpgrade: async () => [] }
    return finalizeCommand(cluster as never, { out: assert.fail, err: assert.fail })
  }
  const nodes = ['unknown', '0.3.0', '0.3.0'].map((version, at) => ({ nodeId: at + 1, version }))
  const older = [{ service: 'maps', featureLevel: 6, supportedLevel: 6, nodes }]

  it('names the old and the absent nodes if it reaches an old server, even during an election', async () => {
    const message = /the version of node 1, which may be down, is unknown; nodes 2 3 run version 0.3.0/
    await assert.rejects(finalize(older), message)
    await assert.rejects(finalize([], older), message)
  })

  it('fails unless the server reports the level of this release afterwards', async () => {
    await assert.rejects(finalize([], []), /does not confirm/)
    await assert.rejects(finalize([], [{ ...older[0], supportedLevel: FEATURE_LEVEL }]), /does not confirm/)
  })

  it('finalizes an earlier upgrade if every node runs that release', async () => {
    const held = { ...older[0], featureLevel: 5, nodes: nodes.slice(1) }
    const replies = [[held], [{ ...held, featureLevel: 6 }]]
    const lines: string[] = []
    const cluster = { upgradeStatus: async () => replies.shift(), finalizeUpgrade: async () => ['maps'] }
    await finalizeCommand(cluster as never, { out: line => lines.push(line), err: assert.fail })
    assert.deepEqual(lines, ['finalized: maps'])
  })
})
