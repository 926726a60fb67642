// Writes this node's report for a survey (observe/member-report.ts). In: the settings in use, the state of the links,
// and the main thread's inspection of the host. Out: the report as text. It never waits, and reads no file.

import { REPORT_LENGTH_MAX } from '../../base/wire/survey.js'
import type { Entry } from '../../engine/config/reload.js'
import { appliesAtStart, type Setting, SettingsInUse } from '../../engine/config/settings-in-use.js'
import { FAILURES_KEPT } from '../../engine/knet/link.js'
import type { Reporter } from '../../engine/node/survey.js'
import type { ValidConfiguration } from '../../engine/services/cfg/types.js'
import type { LiveMap } from '../../engine/services/cmap/live-map.js'
import {
  ANY_VALUE,
  DIGEST_MARK,
  type FileState,
  FULL_VOLUME,
  type MemberReport,
  type TroubledLink,
} from '../observe/member-report.js'
import type { ExecutiveSetup } from './setup.js'
import type { RingTransport } from './transport/transport.js'

/** A link that loses at least this share of its pings is reported, in thousandths. */
export const LOSS_REPORTED = 100
/** A link is reported for as long as it has failed FAILURES_KEPT times within this time. */
export const FLAPPING_MS = 300_000
/** These bounds keep a report without its settings far below REPORT_LENGTH_MAX. */
const CHANGES_MAX = 4
const LINKS_MAX = 128
const FLAPPING_LINKS_MAX = 32
const PROBLEMS_MAX = 3
const FAULTS_MAX = 6
const PROBLEM_LENGTH_MAX = 300
const TEXT_LENGTH_MAX = 64

const SHARED_SECTIONS = /^(totem|quorum|nodelist)\./
/**
 * The keys of those sections that describe one host. The protocol and the encryption need no comparison either:
 * members can read each other's packets, however their files spell that.
 */
const LOCAL_KEYS =
  /^(totem\.(nodeid|threads|wire|ip_version|name_lookup|interface\.bindnetaddr)|quorum\.(votes|device\.net\.force_ip_version))$/
/** Keys with free names, such as the commands of heuristics. They may hold passwords, so no value leaves the node. */
const FREE_KEYS = /\*$/
/** The fields of a nodelist entry that are compared by themselves. Its name and addresses become one digest. */
const VOTE_FIELDS = ['quorum_votes', 'shared_state']

/** The facts that the main thread has gathered on the host. */
export interface HostInspection
  extends Pick<
    MemberReport,
    'faults' | 'hasFailover' | 'arbiterAddress' | 'hostsArbiter' | 'unusedServices' | 'soleServices'
  > {
  /** The values that a start would load now. Undefined if reading it took too long. */
  readonly file: { readonly given: readonly Entry[]; readonly key: Uint8Array | undefined } | 'invalid' | undefined
  readonly reachesArbiter?: boolean | undefined
  readonly unwritableFolder?: string | undefined
  readonly isVolumeFull?: boolean
  readonly lacksFencing?: boolean
  /** Undefined if the inspection has failed. */
  readonly problems: readonly string[] | undefined
}

export interface NodeReporterOptions {
  readonly setup: ExecutiveSetup
  readonly map: LiveMap
  readonly members: () => readonly number[]
  readonly links: { readonly readings?: RingTransport['readings'] | undefined; readonly rings?: RingTransport['rings'] }
  /** The clock of the links. */
  readonly now?: () => number
  /** The time since the last poll of the quorum device; Infinity or undefined if there was none. */
  readonly devicePollAgeMs?: () => number | undefined
  readonly crashLoops?: () => readonly number[]
  /** Asks for a call of `inspected`. A node without a host omits it. */
  readonly inspectionWanted?: (() => void) | undefined
}

export class NodeReporter implements Reporter {
  readonly #options: NodeReporterOptions
  readonly #inUse: SettingsInUse
  #key: Uint8Array | undefined
  /** When each node last joined. The link failures before that belong to its absence. */
  readonly #joinedAt = new Map<number, number>()
  #inspection: HostInspection | undefined
  /** Set while the main thread inspects the host. */
  #done: (() => void) | undefined

