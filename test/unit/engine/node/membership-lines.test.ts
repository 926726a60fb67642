import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TotemLog } from '../../../../src/engine/node/totem-log.js'
import type { TotemEvent } from '../../../../src/engine/totem/events.js'
import { FAST, RingNetwork } from '../../../support/engine/ring-network.js'

function linesOf(events: readonly TotemEvent[], addresses: Record<number, string> = {}): string[] {
  const lines: string[] = []
  const log = new TotemLog(
    (_level, _subsystem, line) => lines.push(line),
    nodeId => [addresses[nodeId] ?? ''],
  )
  for (const event of events) log.write(0, event, () => '')
  return lines
}

describe('Totem retransmit lists', () => {
  it('are logged once per second, with the number of omitted lines', () => {
    const lines: string[] = []
    const log = new TotemLog((level, _subsystem, line) => lines.push(`${level} ${line}`))
    for (const now of [0, 1, 999, 1000]) log.write(now, { kind: 'retransmitList', seqs: [10, 11] }, () => '')
    assert.deepEqual(lines, ['notice Retransmit List: a b ', 'notice Retransmit List: a b  suppressed=2'])
  })
})

describe('the log lines of a membership change', () => {
  it("show a node's IP address if its id was generated from that address, but not if its id was configured", () => {
    const addresses = {
      167772161: '10.0.0.1',
      33554442: '10.0.0.2',
      1084751875: '192.168.0.3',
      4: '10.0.0.4',
      5: '::5',
    }
    const left = [33554442, 1084751875]
    const event: TotemEvent = {
      kind: 'membershipFormed',
      ring: { nodeId: 4, seq: 8 },
      joined: [4, 5, 167772161],
      left,
      unannounced: [33554442],
    }
    assert.deepEqual(linesOf([event], addresses), [
      'A new membership (4.8) was formed. Members joined: 4 5 167772161 left: 33554442 1084751875 addresses=167772161:10.0.0.1,33554442:10.0.0.2,1084751875:192.168.0.3',
      'Failed to receive the leave message. failed: 33554442 addresses=33554442:10.0.0.2',
    ])
  })

  it('state whether the token timeout or the heartbeat timeout expired', () => {
    for (const [heartbeatMs, wanted] of [
      [0, /token timed out \(400ms\)/],
      [150, /heartbeat timed out \(150ms\)/],
    ] as const) {
      const network = new RingNetwork({ parameters: { ...FAST, heartbeatMs } })
      const [, second] = [1, 2].map(nodeId => network.start(nodeId))
      network.run(1000)
      network.kill(1)
      network.run(1000)
      assert.match(linesOf(second!.events.filter(({ kind }) => kind === 'tokenLost')).join('\n'), wanted)
    }
  })
})
