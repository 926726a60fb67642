// Builds a timeline from a run. Input: events. Output: the phases, faults, marks and packets of each node's lane, as
// plain data. Anything beyond the limits below is omitted, and the timeline reports that. Must not depend on how it is
// drawn.

import type { TotemEvent } from '../../engine/totem/events.js'
import { type ConfigurationChange, type RingIdentity, ringText } from '../../engine/totem/types.js'
import { describeDamage } from '../disk.js'
import { describeFault, type Fault } from '../faults.js'
import type { SimEvent } from '../observe.js'
import {
  changeText,
  declarationText,
  gatherText,
  Narrator,
  type StoryDetail,
  type StoryKind,
  tokenText,
} from '../story.js'
import {
  type FaultSpan,
  type Mark,
  type MarkKind,
  PALETTE_SIZE,
  type Phase,
  type PhaseKind,
  type StoryLine,
  type TimelineData,
  type TimelineHead,
  type TimelineRing,
} from './page/data.js'
import { TrafficCounter } from './traffic.js'

export const LINES_MAX = 12_000
export const MARKS_MAX = 6000
export const FAULTS_MAX = 1000
/** The maximum length of a text. Violations can contain stack traces. */
const TEXT_MAX = 600
/** The traffic rows kept for all lanes together, and the minimum per lane. */
const TRAFFIC_ROWS = 24_000
const TRAFFIC_ROWS_LEAST = 500

type OpenFault = { -readonly [key in keyof FaultSpan]: FaultSpan[key] }

export class TimelineCollector {
  readonly #nodeIds: readonly number[]
  readonly #laneOf: Map<number, number>
  readonly #lanes: Lane[]
  readonly #traffic: TrafficCounter[]
  readonly #rings = new RingTable()
  readonly #faults: OpenFault[] = []
  readonly #marks: Mark[] = []
  readonly #lines: StoryLine[] = []
  readonly #narrator: Narrator
  /** The open pause span of each paused node, by lane. */
  readonly #stopped = new Map<number, OpenFault>()
  /** A description of the disk damage caused by the crash being injected. */
  #damage = ''
  #lost = { lines: 0, marks: 0, faults: 0 }
  #lastLineMs = 0
  #endMs = 0

  constructor(nodeIds: readonly number[], detail: StoryDetail = {}) {
    this.#nodeIds = nodeIds
    this.#laneOf = new Map(nodeIds.map((nodeId, lane) => [nodeId, lane]))
    this.#lanes = nodeIds.map(() => new Lane())
    const rows = Math.max(TRAFFIC_ROWS_LEAST, Math.floor(TRAFFIC_ROWS / nodeIds.length))
    this.#traffic = nodeIds.map(() => new TrafficCounter(rows))
    this.#narrator = new Narrator((now, nodeId, text, kind) => this.#line(now, nodeId, text, kind), detail)
  }

  readonly observe = (event: SimEvent): void => {
    this.#narrator.observe(event)
    this.#endMs = Math.max(this.#endMs, event.time)
    const lane = this.#laneOf.get(event.nodeId)
    if (lane === undefined) this.#ofLaboratory(event)
    else this.#ofNode(event, lane)
  }

  finish(head: TimelineHead): TimelineData {
    const endMs = this.#endMs
    for (const fault of this.#faults) fault.to = Math.min(fault.to, endMs)
    return {
      ...head,
      endMs,
      nodes: this.#nodeIds,
      phases: this.#lanes.map(lane => lane.finish(endMs)),
      rings: this.#rings.all(),
      faults: this.#faults,
      // Violations arrive at the end with their original timestamps, so sort by time.
      marks: this.#marks.sort((a, b) => a.time - b.time),
      traffic: this.#traffic.map(traffic => traffic.result()),
      lines: this.#lines.sort(([a], [b]) => a - b),
      limits: this.#limits(),
    }
  }

  #ofLaboratory(event: SimEvent): void {
    const { time } = event
    switch (event.kind) {
      case 'fault':
        this.#fault(time, event.fault)
        break
      case 'faultsEnd':
        for (const fault of this.#faults) fault.to = Math.min(fault.to, time)
        this.#mark(
          'milestone',
          time,
          -1,
          'faults end',
          'All faults end: the network works again, and stopped nodes continue.',
        )
        break
      case 'settled':
        this.#mark('milestone', time, -1, 'settled', `Settled: ${event.standing}`)
        break
      case 'violation':
        this.#violation(time, -1, event.violation)
        break
      default:
    }
  }

