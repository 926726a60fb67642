// The thread that lease-worker.ts starts. In: orders, and the certificates that the main thread trusts by default. Out:
// a message when it is ready, and then its reports.

import { parentPort } from 'node:worker_threads'
import { dialServer } from './addresses.js'
import { SYSTEM_ENVIRONMENT } from './connector.js'
import { serveRenewals } from './lease-renewer.js'
import type { ThreadOrder } from './shared-leases.js'

const port = parentPort!
let defaultCa: string | undefined
const receive = serveRenewals(
  { ...SYSTEM_ENVIRONMENT, dial: (address, ca, onReady) => dialServer(address, ca ?? defaultCa, onReady) },
  report => port.postMessage(report),
)
port.on('message', (message: ThreadOrder | string) => {
  if (typeof message === 'string') defaultCa = message
  else receive(message)
})
