// Turns parser events into the configuration map (spec: config 3). Adds node positions, link numbers, and the names of
// members and logging sections to the keys, converts values to their types, and records where each key was written. It
// uses the schema, but does not check dependencies between values.

import { addressCorrection } from './address-text.js'
import { type ConfigEvent, type ItemEvent, type ParsedText, parseText } from './grammar.js'
import { convert, findKey, findStoredKey, ignoredWord, integer, isSecret, meantSection } from './keys.js'
import { ConfigMap, type MapValue } from './map.js'
import { type RepeatedItem, repeatedItemsOf } from './repeated-sections.js'
import { helpFor, strayText } from './stray-text.js'
import type { ConfigProblem, ConfigWarning, Place, ProblemCode, ServiceDeclaration } from './types.js'
import { unknownKeyWarning } from './unknown-keys.js'

/** Lookup of the host's users and groups. */
export interface IdResolver {
  userId(name: string): number | undefined
  groupId(name: string): number | undefined
}

export interface ReadState {
  readonly map: ConfigMap
  readonly origins: Map<string, Place>
  /** The problems found, in file order. The C daemon would report only the first. */
  readonly problems: ConfigProblem[]
  readonly warnings: ConfigWarning[]
  readonly services: ServiceDeclaration[]
  repeatedItems: readonly RepeatedItem[]
  legacy: boolean
  /** The value of `totem.wire`, which determines the valid values of some other keys. */
  wire: string | undefined
}

export function createReadState(): ReadState {
  return {
    map: new ConfigMap(),
    origins: new Map(),
    problems: [],
    warnings: [],
    services: [],
    repeatedItems: [],
    legacy: false,
    wire: undefined,
  }
}

/** Reads the main file into `state`. */
export function readMainFile(state: ReadState, file: string, bytes: Uint8Array, ids: IdResolver): void {
  const parsed = parseText(bytes)
  state.legacy = isLegacy(parsed.events)
  state.repeatedItems = repeatedItemsOf(parsed.events)
  state.wire ??= parsed.events.findLast(
    (event): event is ItemEvent => event.kind === 'item' && event.key === 'wire',
  )?.value
  if (!parsed.utf8) {
    state.warnings.push({ message: `${file} is not valid UTF-8. The invalid bytes are kept unchanged.` })
  }
  new Reader(state, file, ids, 'main').run(parsed)
}

/** Reads one file of uidgid.d: only uidgid sections are allowed there. Returns its entries, such as `uid ais`. */
export function readIdFile(state: ReadState, file: string, bytes: Uint8Array, ids: IdResolver): string[] {
  const text = parseText(bytes)
  new Reader(state, file, ids, 'uidgid').run(text)
  return text.events.flatMap(event => (event.kind === 'item' ? `${event.key} ${event.value}` : []))
}

/** Reads one file of the 1.x service directory; only its service sections matter. */
export function readServiceFile(state: ReadState, file: string, bytes: Uint8Array): void {
  collectServices(state, file, parseText(bytes).events)
}

/**
 * Whether the file is in legacy style: an interface has bindnetaddr or members, and no node has an address (spec:
 * config 9).
 */
export function isLegacy(events: readonly ConfigEvent[]): boolean {
  const path: string[] = []
  let interfaces = false
  for (const event of events) {
    if (event.kind === 'open') path.push(event.name)
    else if (event.kind === 'close') path.pop()
    else {
      const section = path.join('.')
      if (section === 'nodelist.node' && /^ring\d+_addr$/.test(event.key)) return false
      const totem = section.replace(/^network\b/, 'totem')
      if (totem === 'totem.interface' && event.key === 'bindnetaddr') interfaces = true
      if (totem === 'totem.interface.member' && event.key === 'memberaddr') interfaces = true
    }
  }
  return interfaces
}

