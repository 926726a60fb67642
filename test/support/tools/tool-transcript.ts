// What the command line tools print, as recorded (test/data/tools): reads the record, and takes out of both sides what
// differs from run to run.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export interface Block {
  readonly kind: 'block'
  readonly node: number
  readonly command: string
  readonly stdin: string | undefined
  /** As recorded: a status, or how the recorder ended the program. */
  readonly exit: string
  readonly stdout: string
  readonly stderr: string
}

export interface Remark {
  readonly kind: 'remark'
  readonly text: string
}

/** A daemon's log lines since the previous excerpt. */
export interface LogExcerpt {
  readonly kind: 'log'
  readonly node: number
  readonly text: string
}

export type ToolItem = Block | Remark | LogExcerpt

/** Addresses in the recorded networks, one per link; those of the test beds are 10.77.<link>.<node>. */
const RECORDED_ADDRESS = /10\.7([01])\.0\.(\d)/g

/** Lines about keys that corosync has since 3.1.10; the records are of 3.1.7. */
const LATER_KEYS = /^.*runtime\.config\.totem\.interface\.\d\.mcastport.*\n/gm

export function loadToolTranscript(name: string): ToolItem[] {
  const path = fileURLToPath(new URL(`../../../../test/data/tools/${name}.txt`, import.meta.url))
  const lines = readFileSync(path, 'utf8').split('\n')
  const items: ToolItem[] = []
  for (let i = 0; i < lines.length; i++) {
    const line = lines[i]!
    const command = /^### \[node(\d)\] \$ (.*)$/.exec(line)
    const log = /^## log of node(\d) since then:$/.exec(line)
    if (command !== null) {
      const end = lines.indexOf('### end', i)
      items.push(block(Number(command[1]), command[2]!, lines.slice(i + 1, end)))
      i = end
    } else if (log !== null) {
      const end = lines.indexOf('### end of log', i)
      items.push({ kind: 'log', node: Number(log[1]), text: lines.slice(i + 1, end).join('\n') })
      i = end
    } else if (line.startsWith('## ')) {
      items.push({ kind: 'remark', text: line.slice(3) })
    }
  }
  return items
}

function block(node: number, command: string, lines: readonly string[]): Block {
  const field = (name: string) => lines.find(line => line.startsWith(`### ${name}: `))?.slice(`### ${name}: `.length)
  const part = (name: string) => {
    const start = lines.indexOf(`### ${name}:`)
    if (start < 0) return ''
    const rest = lines.slice(start + 1)
    const end = rest.findIndex(line => /^### (stdout|stderr)/.test(line))
    return rest
      .slice(0, end < 0 ? rest.length : end)
      .map(line => `${line}\n`)
      .join('')
  }
  const exit = field('exit')
  if (exit === undefined) throw new Error(`no status of ${command}`)
  return {
    kind: 'block',
    node,
    // Remove the note in parentheses that may follow the command.
    command: command.replace(/ {3}\(.*\)$/, ''),
    stdin: field('stdin'),
    exit,
    stdout: part('stdout'),
    stderr: part('stderr'),
  }
}

/** Words of a command line as it was written in the record. */
export function commandWords(command: string): string[] {
  return [...command.matchAll(/"([^"]*)"|(\S+)/g)].map(match => match[1] ?? match[2]!)
}

/**
 * A text without what differs between runs: times, ring numbers, addresses' networks, and process ids, which become
 * their rank among those of their node.
 */
export function masked(text: string): string {
  const pids = new Map<string, string>()
  const seen = [...text.matchAll(PROCESS_IDS)].map(match => ({ node: match[3]!, pid: match[2]! }))
  for (const node of new Set(seen.map(entry => entry.node))) {
    const own = [...new Set(seen.filter(entry => entry.node === node).map(entry => Number(entry.pid)))]
    for (const [i, pid] of own.toSorted((a, b) => a - b).entries()) pids.set(`${node}:${pid}`, `P${i + 1}`)
  }
  return text
    .replace(
      PROCESS_IDS,
      (_, before, pid, node, after) => `${before.trim()}${pids.get(`${node}:${pid}`)}@${node}${after}`,
    )
    .replaceAll(RECORDED_ADDRESS, '10.77.$1.$2')
    .replaceAll(LATER_KEYS, '')
    .replaceAll(/^(Date: +).*$/gm, '$1#')
    .replaceAll(/^(Ring ID:\s+[0-9a-f]+\.)[0-9a-f]+$/gm, '$1#')
}

/** In lists of group members: with and without a delimiter. */
const PROCESS_IDS = /^(\t\t *|[^,\t\n]*[,x])(\d+)(?:,|x|\t *)(\d)(.*)$/gm