  #ofNode(event: SimEvent, lane: number): void {
    const { time } = event
    const node = this.#lanes[lane]!
    switch (event.kind) {
      case 'started':
        node.installed = -1
        node.enter(time, 'gather')
        node.addCause('the node started')
        this.#mark('start', time, lane, 'starts', `Incarnation ${event.incarnation} starts.`)
        break
      case 'ended': {
        this.#goesOn(time, lane)
        node.enter(time, 'down')
        node.install(-1)
        const crashed = event.how === 'crashed'
        const damage = this.#damage === '' ? '' : `; ${this.#damage}`
        const detail = crashed ? `The process is killed abruptly${damage}.` : 'The node leaves the ring cleanly.'
        this.#mark(crashed ? 'crash' : 'leave', time, lane, crashed ? 'crashes' : 'leaves', detail)
        break
      }
      case 'paused':
        this.#stop(time, lane)
        break
      case 'resumed':
        this.#goesOn(time, lane)
        break
      case 'configured':
        this.#configured(time, lane, node, event.change)
        break
      case 'numbered':
        this.#traffic[lane]!.numbered(time, this.#rings.indexOf(event.ring))
        break
      case 'delivered':
        this.#traffic[lane]!.delivered(time, this.#rings.indexOf(event.ring), event.seq)
        break
      case 'totem':
        this.#totem(time, lane, node, event.event)
        break
      case 'violation':
        this.#violation(time, lane, event.violation)
        break
      default:
    }
  }

  #configured(time: number, lane: number, node: Lane, change: ConfigurationChange): void {
    if (change.kind === 'transitional') {
      this.#mark('transitional', time, lane, `{${change.members.join(' ')}}`, capitalised(changeText(change)))
      return
    }
    const ring = this.#rings.install(
      this.#rings.indexOf(change.ring),
      change.members,
      this.#lanes.map(other => other.installed),
    )
    // Close the phase before updating `installed`, because it belongs to the previous ring.
    node.enter(time, 'synchronising')
    node.install(ring)
    node.note(noteText(time, changeText(change)))
  }

  #totem(time: number, lane: number, node: Lane, event: TotemEvent): void {
    switch (event.kind) {
      case 'gatherEntered':
        if (node.isInRing) node.addCause(gatherText(event.reason))
        if (node.kind !== 'gather') node.enter(time, 'gather')
        node.note(noteText(time, gatherText(event.reason)))
        return
      case 'commitEntered':
        node.enter(time, 'commit', this.#rings.indexOf(event.ring))
        return
      case 'recoveryEntered':
        node.enter(time, 'recovery', this.#rings.indexOf(event.ring))
        return
      case 'synchronised':
        if (node.kind === 'synchronising') node.enter(time, 'operational')
        return
      default: {
        const declared = declarationText(event)
        const token = tokenText(event)
        const text = declared ?? token
        if (text === undefined) return
        node.note(noteText(time, text))
        if (declared !== undefined && event.kind !== 'deathNoticeRejected') node.addCause(declared)
        if (declared !== undefined) this.#mark('declared', time, lane, declarationLabel(event), capitalised(text))
        else if (event.kind === 'tokenLost') this.#mark('tokenLost', time, lane, 'token lost', capitalised(text))
      }
    }
  }

  // ---- faults ----------------------------------------------------------------------------------------------------

  /** Records a fault. Its lanes and duration are derived from its fields; only the page interprets its kind. */
  #fault(time: number, fault: Fault): void {
    // Process faults are drawn from the node's own events.
    if (fault.kind === 'crash') this.#damage = fault.disk === undefined ? '' : describeDamage(fault.disk)
    if (fault.kind === 'poweroff') this.#damage = ''
    if (fault.kind === 'crash' || fault.kind === 'poweroff' || fault.kind === 'leave' || fault.kind === 'pause') return
    const label = describeFault(
      this.#nodeIds.map(nodeId => ({ nodeId })),
      fault,
    )
    const sides = 'sides' in fault ? fault.sides.map(ascending) : []
    const path = 'from' in fault ? ([fault.from, fault.to] as const) : null
    const hosts = path ?? ('host' in fault ? [fault.host] : 'hosts' in fault ? fault.hosts : sides.flat())
    const ends =
      'senders' in fault ? new Set([...fault.senders, ...('receivers' in fault ? fault.receivers : hosts)]) : hosts
    const lanes = ascending([...ends])
    const forMs = durationOf(fault)
    if (forMs > 0) {
      this.#span({ kind: fault.kind, from: time, to: time + forMs, label, lanes, sides, path })
    } else {
      this.#mark('fault', time, lanes.length === 1 ? lanes[0]! : -1, label, capitalised(`${label}.`))
    }
  }

  #stop(time: number, lane: number): void {
    const label = `node ${this.#nodeIds[lane]} is stopped`
    const to = Number.POSITIVE_INFINITY
    this.#stopped.set(lane, this.#span({ kind: 'pause', from: time, to, label, lanes: [lane], sides: [], path: null }))
  }

  #goesOn(time: number, lane: number): void {
    const span = this.#stopped.get(lane)
    if (span === undefined) return
    span.to = time
    this.#stopped.delete(lane)
  }

  #span(span: OpenFault): OpenFault {
    if (this.#faults.length < FAULTS_MAX) this.#faults.push(span)
    else this.#lost.faults++
    return span
  }

  // ---- marks, lines, limits ----------------------------------------------------------------------------------------

  #violation(time: number, lane: number, { property, text }: { property: string; text: string }): void {
    this.#marks.push({ kind: 'violation', time, lane, label: property, detail: cut(text) })
  }

  #mark(kind: MarkKind, time: number, lane: number, label: string, detail: string): void {
    if (this.#marks.length < MARKS_MAX) this.#marks.push({ kind, time, lane, label, detail: cut(detail) })
    else this.#lost.marks++
  }

  #line(time: number, nodeId: number, text: string, kind: StoryKind): void {
    if (this.#lines.length < LINES_MAX || kind === 'violation') {
      this.#lines.push([time, this.#laneOf.get(nodeId) ?? -1, kind, cut(text)])
      this.#lastLineMs = time
    } else this.#lost.lines++
  }

  #limits(): string[] {
    const limits: string[] = []
    const { lines, marks, faults } = this.#lost
    if (lines > 0) {
      limits.push(
        `The story has ${lines} more lines, after ${(this.#lastLineMs / 1000).toFixed(3)} s; replay prints them all.`,
      )
    }
    if (marks > 0) limits.push(`${marks} further marks are not drawn.`)
    if (faults > 0) limits.push(`${faults} further faults are not drawn.`)
    const full = this.#nodeIds.filter((_, lane) => this.#lanes[lane]!.isFull)
    if (full.length > 0) limits.push(`The last phases of ${full.join(', ')} are drawn as one.`)
    return limits
  }
}

