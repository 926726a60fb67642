// Runs 200 clients on one of our daemons for two minutes (--seconds) in ten rounds (--rounds; with one round they stay
// connected throughout). Some are killed at random and replaced. The others must see the same message order, and the
// daemon must release descriptors, files and memory. Prints the daemon's resources after each round, and its memory
// during it. Needs root for namespaces.

import { atRest, holdings, letGo, runCrowd } from '../test/support/testbed/crowd.js'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'
import { interopSkipReason } from '../test/support/testbed/testbed.js'
import { readOptions } from './options.js'

const SAMPLE_MS = 20_000
/** The allowed memory growth over the first round, in megabytes. It covers V8's reserve, but not a steady leak. */
const RESERVE_MB = 64

const options = readOptions({
  seconds: { type: 'string', default: '120' },
  kills: { type: 'string', default: '500' },
  rounds: { type: 'string', default: '10' },
  /** Messages per second from each client. */
  rate: { type: 'string', default: '5' },
})
const seconds = Number(options.seconds)
const kills = Number(options.kills)
const rounds = Number(options.rounds)
if (!(rounds >= 1) || !(seconds >= rounds) || !(kills >= 0)) {
  console.error('there is at least one round, of at least one second')
  process.exit(2)
}
const blocker = interopSkipReason()
if (blocker) {
  console.error(blocker)
  process.exit(2)
}

const cluster = await ServiceCluster.form(['ours', 'ours'])
let failed = false
try {
  const round = {
    steady: 150,
    victims: 50,
    rate: Number(options.rate),
    bytes: 200,
    ms: (seconds * 1000) / rounds,
    kills: Math.round(kills / rounds),
  }
  await runCrowd(cluster, { ...round, ms: 1000, kills: 5 })
  const first = await atRest(cluster, 1)
  console.log(`before: ${JSON.stringify(first)}`)
  for (let i = 1; i <= rounds; i++) {
    const began = performance.now()
    const sampling = setInterval(() => {
      const { descriptors, files, residentMb, privateMb } = holdings(cluster, 1)
      const after = Math.round((performance.now() - began) / 1000)
      console.log(
        `after ${after} s: ${descriptors} descriptors, ${files} connections' directories, ${residentMb.toFixed(0)} MB, ` +
          `${privateMb.toFixed(0)} MB without what it shares`,
      )
    }, SAMPLE_MS)
    const { delivered, seconds: took } = await runCrowd(cluster, round).finally(() => clearInterval(sampling))
    const now = await letGo(cluster, 1, first)
    console.log(`round ${i}: ${delivered} messages in ${took.toFixed(1)} s, ${JSON.stringify(now)}`)
    if (now.residentMb > first.residentMb + RESERVE_MB) failed = true
  }
  if (failed) console.error(`memory grew by more than ${RESERVE_MB} MB`)
} finally {
  await cluster.down()
}
process.exit(failed ? 1 : 0)
