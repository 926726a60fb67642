// The states of applications that an embedded node stores, for its host report (../stored-hosts.ts). Default folders
// are found by their names. Any other directory is recorded in a file of the node's folder before its replica joins,
// so the node still knows it after a restart. In: the replicas that open. Out: the names that may have a state here.

import { resolve } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import { defaultFolderIn, holdsState, type ListNames, storedReplicas } from './default-folder.js'

/** In the node's folder, where release 0.5.0 ignores it. */
export const LOCATIONS_FILE = 'application-directories'

interface Location {
  readonly name: string
  /** Undefined after a restore, whose folder the operator may move anywhere. */
  readonly path?: string | undefined
  /** The mount point of `path` when it was last opened. */
  readonly mount?: string | undefined
}

/** The node's folder, and the file system around it. */
export interface LocationsDisk {
  readonly nodeFolder: string | undefined
  readonly list: ListNames
  /** Undefined if there is no file. */
  readLocations(): Promise<string | undefined>
  /** Replaces the file atomically and durably. */
  writeLocations(text: string): Promise<void>
  mountPointOf(path: string): Promise<string>
}

export interface StoredApplicationsOptions {
  /** False if the node need not be able to write to its folder. */
  readonly needsFolder: boolean
  readonly warn: (message: string) => void
}

/** `any` stands for every name. */
type StoredNames = Iterable<string> | 'any'

export function locationsText(locations: readonly Location[]): string {
  return `${JSON.stringify({ version: 1, locations })}\n`
}

function parseLocations(text: string): Location[] {
  const { version, locations } = JSON.parse(text)
  const isValid = ({ name, path = '', mount = '' }: Location): boolean =>
    [name, path, mount].every(each => typeof each === 'string')
  if (version !== 1 || !locations.every(isValid)) throw new Error('its format is unknown')
  return locations
}

export class StoredApplications {
  /** Called when `names` may have changed. */
  onChange: (() => void) | undefined
  readonly #disk: LocationsDisk
  readonly #options: StoredApplicationsOptions
  readonly #names = new Set<string>()
  /** The directories that this run has opened. One that is empty now may still get a state. */
  readonly #opened = new Set<string | undefined>()
  #locations: readonly Location[] = []
  #isDamaged = false
  #queue: Promise<unknown>
  /** Resolves when `names` has what earlier runs of the node have stored. */
  readonly loaded: Promise<void>

  constructor(disk: LocationsDisk, options: StoredApplicationsOptions) {
    this.#disk = disk
    this.#options = options
    this.#queue = this.loaded = this.#load()
  }

  get names(): StoredNames {
    return this.#isDamaged ? 'any' : this.#names
  }

  /** False without a folder, in which earlier runs could have recorded their directories. */
  get isComplete(): boolean {
    return this.#disk.nodeFolder !== undefined
  }

  /** A replica with a directory has received or created a state. */
  add(name: string): void {
    this.#names.add(name)
    this.onChange?.()
  }

  /** Records a directory durably. Its replica holds the lock, and must not join before this resolves. */
  opened(name: string, directory: string): Promise<void> {
    const path = resolve(directory)
    this.#opened.add(path)
    const recording = this.#queue.then(() => this.#record(name, path))
    this.#queue = recording.catch(() => {})
    return recording
  }

  async #load(): Promise<void> {
    const { nodeFolder, list } = this.#disk
    if (nodeFolder === undefined) return
    // A node that cannot read its folder fails to start, or stores nothing.
    for (const name of await storedReplicas(nodeFolder, list).catch(() => [])) this.#names.add(name)
    try {
      const text = await this.#disk.readLocations()
      this.#locations = text === undefined ? [] : parseLocations(text)
    } catch (error) {
      this.#isDamaged = true
      this.#options.warn(
        `Cannot read ${resolve(nodeFolder, LOCATIONS_FILE)}: ${(error as Error).message}. Until this node restarts ` +
          'with an intact file or none, a new state of replicate() waits for a replica on this node.',
      )
    }
    const contents = await Promise.all(this.#locations.map(location => this.#contentOf(location)))
    for (const [i, { name }] of this.#locations.entries()) {
      // rule: own-directory-is-reported
      if (contents[i] !== 'empty') this.#names.add(name)
    }
  }

  async #contentOf({ path, mount = '' }: Location): Promise<'state' | 'empty' | 'unknown'> {
    if (path === undefined) return 'unknown'
    try {
      if (await holdsState(path, this.#disk.list)) return 'state'
      // A volume that is not mounted looks like a deleted directory.
      return (await this.#disk.mountPointOf(path)).length < mount.length ? 'unknown' : 'empty'
    } catch {
      return 'unknown'
    }
  }

  async #record(name: string, path: string): Promise<void> {
    const { nodeFolder } = this.#disk
    // A new file would hide that other directories are unknown.
    if (nodeFolder === undefined || this.#isDamaged) return
    const others: Location[] = []
    let hasOtherState = false
    for (const location of this.#locations.filter(each => each.path !== path)) {
      // After a mistyped `directory`, the earlier one still has the state.
      const hasState = location.name === name && (await this.#contentOf(location)) === 'state'
      if (hasState || location.name !== name || this.#opened.has(location.path)) others.push(location)
      hasOtherState ||= hasState
    }
    const isEmpty = (await this.#contentOf({ name, path })) === 'empty'
    if (isEmpty && !hasOtherState && this.#names.delete(name)) this.onChange?.()

    const isDefault = path === resolve(defaultFolderIn(nodeFolder, name))
    const own = isDefault ? [] : [{ name, path, mount: await this.#disk.mountPointOf(path) }]
    // The order is fixed, so that an ordinary restart writes nothing.
    const locations = [...others, ...own].sort((a, b) => ((a.path ?? a.name) < (b.path ?? b.name) ? -1 : 1))
    const text = locationsText(locations)
    if (text === locationsText(this.#locations)) return
    try {
      await this.#disk.writeLocations(text)
      this.#locations = locations
    } catch (error) {
      const problem = `cannot record ${path} in ${resolve(nodeFolder, LOCATIONS_FILE)}: ${(error as Error).message}`
      // A refusal would not protect a state that is already there, and could cost its majority.
      if (isEmpty && !isDefault && this.#options.needsFolder)
        throw new ReplicaFilesError(CsError.FAILED_OPERATION, `the replica '${name}' ${problem}`, { cause: error })
      this.#options.warn(`The replica '${name}' ${problem}. After a restart of this node, start it before empty ones.`)
    }
  }
}