function collectServices(state: ReadState, file: string, events: readonly ConfigEvent[]): void {
  let depth = 0
  let open: { name?: ItemEvent; version: number } | undefined
  for (const event of events) {
    if (event.kind === 'open') {
      if (depth === 0 && event.name === 'service') open = { version: 0 }
      depth++
    } else if (event.kind === 'close') {
      depth--
      if (depth > 0 || open === undefined) continue
      if (open.name !== undefined) {
        const place = { file, line: open.name.line, column: open.name.valueColumn }
        state.services.push({ name: open.name.value, version: open.version, place })
      }
      open = undefined
    } else if (depth === 1 && open !== undefined) {
      if (event.key === 'name') open.name = event
      if (event.key === 'ver') open.version = leadingNumber(event.value)
    }
  }
}

/** Parses the leading digits and ignores the rest, as corosync 1.x does: `1 # the system starts it` is 1. */
function leadingNumber(text: string): number {
  return Number(/^\s*\+?(\d+)/.exec(text)?.[1] ?? 0)
}

type Role = 'plain' | 'nodelist' | 'node' | 'interface' | 'member' | 'subsystem' | 'daemon' | 'ids'

const ROLES: Readonly<Record<string, Role>> = {
  nodelist: 'nodelist',
  'nodelist.node': 'node',
  'totem.interface': 'interface',
  'totem.interface.member': 'member',
  'logging.logger_subsys': 'subsystem',
  'logging.logging_daemon': 'daemon',
  uidgid: 'ids',
}

interface Pending {
  readonly key: string
  readonly value: MapValue
  /** The position of the value in the file. */
  readonly place: Place
  readonly keyColumn: number
}

interface Section {
  readonly path: string
  readonly role: Role
  /** Items whose map key is known only when the section ends. */
  readonly pending: Pending[]
  readonly members: Pending[]
  link?: number
  ring?: { readonly number: number; readonly place: Place }
}

class Reader {
  readonly #state: ReadState
  readonly #file: string
  readonly #ids: IdResolver
  readonly #kind: 'main' | 'uidgid'
  readonly #sections: Section[] = []
  #node = -1
  #place: Place

  constructor(state: ReadState, file: string, ids: IdResolver, kind: 'main' | 'uidgid') {
    this.#state = state
    this.#file = file
    this.#ids = ids
    this.#kind = kind
    this.#place = { file, line: 0, column: 0 }
  }

  run(parsed: ParsedText): void {
    for (const event of parsed.events) {
      this.#at(event.line, event.column)
      if (event.kind === 'open') this.#open(event.name)
      else if (event.kind === 'close') this.#close()
      else this.#item(event)
    }
    if (this.#kind === 'main') collectServices(this.#state, this.#file, parsed.events)
    if (parsed.error !== undefined) {
      this.#at(parsed.error.line, parsed.error.column)
      this.#fail(parsed.error.reason, parsed.error.help)
    }
  }

  #at(line: number, column: number): void {
    this.#place = { file: this.#file, line, column }
  }

  #fail(message: string, help: string, key?: string, code?: ProblemCode): void {
    const problem = { stage: 'parser' as const, ...this.#place, message, help, ...(code && { code }) }
    this.#state.problems.push(key === undefined ? problem : { ...problem, key })
  }

