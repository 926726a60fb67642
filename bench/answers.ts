// Generates the summary above the measurement tables, and the headlines that README.md repeats. Both are derived from
// the tables, so they cannot disagree with them. In: the text of docs/reference/measurements.md. Out: questions and
// answers.

import { type MeasuredTable, markdownTable, measuredTable } from './page.js'
import { type Load, ROWS, rowTitle, throughputs, WIRE_PLACE } from './wire/rows.js'

interface Answer {
  readonly question: string
  /** The anchor of the section that has the figures. */
  readonly section: string
  /** Shown in the README: default settings and equal guarantees, and knet for daemons. */
  readonly isHeadline?: boolean
  /** Computes the answer; undefined if the page lacks the figures. */
  readonly answer: (page: string) => string | undefined
}

const ANSWERS: readonly Answer[] = [
  {
    question: 'How long is a sender stalled while one node of 3 loses 10 % of its packets, over unencrypted knet?',
    section: 'one-sick-node',
    isHeadline: true,
    answer(page) {
      const [, c, ours] = Object.values(row(measuredTable(page, 'sick'), '`loss-10`, 3 nodes')).map(number)
      return Number.isFinite(c) && Number.isFinite(ours) ? `${ours} % of the time; C ${c} %` : undefined
    },
  },
  {
    question:
      'How much of a slow link does one sender use in its first 10 s, over encrypted knet with opt-in forwarding?',
    section: 'beside-the-limit-of-the-network',
    answer(page) {
      const points = throughputs(measuredTable(page, WIRE_PLACE), 'start').filter(
        ({ transport }) => transport === 'knet',
      )
      const shares = (of: 'ours' | 'c'): string =>
        points.map(each => Math.round((100 * each[of]) / each.limit)).join(' / ')
      const sizes = points.map(({ nodes }) => nodes).join(' / ')
      const rates = points.map(({ megabits }) => megabits).join(' / ')
      return points.length === 0
        ? undefined
        : `${shares('ours')} % with ${sizes} nodes at ${rates} Mbit/s; C ${shares('c')} %`
    },
  },
  { question: 'How fast are C clients over udpu?', section: 'over-udpu', answer: path('udpu') },
  { question: 'How fast are C clients over unencrypted knet?', section: 'over-knet', answer: path('knet') },
  {
    question: 'How fast are C clients over encrypted knet, on 3 nodes after a warm-up?',
    section: 'over-encrypted-knet',
    isHeadline: true,
    answer: path('knet-sealed'),
  },
  {
    question: 'How many messages of 64 B does encrypted knet carry, after a warm-up?',
    section: 'beside-the-limit-of-the-network',
    isHeadline: true,
    answer: overKnet('small', 'thousand a second'),
  },
  {
    question: 'How much CPU does an idle daemon use, over encrypted knet?',
    section: 'beside-the-limit-of-the-network',
    isHeadline: true,
    answer: overKnet('idle', '% of a core'),
  },
  {
    question: 'How fast is the embedded engine?',
    section: 'embedded-engine',
    answer: path('embedded'),
  },
  {
    question: 'What is the throughput with jumbo frames?',
    section: 'jumbo-frames',
    answer(page) {
      const { 'ours, MB/s': ours, 'C, MB/s': c } = row(measuredTable(page, 'jumbo'), 'on')
      return ours && `${ours} MB a second; C ${c} MB`
    },
  },
  {
    question: 'How long does a request from a C client to its daemon take?',
    section: 'local-ipc',
    answer(page) {
      const { 'ours/libqb': ratio } = row(measuredTable(page, 'ipc'), 'shm, round trip, 64 B')
      return ratio && `${number(ratio)} times as long as with a server on libqb`
    },
  },
  {
    question: 'How long does a write of 100 B take, synced to disk on 3 nodes?',
    section: 'durable-writes',
    isHeadline: true,
    answer: page => beside(measuredTable(page, 'durable'), 'corosync-ts, on disk', '100 B, one at a time, ms', 'ms'),
  },
  {
    question: 'How many messages of 4 KiB do three subscribers get?',
    section: 'locks-watchers-and-messages',
    answer: page =>
      beside(
        measuredTable(page, 'services'),
        'corosync-ts',
        'messages of 4 KiB to three subscribers, per second',
        'a second',
      ),
  },
  {
    question: 'How long does a three-node ring take to form?',
    section: 'start',
    answer(page) {
      const table = measuredTable(page, 'start')
      const [ours, c] = ['ours', 'C'].map(kind => row(table, `${kind}, default timers`)['all members, ms'])
      return ours && `after ${number(ours)} ms; C ${c} ms`
    },
  },
  {
    question: 'How long does a tool take?',
    section: 'tools',
    answer(page) {
      const [, ...tools] = measuredTable(page, 'tools').values()
      const times = range(tools.map(cells => cells.get('times `node -e 0`')))
      return times && `${times} times as long as \`node -e 0\``
    },
  },
  {
    question: 'What does an idle daemon cost, over udpu?',
    section: 'idle-and-under-load',
    answer(page) {
      const table = measuredTable(page, 'idle')
      const [ours, c] = ['ours', 'C'].map(name => {
        const { 'idle, share of a core': share, 'idle, memory': memory } = row(table, name)
        return share && `${share} of a core and ${memory}`
      })
      return ours && `${ours}; C ${c}`
    },
  },
]

