// Runs one scenario on a testbed host: `process.js SCENARIO KIND FILE [server]`. The process must exit by itself, which
// shows that a closed handle leaves no timer or socket behind.

import type { DaemonKind } from '../testbed/service-cluster.js'
import { ONE_NODE } from './one-node.js'
import { Site } from './site.js'
import { THIN_CLIENTS } from './thin-clients.js'
import { THREE_NODES } from './three-nodes.js'

const SCENARIOS = { ...ONE_NODE, ...THREE_NODES, ...THIN_CLIENTS }
export type Scenario = keyof typeof SCENARIOS

const [scenario, kind, file, server] = process.argv.slice(2)
const site = new Site(kind as DaemonKind, file!, server === 'server')
await site.start()
await SCENARIOS[scenario as Scenario](site)
await site.stopServer('SIGKILL')
await site.stop('SIGKILL')
console.log('passed')
