// The thread that lease-thread.ts starts. In: orders. Out: a message when it is ready, and then its reports.

import { parentPort } from 'node:worker_threads'
import { SYSTEM_ENVIRONMENT } from './connector.js'
import { LeaseRenewer } from './lease-renewer.js'

const port = parentPort!
const renewer = new LeaseRenewer(SYSTEM_ENVIRONMENT, {
  warn: message => port.postMessage(message),
  learned: report => port.postMessage(report),
  serverRefused: (...refusal) => port.postMessage(refusal),
})
port.on('message', order => renewer.update(order))
port.postMessage('ready')
