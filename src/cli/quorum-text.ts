// The status of quorum as the C program prints it (spec: tools 6.1). In: a report. Out: lines.

import { escapeControls } from '../base/printable.js'
import { ringText } from '../engine/totem/types.js'
import type { NameStyle, QuorumReport, Voter } from './quorum-report.js'

export interface ReportStyle extends NameStyle {
  readonly order: 'a' | 'n' | 'i'
  readonly hexadecimal: boolean
  /** Show the Qdevice column even if no quorum device is registered. */
  readonly deviceColumn: boolean
}

const DEVICE_COLUMN = 9

export function reportLines(report: QuorumReport, style: ReportStyle): string[] {
  const { ring, votequorum: votes } = report
  const lines = [
    'Quorum information',
    '------------------',
    `Date:             ${localTime(new Date(report.date))}`,
    `Quorum provider:  ${report.provider}`,
    `Nodes:            ${report.voters.length}`,
    `Node ID:          ${style.hexadecimal ? hexadecimal(report.localNodeId) : report.localNodeId}`,
    `Ring ID:          ${ringText(ring)}`,
    `Quorate:          ${report.quorate ? 'Yes' : 'No'}`,
    '',
  ]
  if (votes === undefined) return lines
  const flags = [
    [votes.twoNode, '2Node'],
    [votes.quorate, 'Quorate'],
    [votes.waitForAll, 'WaitForAll'],
    [votes.lastManStanding, 'LastManStanding'],
    [votes.autoTieBreaker, 'AutoTieBreaker'],
    [votes.allowDownscale, 'AllowDownscale'],
    [votes.device.registered, 'Qdevice'],
  ] as const
  return [
    ...lines,
    'Votequorum information',
    '----------------------',
    `Expected votes:   ${votes.expectedVotes}`,
    `Highest expected: ${votes.highestExpected}`,
    `Total votes:      ${votes.totalVotes}`,
    `Quorum:           ${votes.quorum} ${votes.quorate ? ' ' : 'Activity blocked'}`,
    `Flags:            ${flags.map(([set, word]) => (set ? `${word} ` : '')).join('')}`,
    ...voterLines(report, style),
  ]
}

/** The table of nodes, preceded by an empty line. */
export function voterLines({ voters, votequorum }: QuorumReport, style: ReportStyle): string[] {
  const registered = voters.some(voter => voter.device.registered)
  const column = votequorum !== undefined && (style.deviceColumn || registered)
  const lines = [
    '',
    'Membership information',
    '----------------------',
    `    Nodeid${votequorum === undefined ? '' : '      Votes'}${column ? '    Qdevice' : ''} Name`,
  ]
  for (const voter of ordered(voters, style)) {
    const state = column ? ` ${deviceState(voter).slice(0, DEVICE_COLUMN).padStart(10)}` : ''
    const name = nameText(voter, style)
    const extra = voter.extraInfo === undefined ? '' : ` [${extraInfoText(Buffer.from(voter.extraInfo, 'hex'))}]`
    lines.push(
      `${nodeIdText(voter.nodeId, style)} ${String(voter.votes).padStart(10)}${state} ${escapeControls(name)}${extra}${voter.local ? ' (local)' : ''}`,
    )
  }
  // List the device even if it is registered only on other nodes, which have sent its name to this node.
  if (registered && votequorum !== undefined) {
    const { device } = votequorum
    const votes = device.castsVote ? device.votes : 0
    const told = device.castsVote ? '' : ` (votes ${device.votes})`
    lines.push(
      `${nodeIdText(0, style)} ${String(votes).padStart(10)}${' '.repeat(12)}${escapeControls(device.name)}${told}`,
    )
  }
  return lines
}

/** A printable C string is shown as text, and anything else as bytes. */
export function extraInfoText(data: Uint8Array): string {
  if (data.length === 0) return '<unset>'
  const text = data.subarray(0, -1)
  if (data.at(-1) === 0 && text.every(byte => byte >= 0x20 && byte < 0x7f)) return String.fromCharCode(...text)
  return `${data.length} bytes: ${Array.from(data, byte => `${byte.toString(16).toUpperCase().padStart(2, '0')} `).join('')}`
}

function nodeIdText(nodeId: number, { hexadecimal: hex }: ReportStyle): string {
  return hex ? hexadecimal(nodeId) : String(nodeId).padStart(10)
}

function hexadecimal(nodeId: number): string {
  return `0x${nodeId.toString(16).padStart(8, '0')}`
}

function nameText({ names, addresses }: Voter, style: ReportStyle): string {
  const all = style.names === 'addresses' ? addresses : names
  return (style.allNames ? all : all.slice(0, 1)).join(', ')
}

function deviceState({ device }: Voter): string {
  if (!device.registered) return 'NR'
  const words = [device.alive ? 'A' : 'NA', device.castsVote ? 'V' : 'NV', device.masterWins ? 'MW' : 'NMW']
  return words.join(',')
}

function ordered(voters: readonly Voter[], style: ReportStyle): readonly Voter[] {
  if (style.order === 'a') return voters
  if (style.order === 'i') return voters.toSorted((a, b) => a.nodeId - b.nodeId)
  const shown = new Map(voters.map(voter => [voter, nameText(voter, style)]))
  return voters.toSorted((a, b) => (shown.get(a)! < shown.get(b)! ? -1 : shown.get(a)! > shown.get(b)! ? 1 : 0))
}

const DAYS = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat']
const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

/** Formats a date like ctime(3). */
function localTime(date: Date): string {
  const two = (number: number) => String(number).padStart(2, '0')
  const day = `${DAYS[date.getDay()]} ${MONTHS[date.getMonth()]} ${String(date.getDate()).padStart(2)}`
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')
  return `${day} ${time} ${date.getFullYear()}`
}
