// The executive's thread, and the main thread's handle to it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { native } from '../../../../src/base/sys/native.js'
import { DEFAULT_TOTEM_PARAMETERS } from '../../../../src/engine/totem/parameters.js'
import { ExecutiveThread } from '../../../../src/runtime/executive/handle.js'
import type { ExecutiveSetup } from '../../../../src/runtime/executive/setup.js'
import type { ExecutiveEnd, ExecutiveHandle } from '../../../../src/runtime/executive/types.js'
import type { LogRecord } from '../../../../src/runtime/log/record.js'
import { levelRank } from '../../../../src/runtime/log/settings.js'
import { eventually, WAIT_MS } from '../../../support/processes/eventually.js'
import { freePort } from '../../../support/processes/free-port.js'
import { itInOwnNetwork } from '../../../support/processes/own-network.js'
import { unicastTransport } from '../../../support/runtime/fake-node.js'

interface Running {
  readonly executive: ExecutiveHandle
  readonly lines: LogRecord[]
  readonly synchronized: Promise<void>
  readonly ended: Promise<ExecutiveEnd>
}

async function run(change: Partial<ExecutiveSetup> = {}): Promise<Running> {
  const lines: LogRecord[] = []
  let synchronized: () => void = () => {}
  let ended: (end: ExecutiveEnd) => void = () => {}
  const whenSynchronized = new Promise<void>(resolve => {
    synchronized = resolve
  })
  const whenEnded = new Promise<ExecutiveEnd>(resolve => {
    ended = resolve
  })
  const setup: ExecutiveSetup = {
    nodeId: 1,
    memberNodeIds: [1],
    map: [],
    totem: { ...DEFAULT_TOTEM_PARAMETERS, tokenTimeoutMs: 300, consensusMs: 360, tokenRetransmitMs: 71, holdMs: 46 },
    tuning: { transport: 'udpu', family: 4, netMtu: 1500, defaults: '3', legacy: false },
    transport: unicastTransport(1, ['127.0.0.1'], await freePort()),
    stateDir: undefined,
    hasLiveNames: false,
    logFilter: { otherwise: levelRank('info'), ranks: {} },
    ...change,
  }
  const listener = { log: (record: LogRecord) => lines.push(record), synchronized, ended }
  return { executive: new ExecutiveThread(setup, listener), lines, synchronized: whenSynchronized, ended: whenEnded }
}

describe('the executive thread that runs the ring', () => {
  it('forms a ring, sends heartbeats, and leaves and exits on request', async () => {
    const { executive, lines, synchronized, ended } = await run()
    await synchronized
    const beat = Atomics.load(executive.heartbeat, 0)
    assert.ok(beat > 0)
    await eventually(() => Atomics.load(executive.heartbeat, 0) > beat)
    executive.leave()
    executive.leave()
    assert.deepEqual(await ended, { kind: 'left', reason: undefined })
    assert.ok(lines.some(line => line.subsystem === 'SERV' && line.message.startsWith('Service engine unloaded')))
    assert.equal(executive.stopNow(0), true)
    executive.leave()
  })

  it('can be woken and stopped while the main thread is blocked', async t => {
    const { executive, synchronized, ended } = await run()
    await synchronized
    const wakeUps = t.mock.method(native(), 'write')
    const { wait } = Atomics
    const waits = t.mock.method(Atomics, 'wait', (...args: Parameters<typeof wait>) => {
      assert.equal(wakeUps.mock.callCount(), 1)
      return wait(...args)
    })
    assert.equal(executive.stopNow(WAIT_MS), true)
    assert.equal(waits.mock.callCount(), 1)
    assert.equal((await ended).kind, 'left')
  })

  it('can be stopped during startup', async () => {
    const { executive, ended } = await run()
    executive.leave()
    assert.equal((await ended).kind, 'left')
  })

  itInOwnNetwork(import.meta.url, 'reports a fatal error with an exit status if its address is unusable', async () => {
    const { ended } = await run({ transport: unicastTransport(1, ['192.0.2.1'], await freePort()) })
    const end = await ended
    assert.ok(end.kind === 'fatal')
    assert.equal(end.code, 1)
    assert.match(end.message, /192\.0\.2\.1/)
  })

  it('reports that the ring id cannot be stored', async () => {
    const { ended } = await run({ stateDir: '/proc/nowhere' })
    const end = await ended
    assert.ok(end.kind === 'fatal')
    assert.equal(end.code, 21)
  })

  it('is reported dead, with the error, after an internal failure', async () => {
    const { executive, ended } = await run({ totem: undefined as never })
    const end = await ended
    assert.ok(end.kind === 'died')
    assert.ok(end.error instanceof TypeError, String(end.error))
    assert.equal(executive.stopNow(0), true)
  })

  it('forwards only the log messages that pass the log filter', async () => {
    const { executive, lines, synchronized, ended } = await run({ logFilter: { otherwise: -1, ranks: { QUORUM: 8 } } })
    await synchronized
    executive.leave()
    await ended
    assert.ok(lines.length > 0)
    assert.deepEqual([...new Set(lines.map(line => line.subsystem))], ['QUORUM'])
  })
})
