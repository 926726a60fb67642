// Generates the figures of README.md. Each is a cell of a recorded table, so the two cannot disagree.
// In: the text of docs/reference/performance.md. Out: Markdown.

import { markdownTable, measuredTable, PERFORMANCE_PAGE } from './page.js'
import { CHART_FILE, CHART_TITLE } from './sick/chart.js'
import { LOADS, type Load } from './wire/rows.js'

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
    title: `Messages of ${size}, after a warm-up`,
    place: 'knet-sealed',
    section: 'over-encrypted-knet',
    unit: 'a second',
    ours: [size, 'ours, msg/s'],
    peer: 'C daemon',
    theirs: [size, 'C, msg/s'],
  }
}

function overTls(title: string, column: string, unit: string): Answer {
  return {
    title,
    place: 'network-clients',
    section: 'clients-over-tls',
    unit,
    ours: ['corosync-ts, warm', column],
    peer: 'etcd',
    theirs: ['etcd, warm', column],
  }
}

/** Three nodes with default settings and equal guarantees; daemons use encrypted knet. */
export const ANSWERS: readonly Answer[] = [
  ofWire('Latency at 10 messages a second, on a new ring', 'light', 'µs'),
  ofKnet('64 B'),
  ofKnet('64 KiB'),
  ofWire('CPU of an idle daemon', 'idle'),
  ofWire('Memory of an idle daemon', 'memory'),
  {
    title: 'One durable write on an embedded node, unencrypted, after a warm-up',
    place: 'durable',
    section: 'durable-writes',
    unit: 'ms',
    ours: ['corosync-ts', '100 B, one at a time, ms'],
    peer: 'etcd',
    theirs: ['etcd', '100 B, one at a time, ms'],
  },
  {
    title: 'An isolated durable write over TLS',
    place: 'everyday',
    section: 'an-everyday-load',
    unit: 'ms',
    ours: ['isolated write', 'corosync-ts'],
    peer: 'etcd',
    theirs: ['isolated write', 'etcd'],
  },
  overTls('Durable writes over TLS from 64 clients, after a warm-up', '64 clients, writes/s', 'a second'),
]

/** An answer whose cells the page lacks is left out. */
export function readmeFigures(page: string): string {
  const rows = ANSWERS.flatMap(({ title, place, section, unit, ours, peer, theirs }) => {
    const table = [...measuredTable(page, place)]
    const [own, other] = [ours, theirs].map(([row, column]) =>
      table.find(([name]) => name.startsWith(row))?.[1].get(column),
    )
    return own && other
      ? [[`[${title}](${PERFORMANCE_PAGE}#${section})`, `${own} ${unit}`, `${peer}: ${other} ${unit}`]]
      : []
  })
  const chart = `[![${CHART_TITLE}](${CHART_FILE})](${PERFORMANCE_PAGE}#one-sick-node)`
  return `${chart}\n\n${markdownTable(['three nodes; daemons use encrypted knet', 'corosync-ts', 'compared with'], rows)}`
}