/** The total duration of a fault, or 0 if it is instantaneous. A swizzle starts and ends one host at a time. */
function durationOf(fault: Fault): number {
  if (!('forMs' in fault)) return 0
  return fault.kind === 'swizzle' ? fault.forMs + 2 * (fault.hosts.length - 1) * fault.everyMs : fault.forMs
}

function ascending(numbers: readonly number[]): number[] {
  return [...new Set(numbers)].sort((a, b) => a - b)
}

function declarationLabel(event: TotemEvent): string {
  if (event.kind === 'silentProcessors' || event.kind === 'failedByEvidence') return `${event.nodeIds.join(' ')} failed`
  if (event.kind === 'yields') return 'yields'
  if (event.kind === 'doubtsItself') return 'waits longer'
  if (event.kind === 'waysBroken') return 'names cuts'
  if (event.kind !== 'heldForFailed') return 'fails to receive'
  return `${event.nodeIds.join(' ')} ${event.because === 'leaves' ? 'leaving' : 'failed'}`
}

function noteText(time: number, text: string): string {
  return cut(`${(time / 1000).toFixed(6)} ${text}`)
}

function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

function cut(text: string): string {
  return text.length <= TEXT_MAX ? text : `${text.slice(0, TEXT_MAX)} ...`
}

// Tracks the phases of one node through its Totem states and restarts, with notes for each phase. Input: the node's
// events in order. Output: phases that cover the time from 0 without gaps.

/** The maximum number of phases per lane. More would be indistinguishable on screen. */
export const PHASES_MAX = 3000
/** The maximum number of notes per phase. */
export const NOTES_MAX = 12

