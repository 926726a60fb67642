// The start of an encrypted node on the native engine, on a host that lacks its address.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, type TestContext } from 'node:test'
import { startNode } from '../../../../src/index.js'
import { KEY } from '../../../support/library/changing-cluster.js'
import { itInOwnNetwork } from '../../../support/processes/own-network.js'
import { unless } from '../../../support/requirements.js'

const ADDRESS = '192.0.2.1'
const WAITING = /^This node cannot start yet: no network interface has the address 192\.0\.2\.1\. Waiting up to 60 s/

const ip = (line: string): void => void execFileSync('ip', line.split(' '))

/** Resolves with the number of warnings about the address. */
async function start(t: TestContext, onWait: () => void): Promise<number> {
  let waits = 0
  const cluster = await startNode({
    config: { nodeId: 1, nodes: [{ nodeId: 1, address: ADDRESS }] },
    engine: 'native',
    encryption: { key: KEY },
    memoryOnly: true,
    log: ({ message }) => {
      if (WAITING.test(message) && ++waits === 1) onWait()
    },
  })
  t.after(() => cluster.close())
  return waits
}

describe('an encrypted node on the native engine', { skip: unless('binding') }, () => {
  itInOwnNetwork(import.meta.url, 'fails to start if its address does not appear in time', async t => {
    const later = performance.now() + 3_600_000
    await assert.rejects(
      start(t, () => t.mock.method(performance, 'now', () => later)),
      { name: 'EngineError', message: 'no network interface has the address 192.0.2.1 (waited 60 s)' },
    )
  })

  itInOwnNetwork(import.meta.url, 'warns once, and starts when its address appears', async t => {
    assert.equal(await start(t, () => ip(`address add ${ADDRESS}/24 dev lo`)), 1)
  })

  itInOwnNetwork(import.meta.url, 'starts at once if the interface with its address is down', async t => {
    ip('link add lan type veth peer name switch')
    ip(`address add ${ADDRESS}/24 dev lan`)
    assert.equal(await start(t, () => {}), 0)
  })
})
