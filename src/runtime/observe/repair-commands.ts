// The commands that the status page suggests beside dead letters and long-held locks. In: a Usage, whose names may be
// hidden. Out: the same with `commands` in those rows, which are safe to paste into a shell, and the
// `effects` of each.

import { type LockUsage, NAME_LENGTH_MAX, type QueueUsage, type Usage, type UsageList } from './usage.js'

/** Twice the longest default lease, so that the holder is not just a dead client whose session is about to expire. */
export const LONG_HELD_MS = 60_000
const PROGRAM = 'corosync-services'
/** A terminal acts on these, or copying changes them. Some shells read a backslash even between single quotes. */
const UNQUOTABLE = /[\p{C}\\]|[^\P{Z} ]/u

type Suggestion = readonly [command: string, effect: string]

/** Adds `commands` and their `effects`, in the same order, to the rows that may need a repair. */
export function withRepairCommands(usage: Usage, timeOfDay: number): Usage {
  return {
    ...usage,
    locks: withCommands(usage.locks, lock => lockCommands(lock, timeOfDay)),
    queues: withCommands(usage.queues, queueCommands),
  }
}

function withCommands<Row>(
  list: UsageList<Row> | undefined,
  commandsOf: (row: Row) => readonly Suggestion[] | undefined,
): UsageList<Row> | undefined {
  const extended = (row: Row): Row => {
    const suggestions = commandsOf(row)
    return { ...row, commands: suggestions?.map(([command]) => command), effects: suggestions?.map(([, text]) => text) }
  }
  return list && { ...list, rows: list.rows.map(extended) }
}

function lockCommands({ name, holders: [oldest] }: LockUsage, timeOfDay: number): readonly Suggestion[] | undefined {
  if (oldest === undefined || timeOfDay - oldest.since < LONG_HELD_MS) return undefined
  const list: Suggestion = [
    `${PROGRAM} session list ${firstOperand(name, 'LOCK')}`,
    'Lists the sessions that hold this lock.',
  ]
  const effect =
    'Only if the holder hangs: stops it by ending its session. It loses all its locks when its lease expires.'
  // Without names, an operator could not tell whose session the id would end.
  return oldest.hasSession ? [list, [`${PROGRAM} session end ${(name && oldest.sessionId) || 'ID'}`, effect]] : [list]
}

function queueCommands({ name, dead }: QueueUsage): readonly Suggestion[] | undefined {
  if (dead === 0) return undefined
  const queue = firstOperand(name, 'QUEUE')
  return [
    [`${PROGRAM} job list --state dead ${queue}`, 'Lists the dead letters with their ids.'],
    [`${PROGRAM} job retry ${queue} ID`, 'Returns one to the queue, so that a worker runs it again.'],
  ]
}

/** The placeholder stands for a name that is hidden, is cut, or cannot be an argument. */
function firstOperand(name: string | undefined, placeholder: string): string {
  if (!name || name.includes('\0') || (name.length >= NAME_LENGTH_MAX && name.endsWith('…'))) return placeholder
  return `${name.startsWith('-') ? '-- ' : ''}${shellWord(name)}`
}

function shellWord(text: string): string {
  if (/^[\w./:-]+$/.test(text)) return text
  if (!UNQUOTABLE.test(text)) return `'${text.replaceAll("'", "'\\''")}'`
  const octal = (byte: number): string => `\\${byte.toString(8).padStart(3, '0')}`
  const escaped = text.replace(/[^\w ./:]+/g, run => [...Buffer.from(run)].map(octal).join(''))
  // Older shells lack $'...', but a command substitution would drop a final newline.
  return text.endsWith('\n') ? `$'${escaped}'` : `"$(printf '${escaped}')"`
}
