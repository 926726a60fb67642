import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { doubtAboutStop } from '../../../../../src/failover/agent/guard/stop-proof.js'
import type { Host } from '../../../../../src/failover/agent/host/host.js'

const AGENT = 10
const KEEPERS = [{ process: { pid: 11, startTime: '7' }, addresses: [{ ip: '192.0.2.100', prefixLength: 24 }] }]
const ENTRY = { name: 'eth0', address: Uint8Array.of(192, 0, 2, 100), prefixLength: 24 }
const STOPPED = { isEmpty: true, hasOtherProcesses: false }

/** The times at which the agent and the keeper exit, and at which the keeper adds the address again. */
function hostWith({ agentMs = 0, keeperMs = 0, addressMs = Number.POSITIVE_INFINITY }): Host {
  let now = 0
  const readFileSync = (): string => {
    if (now >= keeperMs) throw Object.assign(new Error('ENOENT'), { code: 'ENOENT' })
    return '11 (node) D 1 11 11 0 0 0 0 0 0 0 0 0 0 0 0 0 1 0 7'
  }
  return {
    get ppid() {
      return now < agentMs ? AGENT : 1
    },
    hasProcessTable: true,
    uptimeMs: () => now,
    pause: async (ms: number) => {
      now += ms
    },
    files: { readFileSync },
    native: { readInterfaces: () => ({ list: () => (now >= addressMs ? [ENTRY] : []) }) },
  } as unknown as Host
}

describe('a guard whose input has closed', () => {
  const doubt = (host: Host, cleanups = STOPPED) => doubtAboutStop(host, AGENT, cleanups, KEEPERS)

  it('may send its stop notice once the agent and the address keeper have exited', async () => {
    const host = hostWith({ agentMs: 100, keeperMs: 900 })
    assert.equal(await doubt(host), undefined)
    assert.equal(host.uptimeMs(), 900)
  })

  it('sends none while the agent, the keeper or any other process lives on', async () => {
    assert.match(`${await doubt(hostWith({ agentMs: 1001 }))}`, /the agent has not exited/)
    assert.match(`${await doubt(hostWith({ keeperMs: 1001 }))}`, /the address keeper has not exited/)
    assert.match(`${await doubt(hostWith({}), { ...STOPPED, hasOtherProcesses: true })}`, /survived SIGKILL/)
  })

  it('sends none if the last refresh of the keeper has followed the cleanup of the address', async () => {
    assert.match(`${await doubt(hostWith({ keeperMs: 200, addressMs: 150 }))}`, /still has the address 192.0.2.100/)
  })

  it('sends none if the addresses cannot be read', async () => {
    const host = Object.assign(hostWith({}), { native: { readInterfaces: () => assert.fail('EMFILE') } })
    assert.match(`${await doubt(host)}`, /cannot be read: EMFILE/)
  })
})
