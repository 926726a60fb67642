// `npm run campaign reconnect [TITLE_PATTERN]`: every scenario of a reconnecting client with both daemons. Clusters of
// three nodes use knet, and add kills at random times. Needs root.

import { describe, it } from 'node:test'
import { ONE_NODE } from './one-node.js'
import type { Scenario } from './process.js'
import { passes } from './run.js'

const pattern = new RegExp(process.argv[2] ?? '')

function add(title: string, ...args: Parameters<typeof passes>): void {
  if (pattern.test(title)) it(title, () => passes(...args))
}

describe('a daemon client with automatic reconnection', { concurrency: 2 }, () => {
  add('10 000 channels', 'tenThousandChannels', 'ours', { hasServer: true })
  for (const kind of ['ours', 'c'] as const) {
    for (const hasServer of [false, true]) {
      add(`kills, ${kind}, ${hasServer ? 'with' : 'no'} server`, 'kills', kind, { hosts: 3, hasServer, isKnet: true })
    }
    // A downgrade starts from our daemon, and only ours survives damaged shared memory.
    const scenarios = Object.keys(ONE_NODE).filter(
      name => kind === 'ours' || !['downgrade', 'oneConnection'].includes(name),
    )
    for (const scenario of scenarios) add(`${scenario}, ${kind}`, scenario as Scenario, kind)
  }
})
