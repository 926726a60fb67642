// Implements `corosync --translate`, which converts a corosync 1.x or 2.x configuration file for corosync 3. In: the
// old file and information about the host. Out: the new file's text, and notes on what changed, what was dropped and
// what the administrator must fill in. The new file is not validated here.

import { textBytes } from '../../../base/wire/text.js'
import { textFileText, withPlainBlanks } from '../../../base/wire/text-file.js'
import { parseText } from '../grammar.js'
import { integer } from '../keys.js'
import { type LoadOptions, loadConfiguration } from '../load.js'
import { isLegacy } from '../read.js'
import type { LoadResult } from '../types.js'
import { SectionKeys, type TranslationDraft, type TranslationNote } from './draft.js'
import { type FileSection, LineEdits, sectionsOf } from './lines.js'
import { translateNodelist, writeNodelist } from './nodelist.js'
import { findNodes, type OldInterface } from './nodes.js'
import { translateQuorum } from './quorum.js'
import { dropServices } from './services.js'
import { translateTotem } from './totem.js'

const DEFAULT_PORT = 5405
const U32_MAX = 0xffffffff

type Translation =
  | { readonly kind: 'translated'; readonly text: string; readonly notes: readonly TranslationNote[] }
  /** The file is for corosync 3 already. */
  | { readonly kind: 'current'; readonly text: string }
  /** The file is unreadable or has a syntax error. */
  | { readonly kind: 'unreadable'; readonly result: LoadResult & { ok: false } }

export function translateConfiguration(options: LoadOptions): Translation {
  // A file is no older because this host lacks the default key.
  const loaded = loadConfiguration({ ...options, withoutDefaultEncryption: true })
  let text = ''
  try {
    text = withPlainBlanks(textFileText(options.read(options.path))).replaceAll('\r\n', '\n')
  } catch {
    // `loaded` already contains the read error.
  }
  const { events, error } = parseText(textBytes(text))
  if (!loaded.ok && (text === '' || error !== undefined)) return { kind: 'unreadable', result: loaded }
  const oldStyle = isLegacy(events)
  if (loaded.ok && !oldStyle && loaded.configuration.wire === '3' && loaded.configuration.refusals.length === 0) {
    return { kind: 'current', text }
  }
  const draft: TranslationDraft = { edits: new LineEdits(text), notes: [] }
  translateFile(draft, sectionsOf(events), oldStyle, options)
  const notes = draft.notes.toSorted((a, b) => (a.line ?? 0) - (b.line ?? 0))
  return { kind: 'translated', text: draft.edits.text(), notes }
}

function translateFile(draft: TranslationDraft, file: FileSection, oldStyle: boolean, options: LoadOptions): void {
  const named = (...names: string[]) => file.sections.filter(({ name }) => names.includes(name))
  const totems = oldStyle ? named('totem', 'network') : named('totem')
  const [first] = totems
  if (first === undefined) return
  for (const { line } of totems) draft.edits.replace(line, 'totem {')
  const totem = new SectionKeys(draft, 'totem', totems)
  const sections = totems.flatMap(({ sections }) => sections.filter(({ name }) => name === 'interface'))
  const interfaces = sections.map(section => readInterface(draft, section)).sort((a, b) => a.link - b.link)
  const quorums = named('quorum')
  const pacemaker = dropServices(draft, file, oldStyle ? options : undefined)
  renameLogging(draft, named('logging'))

  let nodes: number | undefined
  if (oldStyle) {
    const found = findNodes(interfaces, options.host, integer(totem.value('nodeid') ?? '', 1, U32_MAX))
    const isComplete = (interfaces[0]?.members.length ?? 0) > 0
    if (isComplete) nodes = found.length
    const votes = quorums.length === 0 ? undefined : new SectionKeys(draft, 'quorum', quorums).value('votes')
    translateTotem(totem, { oldStyle, links: interfaces.length, members: isComplete })
    writePorts(draft, first, interfaces)
    writeNodelist(draft, first.end, { nodes: found, isComplete, links: interfaces.length, votes })
  } else {
    const links = translateNodelist(draft, named('nodelist'), options.host)
    translateTotem(totem, { oldStyle, links })
    writePorts(draft, first, interfaces)
  }
  translateQuorum(draft, quorums, { pacemaker, nodes, line: first.end })
}

interface PortedInterface extends OldInterface {
  readonly port: number | undefined
}

/** Reads an interface section and removes it from the file. */
function readInterface(draft: TranslationDraft, section: FileSection): PortedInterface {
  const keys = new SectionKeys(draft, 'totem.interface', [section])
  const members = section.sections.flatMap(({ name, items }) =>
    name === 'member' ? items.filter(({ key }) => key === 'memberaddr').map(({ value }) => value) : [],
  )
  const bindnetaddr = keys.value('bindnetaddr')
  draft.edits.drop(section.line, section.end)
  return {
    link: integer(keys.value('linknumber') ?? keys.value('ringnumber') ?? '0', 0, U32_MAX) ?? 0,
    ...(bindnetaddr === undefined ? {} : { bindnetaddr }),
    members,
    port: integer(keys.value('mcastport') ?? '', 1, U32_MAX),
  }
}

/** Preserves non-default ports, so that firewall rules keep working. */
function writePorts(draft: TranslationDraft, totem: FileSection, interfaces: readonly PortedInterface[]): void {
  for (const { link, port } of interfaces) {
    if (port === undefined || port === DEFAULT_PORT + link) continue
    const lines = ['interface {', `\tlinknumber: ${link}`, `\tmcastport: ${port}`, '}']
    draft.edits.insertBefore(
      totem.end,
      lines.map(text => `\t${text}`),
    )
  }
}

/** Logging keys that were renamed after 1.x, as pairs of old and new name. */
const LOGGING_NAMES = [
  ['to_file', 'to_logfile'],
  ['syslog_level', 'syslog_priority'],
] as const

function renameLogging(draft: TranslationDraft, sections: readonly FileSection[]): void {
  for (const section of [...sections, ...sections.flatMap(({ sections }) => sections)]) {
    const keys = new SectionKeys(draft, 'logging', [section])
    for (const [old, name] of LOGGING_NAMES) if (keys.value(name) === undefined) keys.rename(old, name)
  }
}