  #warn(message: string, key?: string): void {
    this.#state.warnings.push({ message, ...(key === undefined ? {} : { key }), place: this.#place })
  }

  #open(name: string): void {
    const outer = this.#sections[this.#sections.length - 1]
    // Corosync 1.x also accepts `network` as the name of the totem section.
    const own = outer === undefined && this.#state.legacy && name === 'network' ? 'totem' : name
    const path = outer === undefined ? own : `${outer.path}.${own}`
    const role = this.#kind === 'uidgid' && path !== 'uidgid' ? 'plain' : (ROLES[path] ?? 'plain')
    if (this.#kind === 'uidgid' && role !== 'ids') {
      this.#fail(
        "uidgid: Can't add subsection different than uidgid",
        'files in uidgid.d may contain only uidgid sections',
      )
    } else if (outer?.role === 'ids') {
      this.#fail("uidgid: Can't add subsection different than uidgid", 'a uidgid section may contain only uid and gid')
    } else if (outer?.role === 'member') {
      this.#fail('Only memberaddr is allowed in member section', 'a member section may contain only memberaddr')
    }
    const meant = this.#kind === 'main' ? meantSection(path) : undefined
    if (meant !== undefined) {
      this.#warn(`${path} is not a known section and is ignored. Did you mean ${meant}?`)
    }
    if (path === 'timeout') this.#warn('The timeout section is ignored: timeouts belong in the totem section.')
    if (role === 'nodelist') this.#node = -1
    if (role === 'node') this.#node++
    this.#sections.push({ path, role, pending: [], members: [] })
  }

  #item(event: ItemEvent): void {
    const section = this.#sections[this.#sections.length - 1]
    if (this.#kind === 'uidgid' && section?.role !== 'ids') {
      this.#fail('uidgid: Only uid and gid are allowed items', 'files in uidgid.d may contain only uidgid sections')
      return
    }
    const path = section === undefined ? event.key : `${section.path}.${event.key}`
    switch (section?.role) {
      case 'ids':
        this.#id(event)
        return
      case 'member':
        this.#member(event)
        return
      default:
    }
    const schema = findKey(path)
    this.#at(event.line, event.valueColumn)
    if (path === 'totem.token_pacing') {
      this.#fail(`${path} was removed`, 'delete this line, which had no effect', path)
      return
    }
    const unknown = unknownKeyWarning(path)
    if (unknown !== undefined) this.#warn(unknown)
    // Messages show a node's keys with the position of the node, and other keys as written in the file.
    const shown = section?.role === 'node' ? `${section.path}.${this.#node}.${event.key}` : path
    const converted = convert(schema, shown, event.value, this.#state.wire)
    if (!converted.ok) {
      this.#fail(converted.reason, helpFor(event.value, converted.help), shown, converted.code)
      return
    }
    const ignored = ignoredWord(schema, shown, event.value)
    if (ignored !== undefined) this.#warn(ignored, shown)
    const item: Pending = { key: event.key, value: converted.value, place: this.#place, keyColumn: event.column }
    switch (section?.role) {
      case 'node':
        this.#store(`nodelist.node.${this.#node}.${event.key}`, item)
        break
      case 'interface':
        if (event.key === 'linknumber' && item.value.type === 'u8') section.link = item.value.value
        else if (event.key === 'ringnumber') this.#ring(section, event, item)
        else if (schema?.cmap !== undefined) section.pending.push(item)
        else this.#store(path, item)
        break
      case 'subsystem':
      case 'daemon':
        section.pending.push(item)
        break
      default:
        this.#store(path, item)
    }
  }

  /**
   * Handles ringnumber, which selects the link in legacy files and with the 1.4 and 2.4 protocols. Corosync 3 stores it
   * like any unknown key.
   */
  #ring(section: Section, event: ItemEvent, item: Pending): void {
    this.#store(`${section.path}.ringnumber`, item)
    const ring = integer(event.value, 0, 255)
    if (ring !== undefined) section.ring = { number: ring, place: item.place }
    else
      this.#state.warnings.push({
        message: `ringnumber "${event.value}" is not a number and is ignored.`,
        key: 'totem.interface.ringnumber',
        place: this.#place,
      })
  }

  #member(event: ItemEvent): void {
    if (event.key !== 'memberaddr') {
      this.#fail('Only memberaddr is allowed in member section', 'write "memberaddr: <address of a node>"')
      return
    }
    this.#at(event.line, event.valueColumn)
    const outer = this.#sections[this.#sections.length - 2]
    outer?.members.push({
      key: event.key,
      value: { type: 'str', value: event.value },
      place: this.#place,
      keyColumn: event.column,
    })
  }

  #id(event: ItemEvent): void {
    if (event.key !== 'uid' && event.key !== 'gid') {
      this.#fail('uidgid: Only uid and gid are allowed items', 'a uidgid section may contain only uid and gid')
      return
    }
    this.#at(event.line, event.valueColumn)
    const user = event.key === 'uid'
    // The largest 32-bit id is excluded, because the kernel treats it as "no user".
    const number =
      integer(event.value, 0, 0xfffffffe) ?? (user ? this.#ids.userId(event.value) : this.#ids.groupId(event.value))
    if (number === undefined) {
      const reason = user
        ? `The '${event.value}' user is not found in /etc/passwd, please read the documentation.`
        : `The '${event.value}' group is not found in /etc/group, please read the documentation.`
      const help = `use the name or number of a ${user ? 'user' : 'group'} of this host`
      this.#fail(reason, helpFor(event.value, help), `uidgid.${event.key}`)
      return
    }
    const item: Pending = {
      key: event.key,
      value: { type: 'u8', value: 1 },
      place: this.#place,
      keyColumn: event.column,
    }
    this.#store(`uidgid.config.${event.key}.${number}`, item)
  }

  #close(): void {
    const section = this.#sections.pop()
    if (section?.role === 'interface') this.#closeInterface(section)
    else if (section?.role === 'subsystem') this.#closeSubsystem(section)
    else if (section?.role === 'daemon') this.#closeDaemon(section)
  }

  #closeInterface(section: Section): void {
    const ring = section.ring?.number ?? 0
    const { legacy, wire = '3' } = this.#state
    const hasRings = legacy || wire !== '3'
    if (!hasRings && section.link === undefined && ring > 0) {
      this.#state.warnings.push({
        message: `ringnumber ${ring} is ignored, as in corosync 3: this section describes link 0. Use linknumber instead.`,
        key: 'totem.interface.ringnumber',
        place: section.ring!.place,
      })
    }
    const prefix = `totem.interface.${section.link ?? (hasRings ? ring : 0)}.`
    for (const item of section.pending) this.#store(prefix + item.key, item)
    // The C engine numbers members in reverse: the last member in the file is number 0.
    for (let i = 0; i < section.members.length; i++) {
      this.#store(`${prefix}member.${i}`, section.members[section.members.length - 1 - i]!)
    }
  }

  #closeSubsystem(section: Section): void {
    const name = textOf(section, 'subsys')
    if (name === undefined) {
      this.#fail('No subsys key in logger_subsys directive', 'name the subsystem, for example "subsys: TOTEM"')
      return
    }
    for (const item of section.pending) this.#store(`logging.logger_subsys.${name}.${item.key}`, item)
  }

  #closeDaemon(section: Section): void {
    const name = textOf(section, 'name')
    const subsystem = textOf(section, 'subsys')
    if (name === undefined) {
      this.#fail('No name key in logging_daemon directive', 'name the program, for example "name: qdevice"')
      return
    }
    const own = name === 'corosync'
    const prefix =
      subsystem === undefined
        ? own
          ? 'logging.'
          : `logging.logging_daemon.${name}.`
        : own
          ? `logging.logger_subsys.${subsystem}.`
          : `logging.logging_daemon.${name}.${subsystem}.`
    for (const item of section.pending) {
      if (own && item.key === 'name') continue
      this.#store(prefix + item.key, item)
    }
  }

  #store(key: string, item: Pending): void {
    const result = this.#state.map.set(key, item.value)
    if (result === 'bad name' || result === 'bad value') {
      this.#at(item.place.line, item.keyColumn)
      this.#fail(
        `Can't store key "${key}" into icmap, returned error is CS_ERR_NAME_TOO_LONG`,
        helpFor(key, 'a key may have 3 to 255 characters, including section names, from a-z A-Z 0-9 . _ - / :'),
        key,
      )
      return
    }
    this.#state.origins.set(key, item.place)
    if (item.value.type !== 'str') return
    const text = item.value.value
    const stray = addressCorrection(key, text) ?? (isFreeText(key) ? strayText(text) : undefined)
    if (stray === undefined) return
    this.#at(item.place.line, item.place.column)
    this.#warn(`${key} is "${text}": ${stray}.`, key)
  }
}

/**
 * Whether this key's value is unvalidated free text. Excludes addresses, which are validated, and commands and secrets,
 * which may contain anything.
 */
function isFreeText(key: string): boolean {
  const schema = findStoredKey(key)
  if (schema === undefined || schema.use === 'silent' || schema.words !== undefined) return false
  return !isSecret(key) && !/(addr|\.\d+|\.exec_[^.]*|\.secauth)$/.test(key)
}

function textOf(section: Section, key: string): string | undefined {
  let found: string | undefined
  for (const item of section.pending) {
    if (item.key === key && item.value.type === 'str') found = item.value.value
  }
  return found
}
