// An embedded node that sends itself SIGTERM once it is ready, and prints its health during the handover.

import { writeSync } from 'node:fs'
import { handOverAtSignal } from '../../../src/connection/embedded/exit-signals.js'
import { startNode } from '../../../src/index.js'

const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port: Number(process.argv[2]) }
const cluster = await startNode({ config, memoryOnly: true })
await cluster.ready()
const print = async () =>
  writeSync(1, `${JSON.stringify([cluster.health.liveness(), await cluster.health.readiness()])}\n`)
handOverAtSignal(print)
process.kill(process.pid, 'SIGTERM')
