// Draws the sick-node benchmark with default settings, with one panel for each kind of write.
// In: the text of the performance page. Out: SVG.

import { type MeasuredTable, measuredTable } from '../page.js'

export const CHART_FILE = 'docs/images/sick-node.svg'
export const CHART_TITLE = 'The longest write on a healthy node while one node of three is sick'

const FAULTS = [
  ['loss-10', '10 % packet loss'],
  ['broken-pair', 'partial partition'],
  ['flapping', 'flapping port'],
  ['stutter', 'repeated pauses'],
  ['freeze', 'frozen process'],
] as const

type Series = readonly [column: string, label: string, color: string]

const PANELS: readonly (readonly [title: string, series: readonly Series[]])[] = [
  [
    'Ordered messages',
    [
      ['our daemon', 'corosync-ts daemon', '#0969da'],
      ['C daemon', 'C daemon', '#bc4c00'],
    ],
  ],
  [
    'Writes to a key',
    [
      ['embedded node', 'corosync-ts, embedded', '#0969da'],
      ['etcd, sick leader', 'etcd, sick leader', '#24292f'],
      ['etcd, sick follower', 'etcd, sick follower', '#6e7781'],
    ],
  ],
]
const PANEL = { left: 140, width: 340, top: 150 }
const BAR = { length: 270, pitch: 15 }
const ROW_HEIGHT = 58
const WIDTH = PANEL.left + PANELS.length * PANEL.width
const HEIGHT = PANEL.top + FAULTS.length * ROW_HEIGHT + 10

function text(x: number, y: number, content: string, attributes = ''): string {
  return `<text x="${x}" y="${y}"${attributes && ` ${attributes}`}>${content}</text>`
}

function longestMs(table: MeasuredTable, fault: string, column: string): number | undefined {
  const [, ms] = /(\d+) ms/.exec(table.get(`\`${fault}\`, 3 nodes`)?.get(column) ?? '') ?? []
  return ms === undefined ? undefined : Number(ms)
}

function bar(x: number, y: number, ms: number | undefined, scaleMs: number): string {
  if (ms === undefined) return text(x, y + 11, 'not measured')
  const length = Math.max(1, Math.round((ms / scaleMs) * BAR.length))
  const label = ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`
  return `<rect x="${x}" y="${y}" width="${length}" height="${BAR.pitch - 2}"/>${text(x + length + 6, y + 11, label)}`
}

export function sickChart(page: string): string {
  const table = measuredTable(page, 'sick')
  const times = (column: string): (number | undefined)[] => FAULTS.map(([fault]) => longestMs(table, fault, column))
  const all = PANELS.flatMap(([, series]) => series.flatMap(([column]) => times(column)))
  const scaleMs = Math.max(1, ...all.map(ms => ms ?? 0))
  const panels = PANELS.flatMap(([title, series], panel) => {
    const x = PANEL.left + panel * PANEL.width
    const top = PANEL.top + Math.round((ROW_HEIGHT - series.length * BAR.pitch) / 2)
    return [
      text(x, 86, title, 'font-weight="bold"'),
      ...series.flatMap(([column, label, color], i) => [
        `<g fill="${color}">`,
        text(x, 105 + i * 16, `■ ${label}`),
        ...times(column).map((ms, row) => bar(x, top + row * ROW_HEIGHT + i * BAR.pitch, ms, scaleMs)),
        '</g>',
      ]),
    ]
  })
  const size = `width="${WIDTH}" height="${HEIGHT}"`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="13" fill="#24292f">`,
    `<title>${CHART_TITLE}</title>`,
    `<rect ${size} fill="#fff"/>`,
    text(16, 30, CHART_TITLE, 'font-size="17" font-weight="bold"'),
    text(16, 52, 'Default settings, no encryption. Shorter is better.'),
    ...FAULTS.flatMap(([, label], row) => [
      `<path d="M16 ${PANEL.top + row * ROW_HEIGHT}H${WIDTH - 16}" stroke="#e1e4e8"/>`,
      text(16, PANEL.top + (row + 0.5) * ROW_HEIGHT + 4, label),
    ]),
    ...panels,
    '</svg>\n',
  ].join('\n')
}