/** Returns the cells of one row, keyed by column title. */
function row(table: MeasuredTable, title: string): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(table.get(title) ?? [])
}

/** Extracts the first number of a cell, ignoring the goal after it. */
function number(cell: string | undefined): number {
  return Number(/\d+(?:\.\d+)?/.exec(cell ?? '')?.[0] ?? Number.NaN)
}

/** Formats a range such as `1.2 to 5.0`; undefined if no cell has a number. */
function range(cells: readonly (string | undefined)[]): string | undefined {
  const numbers = cells.map(number).filter(Number.isFinite)
  if (numbers.length === 0) return undefined
  const [least, most] = [Math.min(...numbers).toFixed(1), Math.max(...numbers).toFixed(1)]
  return least === most ? least : `${least} to ${most}`
}

/** Summarises a table by the range of its three-node ratios. */
function path(name: string): (page: string) => string | undefined {
  return page => {
    const rows = [...measuredTable(page, name)].filter(([title]) => !title.includes('node')).map(([, cells]) => cells)
    const messages = range(rows.map(cells => cells.get('messages, ours/C')))
    const latency = range(rows.map(cells => cells.get('latency, ours/C')))
    return messages && `${messages} times as many messages a second as C, at ${latency} times the latency`
  }
}

/** Our figures and those of C for one load of the wire benchmark, on each size of ring. */
function overKnet(load: Load, unit: string): (page: string) => string | undefined {
  return page => {
    const table = measuredTable(page, WIRE_PLACE)
    const rows = ROWS.filter(each => each.load === load && each.ring.transport === 'knet' && table.has(rowTitle(each)))
    const figures = (column: string): string => rows.map(each => row(table, rowTitle(each))[column]).join(' / ')
    const sizes = rows.map(({ ring }) => ring.nodes).join(' / ')
    return rows.length === 0 ? undefined : `${figures('ours')} ${unit} with ${sizes} nodes; C ${figures('C')}`
  }
}

/** Formats our figure, followed by those of the other systems in the table. */
function beside(table: MeasuredTable, own: string, column: string, unit: string): string | undefined {
  const ours = table.get(own)?.get(column) ?? '-'
  if (ours === '-') return undefined
  const others = [...table].flatMap(([name, cells]) => {
    const figure = cells.get(column) ?? '-'
    return name.startsWith('corosync-ts') || figure === '-' ? [] : [`${name} ${figure}`]
  })
  return `${ours} ${unit}; ${others.join(', ')}`
}

/** `link` is the path from the target page to docs/reference/measurements.md; empty for that page itself. */
export function answersTable(page: string, link: string, only: 'all' | 'headlines'): string {
  const rows = ANSWERS.flatMap(({ question, section, isHeadline = false, answer }) => {
    const text = only === 'all' || isHeadline ? answer(page) : undefined
    return text ? [[`[${question}](${link}#${section})`, text]] : []
  })
  return markdownTable(['question', 'answer'], rows)
}
