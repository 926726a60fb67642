// `npm run example:failover`: three nodes on this machine run a web service that counts requests, under constant load.
// The serving process is killed, and then the serving node. Another one takes over within a second, and no count is
// lost. The optional argument is the port (8080).

import { fork } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { requireAddresses } from './loopback.js'

type Answer = { visitors: number; node: number; pid: number }

const NODE = fileURLToPath(new URL('failover/node.js', import.meta.url))
const port = Number(process.argv[2] ?? 8080)
const seconds = (since = 0) => `${((performance.now() - since) / 1000).toFixed(2)} s`
const tell = (text: string) => console.log(`${seconds().padStart(8)}  ${text}`)

let answered = 0

/** Retries until a request succeeds, for at most two minutes. */
async function visit(): Promise<Answer> {
  for (const signal = AbortSignal.timeout(120_000); !signal.aborted; ) {
    const response = await fetch(`http://127.0.0.1:${port}`).catch(() => pause(5))
    const answer = (await response?.json().catch(() => undefined)) as Answer | undefined
    if (answer === undefined) continue
    if (answer.visitors < ++answered) throw new Error(`visitor ${answered} was counted as number ${answer.visitors}`)
    return answer
  }
  throw new Error(`no node serves port ${port}`)
}

await requireAddresses()
tell(`Three nodes start a web service: http://127.0.0.1:${port}`)
const nodes = [1, 2, 3].map(id => fork(NODE, [`${id}`, `${port}`]))
// A node that cannot start prints the reason and exits.
for (const node of nodes) node.on('exit', code => code && process.exit(code))
await visit()
for (const victim of ['web server', 'node'] as const) {
  const killAt = performance.now() + 1500
  let answer = await visit()
  while (performance.now() < killAt) answer = await visit()
  tell(`Node ${answer.node} has counted ${answer.visitors} visitors. The ${victim} is killed.`)
  const since = performance.now()
  try {
    process.kill(victim === 'node' ? nodes[answer.node - 1]!.pid! : answer.pid, 'SIGKILL')
  } catch {
    // On an overloaded machine, its lease can expire first.
  }
  const { visitors, node } = await visit()
  tell(`Node ${node} welcomes visitor ${visitors}, ${seconds(since)} later.`)
}
const { visitors } = await visit()
tell(`${answered} visitors got a response, and ${visitors} were counted. No visit was lost.`)
process.exit()
