// A network client that counts while it holds a lock, and acquires it again after an error; holder.py does the same.
// In: the URL of a release's client, a credential file and a name. Out: the lines that network-clients.ts checks.

import { setTimeout as sleep } from 'node:timers/promises'

const PAUSE_MS = 200

const [library, credentialFile, name] = process.argv.slice(2) as [string, string, string]
const { connect } = (await import(library)) as typeof import('../../../src/client.js')
const client = await connect({ credentialFile, timeoutMs: 120_000 })
for (;;) {
  try {
    await client.lock(name, async ({ fence, signal }) => {
      console.log('granted', `${fence}`)
      for (;;) {
        const sum = await client.map('holders').increment(name)
        signal.throwIfAborted()
        console.log('counted', `${sum}`)
        await sleep(PAUSE_MS)
      }
    })
  } catch (error) {
    console.log('failed', `${error}`)
    await sleep(PAUSE_MS)
  }
}
