// The start of an encrypted node on the native engine, on a host that lacks its address.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, type TestContext } from 'node:test'
import { startNode } from '../../../../src/index.js'
import { KEY } from '../../../support/library/changing-cluster.js'
import { itInOwnNetwork } from '../../../support/processes/own-network.js'
import { unless } from '../../../support/requirements.js'

const ADDRESS = '192.0.2.1'
const WARNING = /^No network interface has the address 192\.0\.2\.1\. This node stays alone/

const ip = (line: string): void => void execFileSync('ip', line.split(' '))

/** Resolves with the number of warnings about the address. */
async function start(t: TestContext): Promise<number> {
  let warnings = 0
  const cluster = await startNode({
    config: { nodeId: 1, nodes: [{ nodeId: 1, address: ADDRESS }] },
    engine: 'native',
    encryption: { key: KEY },
    memoryOnly: true,
    log: ({ message }) => {
      if (WARNING.test(message)) warnings++
    },
  })
  t.after(() => cluster.close())
  return warnings
}

describe('an encrypted node on the native engine', { skip: unless('binding') }, () => {
  itInOwnNetwork(import.meta.url, 'starts alone, and warns that its host lacks its address', async t => {
    assert.equal(await start(t), 1)
  })

  itInOwnNetwork(import.meta.url, 'does not warn if the interface with its address is down', async t => {
    ip('link add lan type veth peer name switch')
    ip(`address add ${ADDRESS}/24 dev lan`)
    assert.equal(await start(t), 0)
  })
})
