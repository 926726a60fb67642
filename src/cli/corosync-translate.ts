// `corosync --translate`: converts a 1.x or 2.x configuration to one for corosync 3. Only the new file goes to standard
// output, so that it can be redirected. Notes on changed, dropped and unfinished settings go to standard error, as do
// the errors that `corosync -t` finds in the new file.

import { textBytes } from '../base/wire/text.js'
import { textFileText } from '../base/wire/text-file.js'
import { type ConfigurationSource, configurationSource } from '../daemon/configuration-source.js'
import { numericAddress } from '../engine/config/addresses.js'
import { parseText } from '../engine/config/grammar.js'
import {
  failureLines,
  type HostInfo,
  type LoadOptions,
  type LoadResult,
  loadConfiguration,
  problemLines,
  type TranslationNote,
  translateConfiguration,
} from '../engine/config/index.js'
import { resolveHost } from '../runtime/executive/host.js'
import { nameOfAddress } from '../runtime/executive/name-service.js'
import { votesAtStart } from './effective-votes.js'

/** Reverse lookups are optional: if one times out, the notes ask the user for the name. */
const NAMES_TIMEOUT_MS = 2000

interface TranslateOptions extends LoadOptions {
  readonly stdout: (text: Uint8Array | string) => void
  readonly stderr: (text: string) => void
}

/** Returns the exit status that starting the daemon with the new file would produce. */
export function translate({ stdout, stderr, ...options }: TranslateOptions): number {
  const say = (...lines: readonly string[]) => stderr(lines.map(line => `${line}\n`).join(''))
  const translation = translateConfiguration(options)
  if (translation.kind === 'unreadable') {
    say(...failureLines(translation.result).map(({ text }) => text))
    return translation.result.exitCode
  }
  stdout(textBytes(translation.text))
  if (translation.kind === 'current') {
    say(`${options.path} works with corosync 3 as it is.`, ...IF_FROM_2)
    return 0
  }
  const { text, notes } = translation
  say(...INTRODUCTION, ...notesOf('Still to do in the new file:', notes, 'todo'))
  say(...notesOf('Changed:', notes, 'changed'), ...notesOf('Left out:', notes, 'dropped'))
  return checkResult(options, text, say)
}

const INTRODUCTION = [
  'Old and new nodes cannot talk to each other. Stop the cluster on all nodes, give all nodes the same new file, then start all nodes.',
]
const IF_FROM_2 = [
  'If this file was used with corosync 2: that version encrypted packets by default. Corosync 3 encrypts only with knet, and 3.0 and 3.1 only with "secauth: on".',
]

function notesOf(title: string, notes: readonly TranslationNote[], kind: TranslationNote['kind']): string[] {
  const lines = notes.filter(note => note.kind === kind)
  const at = (line: number | undefined) => (line === undefined ? '' : `line ${line}, `)
  return lines.length === 0 ? [] : ['', title, ...lines.map(({ line, text }) => `  - ${at(line)}${text}`)]
}

function checkResult(options: LoadOptions, text: string, say: (...lines: readonly string[]) => void): number {
  const { path, read } = options
  const result = loadConfiguration({ ...options, read: file => (file === path ? textBytes(text) : read(file)) })
  const problems = problemsOf(result)
  const [first] = problems
  if (first === undefined) return 0
  const shown = problems.map(problem => ({ ...problem, file: problem.file === path ? 'new file' : problem.file }))
  say('', 'Corosync would not start with the new file yet:', ...shown.flatMap(problemLines).map(line => `  ${line}`))
  return result.ok ? (votesOrRefusals(result)[0]?.exitCode ?? 0) : result.exitCode
}

function problemsOf(result: LoadResult) {
  return result.ok ? votesOrRefusals(result) : result.problems
}

function votesOrRefusals({ configuration }: LoadResult & { ok: true }) {
  return [...configuration.refusals, ...votesAtStart(configuration).refusals]
}

/** Runs translate against the real host. */
export async function translateHere(
  option: string | undefined,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<number> {
  const { identityOf, ...source } = await configurationSource(option, environment)
  return translate({
    ...source,
    host: await hostWithNames(source),
    stdout: text => process.stdout.write(text),
    stderr: text => process.stderr.write(text),
  })
}

/** Host information, including reverse lookups of the addresses in the file. */
async function hostWithNames(source: ConfigurationSource): Promise<HostInfo> {
  const host = await resolveHost(source.path, console.error, source.read)
  const names = new Map<string, string>()
  await Promise.all(
    addressesIn(source).map(async address => {
      const name = await nameOfAddress(address, { timeoutMs: NAMES_TIMEOUT_MS })
      if (name !== undefined) names.set(address, name)
    }),
  )
  return { ...host, reverse: address => names.get(address) ?? host.reverse?.(address) }
}

function addressesIn({ path, read }: ConfigurationSource): string[] {
  try {
    const { events } = parseText(textBytes(textFileText(read(path))))
    const values = events.flatMap(event =>
      event.kind === 'item' && /^(memberaddr|ring0_addr)$/.test(event.key) ? [event.value] : [],
    )
    return [...new Set(values)].filter(value => numericAddress(value) !== undefined)
  } catch {
    // Ignore the error here, because the translation itself reports why the file is unreadable.
    return []
  }
}
