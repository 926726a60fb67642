// A client that works through a whole campaign. It keeps its own lock and writes under it, takes turns at a lock that
// all clients share, and waits for the lock of its rival. Out: the events of ledger.ts, as JSON lines.

import { connect, type Lock } from '../../../src/client.js'
import { pause } from '../processes/eventually.js'
import { type ClientEvent, monotonicMs, PAUSE_MS, TURN_LOCK, WRITES_MAP } from './ledger.js'

const [name = '', rival = '', credentialFile, blockedFor] = process.argv.slice(2)
const blockMs = Number(blockedFor)
const client = await connect({
  credentialFile,
  label: name,
  timeoutMs: 120_000,
  log: ({ message }) => console.error(new Date().toISOString(), message),
  ...(blockMs > 0 && { maxBlockedMs: 4 * blockMs }),
})
client.on('end', error => {
  throw error
})
client.on('reconnect', server => console.error(new Date().toISOString(), 'moved to', server))
let writes = 0

function report(event: ClientEvent): void {
  console.log(JSON.stringify(event))
}

/** The time is read first, so the lock was held at that time or later. */
function confirm(lockName: string, lock: Lock): void {
  const at = monotonicMs()
  if (!lock.isHeld) throw lock.signal.reason ?? new Error('the lease has ended')
  report({ kind: 'held', lock: lockName, fence: lock.fence, at })
}

async function keepTaking(lockName: string, work: (lock: Lock) => Promise<void>): Promise<never> {
  for (; ; await pause(PAUSE_MS)) {
    const requestedAt = monotonicMs()
    try {
      await client.lock(lockName, async lock => {
        confirm(lockName, lock)
        await work(lock)
        confirm(lockName, lock)
      })
      report({ kind: 'released', lock: lockName, requestedAt })
    } catch (error) {
      report({ kind: 'failed', lock: lockName, error: `${error}`, at: monotonicMs() })
    }
  }
}

async function write(lock: Lock): Promise<void> {
  for (; ; await pause(PAUSE_MS)) {
    const [key, sentAt] = [`${name}/${++writes}`, monotonicMs()]
    await lock.map(WRITES_MAP).set(key, 1)
    report({ kind: 'written', key, sentAt, at: monotonicMs() })
    confirm(name, lock)
  }
}

keepTaking(name, write)
keepTaking(TURN_LOCK, () => pause(PAUSE_MS))
keepTaking(rival, async () => {})
// Each block outlasts the lease, so only the lease thread can keep the locks.
while (blockMs > 0) {
  await pause(blockMs / 2)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs)
}
