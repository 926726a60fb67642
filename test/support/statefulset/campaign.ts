// `npm run campaign statefulset [ROUNDS]`: plays the life of a StatefulSet, and also requires that no write of a
// rolling update takes more than 2 s. That depends on the machine, so the test in CI leaves it out.

import { playLifeCycle } from './life-cycle.js'

const PAUSE_MAX_MS = 2000

for (let round = 1; round <= Number(process.argv[2] ?? 3); round++) {
  const { longestMs } = await playLifeCycle(line => console.log(`${round}: ${line}`))
  if (longestMs['rolling update']! <= PAUSE_MAX_MS) continue
  console.log(`${round}: FAILED: writes paused for more than ${PAUSE_MAX_MS} ms during the rolling update`)
  process.exitCode = 1
}
