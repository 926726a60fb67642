// The state machine of the application in these histories. Each version has its own rule and snapshot format, and each
// process its own way to take and restore snapshots. In: the calls of its replica. Out: each call, for the ledger.

import assert from 'node:assert/strict'
import type {
  CommandMeta,
  MachineMeta,
  RestoreMeta,
  Snapshot,
  SnapshotMeta,
  StateMachine,
} from '../../../../src/replication/application/types.js'
import type { Stage } from '../../coordination/history/stage.js'
import type { Ledger } from './ledger.js'

export const SNAPSHOT_STYLES = ['whole', 'promised', 'chunks', 'slow chunks', 'released chunks'] as const
const CELLS = 4
const CELL_LIMIT = 1_000_003

/** The error of a command that the rule refuses. */
export class Refusal extends Error {}

export interface State {
  index: number
  /** The cells that commands change, and then a checksum of the changes of members. */
  cells: number[]
  /** The state stems from a replica whose `apply` has misbehaved. */
  isWrong: boolean
}

/** What the host does to its state machines. */
export interface MachineFaults {
  failsSnapshots: boolean
  /** `apply` throws on this host only, or silently changes a cell. The next command takes the place of `id`. */
  defect: { readonly kind: 'throws' | 'silent'; id?: number } | undefined
}

export interface MachineOptions {
  readonly stage: Stage
  readonly ledger: Ledger
  readonly name: string
  readonly nodeId: number
  /** Its `supportedVersion`, or 0 for none. */
  readonly release: number
  readonly style: (typeof SNAPSHOT_STYLES)[number]
  readonly isAsync: boolean
  readonly followsMembers: boolean
  /** The index up to which its host has stored a snapshot at a clean close. */
  readonly closedAt: number
  readonly faults: MachineFaults
}

export class Cells implements StateMachine<number | Promise<number>, Snapshot> {
  readonly supportedVersion?: number
  readonly membersChanged?: NonNullable<StateMachine<unknown>['membersChanged']>
  state: State = { index: 0, cells: Array(CELLS + 1).fill(0), isWrong: false }
  /** The last command that it has applied since its last `restore`, or 0. */
  applied = 0
  readonly #options: MachineOptions

  constructor(options: MachineOptions) {
    this.#options = options
    if (options.release > 0) this.supportedVersion = options.release
    if (!options.followsMembers) return
    this.membersChanged = ({ members }, meta) => this.#change(CELLS, members.length + 10 * this.#versionOf(meta))
  }

  apply(command: Uint8Array, meta: CommandMeta): number | Promise<number> {
    const id = Number(Buffer.from(command).toString())
    return this.#options.isAsync ? this.#pause().then(() => this.#apply(id, meta)) : this.#apply(id, meta)
  }

  #apply(id: number, meta: CommandMeta): number {
    const { ledger, name, nodeId, release, closedAt, faults, stage } = this.#options
    const { state } = this
    const { index } = meta
    const version = this.#versionOf(meta)
    const timeMs = release > 0 ? meta.timeMs : undefined
    ledger.check(index > closedAt, `${name} replays command ${index} after a clean close`)
    ledger.check(index === state.index + 1, `${name} applies command ${index} to the state after ${state.index}`)
    this.applied = state.index = index
    // Each version refuses other commands.
    const isRefused = ledger.refusesCommands && (id + state.cells[id % CELLS]!) % 16 === version
    const { defect } = faults
    if (defect !== undefined && !isRefused) defect.id ??= id
    const misbehaves = defect?.id === id
    if (misbehaves) {
      state.isWrong = true
      stage.fault('wrong commands', `apply of ${name} misbehaves at command ${index}: ${defect.kind}`)
      stage.occurred('wrong states', nodeId)
    }
    const throws = isRefused || (misbehaves && defect.kind === 'throws')
    if (!throws) this.#change(id % CELLS, id * (version + 1) + ((timeMs ?? 0) % 1000) + Number(misbehaves))
    const result = throws ? undefined : state.cells[id % CELLS]!
    ledger.applied(name, { id, version, timeMs }, state, result)
    if (result === undefined) throw new Refusal()
    return result
  }

  #change(cell: number, by: number): void {
    const { cells } = this.state
    cells[cell] = (cells[cell]! * 31 + by) % CELL_LIMIT
  }

  #versionOf({ version }: MachineMeta, isOfLog = true): number {
    const { ledger, name, nodeId, release } = this.#options
    ledger.check(version <= release, `${name} supports version ${release}, and is called with version ${version}`)
    if (isOfLog) ledger.sawVersion(version, nodeId)
    return version
  }

  snapshot(meta: SnapshotMeta): Snapshot {
    const { stage, name, nodeId, style, faults } = this.#options
    const { version } = meta
    // The check at the start, and the trial before a rise, take a snapshot of a version that the log does not have.
    this.#versionOf(meta, false)
    stage.tell(`${name} takes a snapshot of version ${version} after command ${this.state.index}`)
    stage.occurred('calls of snapshot', nodeId)
    if (faults.failsSnapshots && stage.prng.chance(0.5)) throw new Error('no snapshot')
    const whole = (): string => [...this.#lines(version)].join('')
    if (style === 'promised') return this.#pause().then(whole)
    if (style === 'whole' || version === 0) return whole()
    if (style === 'chunks') return this.#lines(version)
    return this.#slowLines(meta, style === 'released chunks')
  }

  /** Without a copy, each line is read from the state of that moment. */
  *#lines(version: number, copy?: State): Generator<string> {
    yield `${version} ${(copy ?? this.state).index} ${(copy ?? this.state).isWrong}\n`
    if (this.#options.faults.failsSnapshots) throw new Error('no further chunk')
    for (let cell = 0; cell <= CELLS; cell++) yield `${(copy ?? this.state).cells[cell]!.toString(10 + version)}\n`
  }

  async *#slowLines({ version, release }: SnapshotMeta, releases: boolean): AsyncGenerator<string> {
    const copy = releases ? { ...this.state, cells: [...this.state.cells] } : undefined
    if (releases) release()
    for (const line of this.#lines(version, copy)) {
      yield line
      await this.#pause()
    }
  }

  restore(snapshot: Uint8Array, meta: RestoreMeta): unknown {
    const { stage, nodeId, style } = this.#options
    stage.occurred('calls of restore', nodeId)
    const version = this.#versionOf(meta)
    if (style === 'whole') return this.#install(Buffer.from(snapshot).toString(), version)
    return this.#read(meta.chunks).then(text => this.#install(text, version))
  }

  async #read(chunks: RestoreMeta['chunks']): Promise<string> {
    let text = ''
    for await (const chunk of chunks) {
      text += Buffer.from(chunk).toString()
      assert.ok(text.endsWith('\n'), 'a chunk is not as it was given')
      if (this.#options.style !== 'chunks') await this.#pause()
    }
    return text
  }

  #install(text: string, version: number): void {
    const { ledger, name } = this.#options
    const [head = '', ...lines] = text.trimEnd().split('\n')
    const [format, index, isWrong] = head.split(' ')
    ledger.check(format === `${version}`, `${name} restores a snapshot of version ${format} as version ${version}`)
    const cells = lines.map(line => Number.parseInt(line, 10 + version))
    this.state = { index: Number(index), cells, isWrong: isWrong === 'true' }
    this.applied = 0
    ledger.restored(name, this.state)
  }

  #pause(): Promise<void> {
    const { prng, scheduler } = this.#options.stage
    return scheduler.sleep(prng.pick([0, 0, 1, 1, 3, 20]))
  }
}
