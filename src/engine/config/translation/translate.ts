// Implements `corosync --translate`, which converts a corosync 1.x or 2.x configuration file for corosync 3. In: the
// old file and information about the host. Out: the new file's text, and notes on what changed, what was dropped and
// what the administrator must fill in. The new file is not validated here.

import { textBytes } from '../../../base/wire/text.js'
import { textFileText, withPlainBlanks } from '../../../base/wire/text-file.js'
import { resolveAddress } from '../addresses.js'
import { parseText } from '../grammar.js'
import { integer } from '../keys.js'
import { type LoadOptions, loadConfiguration } from '../load.js'
import { findByName, type HostInfo } from '../localnode.js'
import { createReadState, isLegacy, readServiceFile } from '../read.js'
import { BUILT_IN_SERVICES } from '../refusals.js'
import type { LoadResult } from '../types.js'
import { SectionKeys, type TranslationDraft, type TranslationNote } from './draft.js'
import { type FileSection, LineEdits, sectionsOf } from './lines.js'
import { chooseIds, type FoundNode, findNodes, hostNameOf, NODE_ID_MAX, type OldInterface } from './nodes.js'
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

// Writes the nodelist of a translated file: either builds it from 1.x interface sections, or extends a 2.x nodelist
// with the keys that corosync 3 requires.

interface NodelistPlan {
  readonly nodes: readonly FoundNode[]
  /** True if the old file has a member list, so all nodes are known. */
  readonly isComplete: boolean
  readonly links: number
  /** The old file's quorum.votes, which applies to this node only. */
  readonly votes: string | undefined
}

/** Inserts a nodelist section after `line`. */
function writeNodelist(draft: TranslationDraft, line: number, plan: NodelistPlan): void {
  const { nodes, isComplete, links, votes } = plan
  const lines = ['', 'nodelist {']
  const indented = (texts: readonly string[], mark = '') => texts.map(text => `\t${mark}${text}`)
  const todo = (text: string) => draft.notes.push({ kind: 'todo', text })
  for (const node of nodes) {
    const unknown = Array.from({ length: links }, (_, i) => i).filter(i => node.addresses[i] === undefined)
    const name = node.name ?? (links > 1 ? `name-of-node-${node.nodeId}` : undefined)
    const address = node.addresses[0]
    const section = [
      'node {',
      ...(name === undefined ? [] : [`\tname: ${name}`]),
      `\tnodeid: ${node.nodeId}`,
      ...node.addresses.map((text, i) => `\tring${i}_addr: ${text ?? ''}`),
      ...(node.isLocal && votes !== undefined ? [`\tquorum_votes: ${votes}`] : []),
      '}',
    ]
    lines.push(...indented(section, unknown.length === 0 ? '' : '# '))
    if (unknown.length > 0) {
      const keys = unknown.map(i => `ring${i}_addr`).join(' and ')
      todo(`Node ${address}: complete ${keys} in its node section, and uncomment the section.`)
    }
    if (node.name === undefined) {
      const what = name === undefined ? 'add "name: " and' : `replace ${name} by`
      todo(`Node ${address}: ${what} its host name, as "uname -n" prints it there.`)
    }
  }
  if (!isComplete) {
    const addresses = Array.from({ length: links }, (_, i) => `\tring${i}_addr: <its address>`)
    const sample = ['node {', '\tname: <its host name>', '\tnodeid: <another number>', ...addresses, '}']
    lines.push(...indented(['Every other node of the cluster needs a section like this:', ...sample], '# '))
    todo('Add a node section for every other node of the cluster. The old file does not list them.')
  }
  if (votes !== undefined && nodes.length + Number(!isComplete) > 1) {
    todo('The votes of the other nodes are in their files. Add quorum_votes to their node sections.')
  }
  draft.edits.insertBefore(line + 1, [...lines, '}'])
}

/**
 * Adapts a 2.x nodelist to knet, which needs small node ids, and names if there are several links. Returns the link
 * count.
 */
function translateNodelist(draft: TranslationDraft, lists: readonly FileSection[], host: HostInfo): number {
  const sections = lists.flatMap(list => list.sections.filter(({ name }) => name === 'node'))
  const nodes = sections.map(section => new SectionKeys(draft, 'nodelist.node', [section]))
  const links = Math.max(0, ...nodes.map(node => LINKS.filter(i => node.value(`ring${i}_addr`) !== undefined).length))
  const resolve = (text: string) => resolveAddress(text, 'ipv4-6', name => host.resolve(name))?.address ?? text
  const addresses = nodes.map(node => resolve(node.value('ring0_addr') ?? ''))
  const local = findByName(
    nodes.map((node, position) => ({ position, text: node.value('ring0_addr') ?? '' })),
    host,
  )
  const ids = chooseIds(
    nodes.map((node, i) => ({
      address: addresses[i]!,
      given: integer(node.value('nodeid') ?? '', 1, NODE_ID_MAX),
    })),
    host.interfaces.find(({ address }) => address === addresses[local ?? -1]),
  )
  nodes.forEach((node, i) => {
    const old = node.value('nodeid')
    const why = old === undefined ? 'knet needs an id.' : `It was ${old}. knet needs an id up to ${NODE_ID_MAX}.`
    node.set('nodeid', String(ids[i]), why)
    if (links < 2 || node.value('name') !== undefined) return
    const ring0 = node.value('ring0_addr') ?? ''
    const name = i === local ? host.hostname : hostNameOf({ text: ring0, numeric: addresses[i]! }, host)
    node.set('name', name ?? `name-of-node-${ids[i]}`)
    if (name !== undefined) return
    const text = `Node ${ring0}: replace name-of-node-${ids[i]} by its host name, as "uname -n" prints it there.`
    draft.notes.push({ kind: 'todo', text })
  })
  return links
}

