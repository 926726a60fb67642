// A replica of a counter that it keeps incrementing. It prints `voters ID ...` when the voters change, and `count N`
// for each acknowledged increment. Used by test/interop/voters.test.ts.

import { setTimeout as pause } from 'node:timers/promises'
import { connect, replicate } from 'corosync-ts'

const PAUSE_MS = 100

let count = 0
const machine = {
  apply: () => ++count,
  snapshot: () => new TextEncoder().encode(`${count}`),
  restore: (state: Uint8Array) => {
    count = Number(new TextDecoder().decode(state))
  },
}
const replica = await replicate(await connect(), 'count', machine, { memoryOnly: true, followConfiguration: true })
console.log('ready')
let told = ''
for (;;) {
  const result = await replica.submit('').catch(() => undefined)
  if (result !== undefined) console.log(`count ${result}`)
  const voters = `voters ${replica.voters.join(' ')}`
  if (voters !== told) console.log(voters)
  told = voters
  await pause(PAUSE_MS)
}
