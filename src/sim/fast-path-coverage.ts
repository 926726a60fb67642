// What a campaign of the fast path must exercise: each shortcut, each fallback, and each fault of each kind of packet.
// Input: the summed counts of its runs. Output: a summary, and what never occurred.

import { PACKET_FATES } from './packet-faults.js'
import { PACKET_KINDS } from './packet-tap.js'

export const Occurs = {
  runOn: 'runs with the switch on',
  runMixed: 'runs with the switch on some nodes only',
  runOff: 'runs with the switch off',
  loan: 'loans to a member',
  ownLoan: 'loans to the representative',
  wrapInLoan: 'sequence numbers that wrapped in a loan',
  safeDirectly: 'messages safe by acknowledgements',
  roundByAnswers: 'rounds completed by answers',
  readByRound: 'checked reads through a round',
  directCommit: 'checked writes committed on a direct report',
  timeout: 'fallback timeouts',
  recall: 'tokens that left during a loan',
  safeByToken: 'messages safe by a rotation',
  roundByToken: 'rounds completed by a rotation',
  roundAbandoned: 'rounds abandoned at a ring change',
  orderedRead: 'checked reads through the total order',
  orderedCommit: 'checked writes committed on an ordered report',
  reportTimeout: 'timeouts of direct reports',
  boundedWait: 'waits checked against the fallback bound',
  safeSend: 'checked safe sends',
  safeDelivery: 'checked safe deliveries',
  barrier: 'checked read barriers',
  receipt: 'checked receipts',
  roundTrips: 'checked pairs of own deliveries',
} as const

type Totals = Readonly<Record<string, number>>

export function describeCoverage(totals: Totals): string[] {
  const fates = (packet: string): string =>
    PACKET_FATES.map(fate => `${totals[`${packet} ${fate}`] ?? 0} ${fate}`).join(', ')
  return [
    ...Object.values(Occurs).map(name => `${name}: ${totals[name] ?? 0}`),
    ...PACKET_KINDS.map(packet => `${packet} packets: ${fates(packet)}`),
  ]
}

export function missingCoverage(totals: Totals): string[] {
  const faults = PACKET_KINDS.flatMap(packet => PACKET_FATES.map(fate => `${packet} ${fate}`))
  return [...Object.values(Occurs), ...faults].filter(name => (totals[name] ?? 0) === 0)
}