const LINKS = [0, 1, 2, 3, 4, 5, 6, 7]

// Translates the quorum section. Corosync 1.x used other provider names, and needed no provider for Pacemaker, which
// counted votes itself.

const PROVIDER = 'corosync_votequorum'
const OLD_YKD = 'corosync_quorum_ykd'
const UNUSED = ['disallowed', 'quorumdev_poll', 'leaving_timeout']

interface QuorumPlan {
  /** True if a service section in the old file starts Pacemaker. */
  readonly pacemaker: boolean
  /** The number of nodes in the cluster, if the file lists them. */
  readonly nodes: number | undefined
  /** The line after which a new quorum section is inserted. */
  readonly line: number
}

function translateQuorum(draft: TranslationDraft, sections: readonly FileSection[], facts: QuorumPlan): void {
  const { pacemaker, nodes, line } = facts
  const keys = sections.length === 0 ? undefined : new SectionKeys(draft, 'quorum', sections)
  const provider = keys?.value('provider')
  for (const key of UNUSED) keys?.drop(key, 'Corosync 3 does not support it.')
  keys?.drop('votes')
  if (provider === OLD_YKD) {
    keys?.set(
      'provider',
      'corosync_ykd',
      `This is its name since 2.0. ${PROVIDER} is safer: with ykd, both halves keep quorum.`,
    )
    return
  }
  if (provider === 'testquorum') {
    keys?.drop('provider', 'It was meant for tests.')
    return
  }
  if (provider !== undefined || !pacemaker) return
  const why = 'Pacemaker needs it, and counted the votes itself before.'
  const twoNode = nodes === 2 && keys?.value('two_node') === undefined
  if (keys !== undefined) {
    keys.set('provider', PROVIDER, why)
    if (twoNode) keys.set('two_node', '1', TWO_NODES)
    return
  }
  draft.edits.insertBefore(line + 1, [
    '',
    'quorum {',
    `\tprovider: ${PROVIDER}`,
    ...(twoNode ? ['\ttwo_node: 1'] : []),
    '}',
  ])
  draft.notes.push({ kind: 'changed', text: `quorum.provider: ${PROVIDER}. ${why}` })
  if (twoNode) draft.notes.push({ kind: 'changed', text: `quorum.two_node: 1. ${TWO_NODES}` })
  if (nodes === undefined) {
    draft.notes.push({ kind: 'todo', text: 'If the cluster has two nodes, add "two_node: 1" to the quorum section.' })
  }
}

const TWO_NODES = 'One of two nodes keeps quorum when the other fails. After a start, each waits for the other.'

// Translates the sections that only corosync 1.x has: services that the daemon loaded or started, and openais settings.

/** Sections that have no meaning in corosync 3, with the reason to print. */
const SECTIONS: Readonly<Record<string, string>> = {
  aisexec: 'Corosync 3 runs as root and always has its built-in services.',
  amf: 'It was disabled, as it is without the section.',
}

/** Removes the 1.x-only sections, and returns whether one started Pacemaker. With `options`, also reads service.d. */
function dropServices(draft: TranslationDraft, file: FileSection, options: LoadOptions | undefined): boolean {
  const { edits, notes } = draft
  for (const { key, value, line } of file.items) {
    if (key !== 'compatibility') continue
    edits.drop(line)
    notes.push({ kind: 'dropped', line, text: `compatibility: ${value}. Corosync 3 has one way to synchronise.` })
  }
  const names: { name: string; line?: number }[] = []
  for (const { name, line, end, items } of file.sections) {
    // Keep an enabled amf section. Its applications are in a separate file, which needs no translation.
    if (name === 'amf' && items.some(({ key, value }) => key === 'mode' && value === 'enabled')) continue
    const why = SECTIONS[name]
    if (why !== undefined) notes.push({ kind: 'dropped', line, text: `${name}. ${why}` })
    else if (name !== 'service') continue
    edits.drop(line, end)
    const service = items.filter(({ key }) => key === 'name').at(-1)
    if (name === 'service' && service !== undefined) names.push({ name: service.value, line })
  }
  names.push(...(options === undefined ? [] : filesOfServices(options)).map(name => ({ name })))
  for (const { name, line } of names) {
    notes.push({
      kind: 'dropped',
      text: `service ${name}. ${reasonFor(name)}`,
      ...(line === undefined ? {} : { line }),
    })
  }
  return names.some(({ name }) => name === 'pacemaker')
}

function reasonFor(name: string): string {
  if (name === 'pacemaker') return 'Start it with the system: systemctl enable pacemaker'
  if (BUILT_IN_SERVICES.includes(name)) return 'It is built into corosync 3.'
  if (name.startsWith('openais_')) return 'corosync-services provides the SA Forum services.'
  return 'Corosync 3 does not load services.'
}

function filesOfServices({ path, list, read }: LoadOptions): string[] {
  const directory = `${path.slice(0, path.lastIndexOf('/') + 1)}service.d`
  const state = createReadState()
  for (const name of list(directory)) {
    const file = `${directory}/${name}`
    try {
      readServiceFile(state, file, read(file))
    } catch {
      // Skip unreadable files, as corosync 1.x does.
    }
  }
  return state.services.map(({ name }) => name)
}