  constructor(options: NodeReporterOptions) {
    const { given = [], tuning, transport, legacyWire } = options.setup
    this.#options = options
    this.#inUse = new SettingsInUse(given, options.map, tuning.defaults)
    this.#key = transport.transport === 'knet' ? transport.crypto?.key : legacyWire?.security?.key
  }

  get hasKey(): boolean {
    return (this.#key?.length ?? 0) > 0
  }

  reloaded({ file, crypto }: ValidConfiguration): void {
    this.#inUse.reloaded(file.map(({ key, value }) => [key, value]))
    if (this.#options.setup.legacyWire === undefined) this.#key = crypto?.key
  }

  joined(now: number, nodeIds: readonly number[]): void {
    for (const nodeId of nodeIds) this.#joinedAt.set(nodeId, now)
  }

  inspect(done: () => void): void {
    const { inspectionWanted } = this.#options
    this.#inspection = undefined
    if (inspectionWanted === undefined) done()
    else {
      if (this.#done === undefined) inspectionWanted()
      this.#done = done
    }
  }

  inspected(inspection: HostInspection): void {
    const done = this.#done
    this.#done = undefined
    this.#inspection = inspection
    done?.()
  }

  report(unheard: readonly number[] = []): string {
    const { links, setup, inspectionWanted } = this.#options
    const isEmbedded = setup.ipc === undefined
    const { settings } = this.#inUse
    const problems = inspectionWanted === undefined ? [] : this.#inspection?.problems
    const pollAgeMs = this.#options.devicePollAgeMs?.() ?? Number.POSITIVE_INFINITY
    const report: MemberReport = {
      settings: sharedSettings(settings, isEmbedded),
      file: isEmbedded ? { state: 'none' } : this.#fileState(settings),
      links: this.#troubledLinks().slice(0, LINKS_MAX),
      faultyRings: (links.rings?.() ?? []).filter(({ faulty }) => faulty).map(({ number }) => number),
      devicePollAgeMs: Number.isFinite(pollAgeMs) ? Math.ceil(pollAgeMs) : undefined,
      reachesArbiter: this.#inspection?.reachesArbiter,
      ...(this.#inspection?.lacksFencing && { lacksFencing: true }),
      unwritableFolder: this.#inspection?.unwritableFolder?.slice(0, PROBLEM_LENGTH_MAX),
      problems: problems?.slice(0, PROBLEMS_MAX).map(text => text.slice(0, PROBLEM_LENGTH_MAX)),
      faults: [...(this.#inspection?.faults ?? []), ...(this.#inspection?.isVolumeFull ? [FULL_VOLUME] : [])]
        .slice(0, FAULTS_MAX)
        .map(fault => ({ ...fault, summary: fault.summary.slice(0, PROBLEM_LENGTH_MAX) })),
      flappingLinks: this.#flappingLinks().slice(0, FLAPPING_LINKS_MAX),
      unheard,
      crashLoops: this.#options.crashLoops?.(),
      arbiterAddress: this.#inspection?.arbiterAddress,
      hostsArbiter: this.#inspection?.hostsArbiter,
      hasFailover: this.#inspection?.hasFailover,
      unusedServices: this.#inspection?.unusedServices,
      soleServices: this.#inspection?.soleServices?.slice(0, FAULTS_MAX).map(name => name.slice(0, TEXT_LENGTH_MAX)),
    }
    const text = asciiJson(report)
    if (text.length <= REPORT_LENGTH_MAX) return text
    return asciiJson({ ...report, settings: undefined, faults: report.faults?.slice(0, 1) })
  }

  #troubledLinks(): readonly TroubledLink[] {
    const members = this.#options.members()
    return (this.#options.links.readings?.() ?? [])
      .filter(({ nodeId, connected, loss }) => members.includes(nodeId) && (!connected || loss >= LOSS_REPORTED))
      .map(({ nodeId, link, connected, loss }) => ({ nodeId, link, loss: connected ? loss : undefined }))
  }

  #flappingLinks(): readonly TroubledLink[] {
    const { links, members, now } = this.#options
    const since = (nodeId: number): number => Math.max((now?.() ?? 0) - FLAPPING_MS, this.#joinedAt.get(nodeId) ?? 0)
    return (links.readings?.() ?? [])
      .filter(({ nodeId, connected }) => connected && members().includes(nodeId))
      .filter(({ nodeId, failedAt = [] }) => failedAt.filter(at => at > since(nodeId)).length >= FAILURES_KEPT)
      .map(({ nodeId, link }) => ({ nodeId, link }))
  }

  #fileState(settings: readonly Setting[]): FileState {
    const file = this.#inspection?.file
    if (typeof file !== 'object') return { state: file ?? 'unknown' }
    const [inUse, inFile] = [byName(settings), byName(this.#inUse.settingsOf(file.given))]
    const changed = [...new Map([...inUse, ...inFile]).values()].filter(
      ({ name }) => inUse.get(name)?.value !== inFile.get(name)?.value,
    )
    const shown = (one: Setting | undefined): string | undefined =>
      FREE_KEYS.test(one?.schema.path ?? '') ? DIGEST_MARK : one && shortened(one.value)
    const changes = changed.map(({ name }) => ({
      name: name.slice(0, TEXT_LENGTH_MAX),
      inUse: shown(inUse.get(name)),
      inFile: shown(inFile.get(name)),
    }))
    const hasNewKey = Buffer.compare(this.#key ?? NO_KEY, file.key ?? NO_KEY) !== 0
    if (hasNewKey) changes.unshift({ name: 'the encryption key', inUse: DIGEST_MARK, inFile: DIGEST_MARK })
    if (changes.length === 0) return { state: 'same' }
    // Rings of 1.4 and 2.4 cannot change their encryption.
    const isFixed =
      this.#options.setup.legacyWire !== undefined &&
      (hasNewKey || changed.some(({ schema }) => schema.reload === 'crypto'))
    return {
      state: 'differs',
      changes: changes.slice(0, CHANGES_MAX),
      count: changes.length,
      needsRestart: isFixed || changed.some(({ schema }) => appliesAtStart(schema)),
    }
  }
}

const NO_KEY = new Uint8Array(0)

function byName(settings: readonly Setting[]): ReadonlyMap<string, Setting> {
  return new Map(settings.map(setting => [setting.name, setting]))
}

function sharedSettings(settings: readonly Setting[], isEmbedded: boolean): Record<string, string> {
  const shared: Record<string, string> = {}
  const entries = new Map<string, string[]>()
  for (const { name, value, schema } of settings) {
    const { path, reload } = schema
    if (!SHARED_SECTIONS.test(path) || LOCAL_KEYS.test(path) || FREE_KEYS.test(path) || reload === 'crypto') continue
    const [, node, field = ''] = /^(nodelist\.node\[.*?\])\.(.*)$/.exec(name) ?? []
    if (node === undefined || VOTE_FIELDS.includes(field)) shared[name] = shortened(value)
    else entries.set(node, [...(entries.get(node) ?? []), `${field}=${value}`])
  }
  for (const [node, fields] of entries) shared[node] = isEmbedded ? ANY_VALUE : digestOf(fields.sort().join('\n'))
  return shared
}

function shortened(value: string): string {
  return value.length > TEXT_LENGTH_MAX ? digestOf(value) : value
}

/** FNV-1a with 32 bits. It only has to show accidental differences, and node:crypto is slow to load. */
function digestOf(text: string): string {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return `${DIGEST_MARK}${(hash >>> 0).toString(16).padStart(8, '0')}`
}

function asciiJson(report: MemberReport): string {
  return JSON.stringify(report).replace(/[^ -~]/g, one => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
