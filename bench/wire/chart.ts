// Draws throughput against the number of nodes, with one panel per transport. In: recorded figures. Out: SVG.
// The rings differ in their link rates, so the height of a point is its share of the limit.

import { SHAPED_RINGS, type Throughput, TRANSPORT_TITLES } from './rows.js'

export const CHART_FILE = 'docs/images/throughput.svg'
export const CHART_TITLE =
  'Throughput of one sender with opt-in forwarding, by the number of nodes, as a share of the limit'

const PANEL_WIDTH = 400
const HEIGHT = 390
const PLOT = { left: 60, right: 385, top: 90, bottom: 300, inset: 40 }
const SERIES = [
  { key: 'ours', name: 'corosync-ts', color: '#0969da' },
  { key: 'c', name: 'C daemon', color: '#bc4c00' },
] as const
const SIZES = SHAPED_RINGS.map(({ nodes }) => nodes)

function xOf(nodes: number): number {
  const position = (nodes - Math.min(...SIZES)) / (Math.max(...SIZES) - Math.min(...SIZES))
  return Math.round(PLOT.left + PLOT.inset + position * (PLOT.right - PLOT.left - 2 * PLOT.inset))
}

function yOf(share: number): number {
  return Math.round(PLOT.bottom - share * (PLOT.bottom - PLOT.top))
}

function text(x: number, y: number, content: string, color = '#24292f'): string {
  return `<text x="${x}" y="${y}" fill="${color}">${content}</text>`
}

function axes(points: readonly Throughput[]): string[] {
  return [
    ...[0, 0.25, 0.5, 0.75, 1].flatMap(share => [
      `<path d="M${PLOT.left} ${yOf(share)}H${PLOT.right}" stroke="${share === 1 ? '#57606a' : '#e1e4e8'}"/>`,
      text(PLOT.left - 24, yOf(share) + 4, share === 1 ? 'limit' : `${share * 100} %`),
    ]),
    ...points.flatMap(({ nodes, megabits }) => [
      text(xOf(nodes), PLOT.bottom + 28, `${nodes} nodes`),
      text(xOf(nodes), PLOT.bottom + 44, `${megabits} Mbit/s`, '#57606a'),
    ]),
  ]
}

function curve(points: readonly Throughput[], { key, color }: (typeof SERIES)[number]): string[] {
  const marks = points.map(point => ({ point, x: xOf(point.nodes), y: yOf(point[key] / point.limit) }))
  return [
    `<polyline points="${marks.map(({ x, y }) => `${x},${y}`).join(' ')}" fill="none" stroke="${color}" stroke-width="2"/>`,
    ...marks.flatMap(({ point, x, y }) => {
      const isUpper = key === (point.ours >= point.c ? 'ours' : 'c')
      const label = text(x, y + (isUpper ? -9 : 18), `${point[key]} MB/s`, color)
      return [`<circle cx="${x}" cy="${y}" r="4" fill="${color}"/>`, label]
    }),
  ]
}

export function throughputChart(all: readonly Throughput[]): string {
  const panels = Object.entries(TRANSPORT_TITLES).flatMap(([transport, title], i) => {
    const points = all.filter(point => point.transport === transport)
    return [
      `<g transform="translate(${i * PANEL_WIDTH})">`,
      text((PLOT.left + PLOT.right) / 2, PLOT.top - 26, title),
      ...axes(points),
      ...SERIES.flatMap(series => curve(points, series)),
      '</g>',
    ]
  })
  const size = `width="${2 * PANEL_WIDTH}" height="${HEIGHT}"`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} viewBox="0 0 ${2 * PANEL_WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="13" text-anchor="middle">`,
    `<title>${CHART_TITLE}</title>`,
    `<rect ${size} fill="#fff"/>`,
    `<g font-size="16">${text(PANEL_WIDTH, 30, CHART_TITLE)}</g>`,
    ...panels,
    ...SERIES.map(({ name, color }, i) => text(PANEL_WIDTH - 60 + 120 * i, HEIGHT - 16, `● ${name}`, color)),
    '</svg>\n',
  ].join('\n')
}
