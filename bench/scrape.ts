// Measures how scraping /metrics every 100 ms affects message latency on a two-node ring. It compares a scraped node,
// an unscraped node, and a control in which the same text is fetched from another process on that host, because the
// scraper itself uses CPU. The cases alternate within one run. Needs root for namespaces. --write records the table in
// docs/reference/measurements.md.

import { converged, createCluster } from '../test/support/testbed/peers.js'
import { interopSkipReason, until } from '../test/support/testbed/testbed.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const options = readOptions({
  rounds: { type: 'string', default: '9' },
  pings: { type: 'string', default: '10000' },
  write: { type: 'boolean', default: false },
})
const PORT = 9644
const INTERVAL_MS = 100
const OTHER_PORT = 9645
/**
 * Scripts that run on the scraped host throughout. The scraper prints a dot per response, and signals select its
 * target.
 */
const SCRAPER = `
let timer
const ask = async port => {
  const answer = await fetch('http://127.0.0.1:' + port + '/metrics')
  if ((await answer.text()).includes('corosync_ring_members 2')) process.stdout.write('.')
}
const follow = port => () => { clearInterval(timer); timer = setInterval(ask, ${INTERVAL_MS}, port) }
process.on('SIGUSR2', follow(${PORT}))
process.on('SIGWINCH', follow(${OTHER_PORT}))
process.on('SIGURG', () => clearInterval(timer))
process.on('SIGTERM', () => process.exit())
setInterval(() => {}, 60_000)
ask(${OTHER_PORT})`
const OTHER = `
fetch('http://127.0.0.1:${PORT}/metrics').then(answer => answer.text()).then(text =>
  require('node:http').createServer((_, response) => response.end(text)).listen(${OTHER_PORT}, '127.0.0.1', () => console.log('.')))`

const blocker = interopSkipReason()
if (blocker) throw new Error(blocker)

const { testbed, peers } = await createCluster(['daemon', 'daemon'], { record: false })
try {
  testbed.configure({ transport: 'knet', more: `system {\n  status_listen: 127.0.0.1:${PORT}\n}\n` })
  for (const peer of peers) peer.start()
  await converged(peers, [1, 2])
  const rounds = () => ({ p50: [] as number[], p99: [] as number[] })
  const found = { alone: rounds(), other: rounds(), scraped: rounds() }
  const ping = async (into: { p50: number[]; p99: number[] }) => {
    const { us_p50 = 0, us_p99 = 0 } = await peers[0]!.ping('scrape', 1024, Number(options.pings))
    into.p50.push(us_p50)
    into.p99.push(us_p99)
  }
  // The first round is a warm-up and is discarded.
  await ping({ p50: [], p99: [] })
  const start = async (program: string) => {
    const started = testbed.host(1).spawn(process.execPath, ['-e', program])
    await until('the first answer', 10_000, () => (started.stdout === '' ? undefined : true))
    return started
  }
  const other = await start(OTHER)
  const scraper = await start(SCRAPER)
  for (let round = 0; round < Number(options.rounds); round++) {
    scraper.signal('SIGURG')
    await ping(found.alone)
    scraper.signal('SIGWINCH')
    await ping(found.other)
    scraper.signal('SIGUSR2')
    await ping(found.scraped)
  }
  await scraper.stop()
  await other.stop()
  const row = (name: string, { p50, p99 }: { p50: number[]; p99: number[] }) => [
    name,
    median(p50).toFixed(0),
    median(p99).toFixed(0),
    `${Math.min(...p99).toFixed(0)} to ${Math.max(...p99).toFixed(0)}`,
  ]
  const table = markdownTable(
    ['the node is', 'p50, us', 'p99, us', 'p99 of the rounds'],
    [
      row('left alone', found.alone),
      row(`left alone, another program is asked every ${INTERVAL_MS} ms`, found.other),
      row(`scraped every ${INTERVAL_MS} ms`, found.scraped),
    ],
  )
  console.log(table)
  const how = `medians of ${options.rounds} rounds in turns, ${options.pings} messages of 1 KiB each`
  if (options.write) recordTable('scrape', `${how}, ${scraper.stdout.length} answers with metrics`, table)
} finally {
  await testbed.down()
}
