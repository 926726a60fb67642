// `npm run campaign clients [ROUNDS [FAULT_PATTERN]]`: every fault in each round, with more load than the test in CI,
// and with the client's default lease and timeout.

import { HOLDER_FAULTS, playLostHolders } from './lost-holders.js'
import { playServerFaults, SERVER_FAULTS } from './server-faults.js'
import { playTransfers } from './transfers.js'

const [rounds = '10', pattern = ''] = process.argv.slice(2)

function planOf<Name extends string>(faults: Record<Name, unknown>): Name[] {
  const names = (Object.keys(faults) as Name[]).filter(name => new RegExp(pattern).test(name))
  return Array.from({ length: Number(rounds) }, () => names).flat()
}

const [faults, holderFaults] = [planOf(SERVER_FAULTS), planOf(HOLDER_FAULTS)]
const transfers = planOf({ transfers: true }).length
if (faults.length + holderFaults.length + transfers === 0) {
  console.error(
    `Pass a number of rounds, and a pattern for: ${Object.keys({ ...SERVER_FAULTS, ...HOLDER_FAULTS, transfers }).join(', ')}`,
  )
  process.exit(2)
}
for (const kind of transfers > 0 ? (['marked', 'plain'] as const) : []) {
  const { all, lost } = await playTransfers(kind, transfers)
  console.log(`with ${kind === 'marked' ? 'lock' : 'client'}.map(), ${lost} of ${all} transfers are lost`)
  if (lost > 0 !== (kind === 'plain')) process.exitCode = 1
}
if (holderFaults.length > 0) await playLostHolders(holderFaults, console.log)
if (faults.length > 0) {
  const longestMs = await playServerFaults({ faults, pauseMs: 10, log: console.log })
  console.log('\nThe longest write of all rounds:')
  for (const [fault, ms] of longestMs) console.log(`${fault.padEnd(24)}${`${ms}`.padStart(6)} ms`)
}