class Lane {
  readonly #phases: Phase[] = []
  #kind: PhaseKind = 'down'
  #from = 0
  #target = -1
  #notes: string[] = []
  #unnoted = 0
  /** The ring installed by the running incarnation; -1 when none. */
  installed = -1
  /** Why the node has left the installed ring, and why it formed that ring. */
  #nextCauses: string[] = []
  #causes: readonly string[] = []

  get kind(): PhaseKind {
    return this.#kind
  }

  get isInRing(): boolean {
    return this.#kind === 'synchronising' || this.#kind === 'operational'
  }

  get isFull(): boolean {
    return this.#kind === 'more'
  }

  /** Starts a new phase. A phase of zero length is dropped, and its notes carry over. */
  enter(time: number, kind: PhaseKind, target = -1): void {
    if (this.isFull) return
    if (time > this.#from) this.#close(time)
    this.#kind = this.#phases.length >= PHASES_MAX ? 'more' : kind
    this.#target = target
  }

  install(ring: number): void {
    this.installed = ring
    this.#causes = this.#nextCauses
    this.#nextCauses = []
  }

  /** Adds a cause of the next ring. */
  addCause(text: string): void {
    if (this.#nextCauses.length < NOTES_MAX && !this.#nextCauses.includes(text)) this.#nextCauses.push(cut(text))
  }

  note(text: string): void {
    if (this.#notes.length < NOTES_MAX) this.#notes.push(text)
    else this.#unnoted++
  }

  finish(time: number): readonly Phase[] {
    if (time > this.#from || this.#phases.length === 0) this.#close(time)
    return this.#phases
  }

  #close(time: number): void {
    const notes = this.#unnoted > 0 ? [...this.#notes, `and ${this.#unnoted} more`] : this.#notes
    const { installed: ring } = this
    const causes = this.isInRing ? this.#causes : []
    this.#phases.push({ kind: this.#kind, from: this.#from, to: time, ring, target: this.#target, notes, causes })
    this.#from = time
    this.#notes = []
    this.#unnoted = 0
  }
}

// Assigns colours to the rings of a run. On its first installation, a ring gets the least recently used colour that no
// active ring has. Concurrent rings therefore differ, and identical runs look the same. Must not depend on the actual
// colour values.

/** The number of hues. Each has a strong and a pale variant. */
const HUES = PALETTE_SIZE / 2

export class RingTable {
  readonly #rings: { name: string; members: readonly number[]; colour: number }[] = []
  readonly #indexOf = new Map<string, number>()
  /** The colours, least recently used first. */
  readonly #strong = Array.from({ length: HUES }, (_, hue) => hue)
  readonly #pale = Array.from({ length: HUES }, (_, hue) => HUES + hue)

  indexOf(ring: RingIdentity): number {
    const name = ringText(ring)
    let index = this.#indexOf.get(name)
    if (index === undefined) {
      index = this.#rings.length
      this.#rings.push({ name, members: [], colour: -1 })
      this.#indexOf.set(name, index)
    }
    return index
  }

  name(index: number): string {
    return this.#rings[index]?.name ?? 'none'
  }

  /** Assigns a colour to a newly installed ring, and returns its index. `inUse` lists the rings that nodes are on. */
  install(index: number, members: readonly number[], inUse: readonly number[]): number {
    const ring = this.#rings[index]!
    const taken = new Set(inUse.map(other => this.#rings[other]?.colour ?? -1))
    if (ring.colour >= 0) {
      if (inUse.includes(index) || !taken.has(ring.colour)) return index
      // A node that has lost its disk repeats a ring id, whose colour another ring now has.
      const repeated = this.#rings.push({ ...ring, colour: -1 }) - 1
      this.#indexOf.set(ring.name, repeated)
      return this.install(repeated, members, inUse)
    }
    ring.members = members
    const hues = new Set([...taken].map(colour => colour % HUES))
    const [first, second] = members.length === 1 ? [this.#pale, this.#strong] : [this.#strong, this.#pale]
    ring.colour =
      take(first, colour => !hues.has(colour % HUES)) ??
      take(first, colour => !taken.has(colour)) ??
      take(second, colour => !taken.has(colour)) ??
      take(first, () => true)!
    return index
  }

  all(): readonly TimelineRing[] {
    return this.#rings
  }
}

/** Takes the least recently used colour that satisfies `willDo`. */
function take(colours: number[], willDo: (colour: number) => boolean): number | undefined {
  const at = colours.findIndex(willDo)
  if (at < 0) return undefined
  const [colour] = colours.splice(at, 1)
  colours.push(colour!)
  return colour
}
