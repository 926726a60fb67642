// The thread that lease-worker.ts starts. In: orders. Out: a message when it is ready, and then its reports.

import { parentPort } from 'node:worker_threads'
import { SYSTEM_ENVIRONMENT } from './connector.js'
import { serveRenewals } from './lease-renewer.js'

const port = parentPort!
port.on(
  'message',
  serveRenewals(SYSTEM_ENVIRONMENT, report => port.postMessage(report)),
)
