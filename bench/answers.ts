// Generates the figures of README.md. Each is a cell of a recorded table, so the two cannot disagree.
// In: the text of docs/reference/performance.md. Out: Markdown. Tables of different runs are refused.

import { markdownTable, measuredTable, measuredText, PERFORMANCE_PAGE } from './page.js'
import { provenanceIn } from './provenance.js'
import { CHART_FILE, CHART_TITLE } from './sick/chart.js'
import { LOADS, type Load } from './wire/rows.js'

export const README_COMMAND = 'npm run bench -- --only readme'

/** A row is found by the start of its title. */
type Cell = readonly [row: string, column: string]

interface Answer {
  readonly title: string
  readonly place: string
  /** The anchor of the section that has the table. */
  readonly section: string
  readonly unit: string
  readonly ours: Cell
  readonly peer: 'C daemon' | 'etcd'
  readonly theirs: Cell
  /** The row with the CPU time of the servers for each write, in the same columns. */
  readonly cpuRow?: string
}

function ofWire(title: string, load: Load, unit: string = LOADS[load][1]): Answer {
  const row = `${LOADS[load][0]}: 3 nodes, encrypted knet`
  return {
    title,
    place: 'wire',
    section: 'new-and-idle-rings',
    unit,
    ours: [row, 'ours'],
    peer: 'C daemon',
    theirs: [row, 'C'],
  }
}

function ofKnet(size: string): Answer {
  return {
    title: `Messages of ${size} from one sender, after a warm-up`,
    place: 'knet-sealed',
    section: 'over-encrypted-knet',
    unit: 'a second',
    ours: [size, 'ours, msg/s'],
    peer: 'C daemon',
    theirs: [size, 'C, msg/s'],
  }
}

const ETCD_SECTIONS = { 'network-clients': 'clients-over-tls', everyday: 'an-everyday-load', delay: 'network-delay' }

function ofEtcd(title: string, place: keyof typeof ETCD_SECTIONS, row: string, unit: string): Answer {
  const section = ETCD_SECTIONS[place]
  return { title, place, section, unit, ours: [row, 'corosync-ts'], peer: 'etcd', theirs: [row, 'etcd'] }
}

/** Three nodes with default settings and equal guarantees. */
const ANSWERS: readonly Answer[] = [
  ofWire('Latency at 10 messages a second, on a new ring', 'light', 'µs'),
  ofKnet('64 B'),
  ofKnet('64 KiB'),
  ofWire('CPU of an idle daemon', 'idle'),
  ofWire('Memory of an idle daemon', 'memory'),
  {
    ...ofEtcd('Durable writes from 64 clients, steady state', 'network-clients', '64 clients: writes/s', 'a second'),
    cpuRow: '64 clients: CPU of all servers',
  },
  {
    ...ofEtcd('A durable write from one busy client, steady state', 'network-clients', 'one client: write, ms', 'ms'),
    cpuRow: 'one client: CPU of all servers',
  },
  {
    ...ofEtcd('A durable write at 20 a second, on a new cluster', 'everyday', 'isolated write, ms', 'ms'),
    cpuRow: 'CPU of all nodes for each write, ms',
  },
  ofEtcd(
    'An isolated durable write with 1 ms of delay between servers, after a warm-up',
    'delay',
    '3 nodes, 1 ms: isolated write',
    'ms',
  ),
  ofEtcd('Memory of a server', 'everyday', 'resident memory of a node', 'MB'),
]

/** Rows of `npm run bench calls`, which takes too long to share a run with the others. Each has its largest input. */
const CALLS = [
  { title: 'Counting the keys of a map', place: 'calls-maps', section: 'maps', row: 'count all' },
  { title: 'A durable write', place: 'calls-maps', section: 'maps', row: 'write' },
  {
    title: 'A restart of all nodes after a kill',
    place: 'calls-restarts',
    section: 'restarts-and-backups',
    row: 'restart after a kill',
  },
  { title: 'A job for one worker', place: 'calls-messaging', section: 'channels-and-queues', row: 'queue: work, 1 at' },
  {
    title: 'Adding a job, 64 at a time',
    place: 'calls-messaging',
    section: 'channels-and-queues',
    row: 'queue: put, 64 at',
  },
] as const

export const CALL_PLACES: readonly string[] = CALLS.map(({ place }) => place)

/** The places of the other tables that README.md quotes, including that of the chart. */
export const README_PLACES: readonly string[] = [...new Set(['sick', ...ANSWERS.map(({ place }) => place)])]

/** Throws unless all tables name the same run, commit and machine. */
function sharedProvenance(page: string): { line: string; peers: readonly string[] } {
  const all = README_PLACES.map(place => provenanceIn(measuredText(page, place) ?? ''))
  const [first] = all
  const odd = all.findIndex(
    each => !each || each.run !== first!.run || each.ours !== first!.ours || each.machine !== first!.machine,
  )
  if (odd >= 0) throw new Error(`the table '${README_PLACES[odd]}' is from another run: use \`${README_COMMAND}\``)
  const peers = [...new Set(all.flatMap(each => each!.peers))]
  const { ours, machine, run } = first!
  return {
    line: `The chart and the other rows are from one run of \`${README_COMMAND}\`, ${run}: ${[ours, ...peers].join(', ')}; ${machine}.`,
    peers,
  }
}

function figureOf(page: string, place: string, [row, column]: Cell): string {
  const figure = [...measuredTable(page, place)].find(([name]) => name.startsWith(row))?.[1].get(column)
  if (!figure) throw new Error(`the table '${place}' has no figure for '${row}' in the column '${column}'`)
  return figure
}

function callRows(page: string): string[][] {
  return CALLS.map(({ title, place, section, row }) => {
    const figure = (column: string): string => figureOf(page, place, [row, column])
    const peer = provenanceIn(measuredText(page, place)!)!.peers.find(each => each.startsWith(figure('peer')))
    const link = `[${title}, ${figure('input')}](${PERFORMANCE_PAGE}#${section})`
    return [link, `${figure('ours, ms')} ms`, `${peer}: ${figure('its time, ms')} ms`]
  })
}

export function readmeFigures(page: string): string {
  const { line, peers } = sharedProvenance(page)
  const rows = ANSWERS.map(({ title, place, section, unit, ours, peer, theirs, cpuRow }) => {
    const text = (cell: Cell): string =>
      `${figureOf(page, place, cell)} ${unit}${cpuRow ? ` (CPU: ${figureOf(page, place, [cpuRow, cell[1]])} ms)` : ''}`
    const name = peers.find(each => each.startsWith(peer)) ?? peer
    return [`[${title}](${PERFORMANCE_PAGE}#${section})`, text(ours), `${name}: ${text(theirs)}`]
  })
  return [
    markdownTable(['three nodes, encrypted', 'corosync-ts', 'compared with'], [...rows, ...callRows(page)]),
    `The rows with etcd and NATS use \`corosync-node\` and its client. CPU is that of all three servers for each write. The last ${CALLS.length} rows are from \`npm run bench calls\`, where each peer has its Node.js client; in the others, etcd has its Go client.`,
    `[![${CHART_TITLE}](${CHART_FILE})](${PERFORMANCE_PAGE}#one-sick-node)`,
    line,
  ].join('\n\n')
}
