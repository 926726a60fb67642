// Clients with the option `reconnect`, while their daemon or coordination server restarts. The scenarios are in
// test/support/reconnect/. `npm run campaign reconnect` runs each of them with both daemons.

import { describe, it } from 'node:test'
import { passes } from '../support/reconnect/run.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('a daemon client with automatic reconnection', { skip: interopSkip(), concurrency: 4 }, () => {
  it('keeps working through daemon restarts in a busy cluster of our daemons', () =>
    passes('restarts', 'ours', { hosts: 3 }))
  it('keeps working through restarts in a busy cluster of C daemons with coordination servers', () =>
    passes('restarts', 'c', { hosts: 3, hasServer: true }))
  it('keeps hundreds of event channels open within 64 MB of shared memory', () =>
    passes('manyChannels', 'ours', { hasServer: true }))
  it('keeps its watches when its coordination server changes to another release', () =>
    passes('serverReleases', 'ours', { hasServer: true }))
  it('waits for a coordination server that restarts while the daemon keeps running', () => passes('serverOnly', 'ours'))
  it('rejoins groups and resumes its subscriptions after our daemon restarts', () => passes('subscriptions', 'ours'))
  it('rejoins groups and resumes its subscriptions after the C daemon restarts', () => passes('subscriptions', 'c'))
  it('times out calls, and can be closed, during an outage', () => passes('closing', 'c'))
  it('that uses a coordination server times out calls, and can be closed, during an outage', () =>
    passes('closing', 'c', { hasServer: true }))
  it('closes if the daemon returns as another node or in another cluster', () => passes('identity', 'c'))
  it('reports data loss after a daemon restart if it held the only replica of the data', () => passes('onlyCopy', 'c'))
  it('has already lost its locks when it reports an outage', () => passes('listener', 'c'))
  it('reports one outage if the daemon dies again during the reconnection', () => passes('flapping', 'c'))
  it('stops a process that it supervises when the daemon dies, and restarts the process when quorum returns', () =>
    passes('supervision', 'c'))
  it("rejoins a CPG group after the daemon, still running, has closed the group's connection", () =>
    passes('oneConnection', 'ours'))
  it('ends the subscriptions that the restarted daemon does not support', () => passes('downgrade', 'ours'))
})
