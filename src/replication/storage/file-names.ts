// The names of the files in a replica's directory (spec: stored-state 1).

export const IDENTITY_FILE = 'replica'
export const PROMISE_FILE = 'promise'
export const MANIFEST_FILE = 'manifest'
/** Occupies space for the time when the volume is full. */
export const RESERVE_FILE = 'reserve'
/** Exists while damaged files are being set aside. */
export const REPLACING_FILE = 'replacing'
/** Exists while intact files that were set aside are being put back. */
export const REINSTATING_FILE = 'reinstating'
/** Exists while an image is written in place of outdated files. No commit needs the state and log files then. */
export const OUTDATED_FILE = 'outdated'
/** The prefix of files that were set aside. */
export const DAMAGED_PREFIX = 'damaged-'
/** Stands for the manifest of a kept set until all its files are renamed. */
export const PENDING_FILE = 'pending'
/** Marks a kept set that is the first to be deleted. */
export const EXPENDABLE_FILE = 'expendable'

/** The name of a replaced state whose files are kept. */
export function keptSet(number: number): string {
  return `kept-${number}`
}

export function keptFile(number: number, name: string): string {
  return `${keptSet(number)}-${name}`
}

/** The number of the set to which a kept file belongs; undefined for other files. */
export function keptNumber(name: string): number | undefined {
  const match = /^kept-([1-9]\d*)-(?:manifest|pending|expendable|(?:state|log)-\d+)$/.exec(name)
  return match === null ? undefined : Number(match[1])
}

export function stateFile(number: number): string {
  return `state-${number}`
}

/** Accompanies a state file. No manifest lists it, because release 0.5.0 writes none. */
export function outcomesFile(number: number): string {
  return `${stateFile(number)}.outcomes`
}

/** The state file that a file accompanies, or else the file itself. */
export function mainFileOf(name: string): string {
  return name.replace(/\.outcomes$/, '')
}

export function logFile(number: number): string {
  return `log-${number}`
}

/** The name under which a removed state or log file waits for reuse. No manifest lists the number 0. */
export function spareFile(name: string): string {
  return name.startsWith('log-') ? logFile(0) : stateFile(0)
}

/** The empty file that becomes this state or log file if the volume has no free inode. */
export function inodeFile(name: string): string {
  return `${RESERVE_FILE}-${name.startsWith('log-') ? 'log' : 'state'}`
}

/** The files that a manifest lists. */
export function listedFiles({ state, logs }: { readonly state: number; readonly logs: readonly number[] }): string[] {
  return state === 0 ? [] : [stateFile(state), ...logs.map(logFile)]
}

/** The number of a state or log file; undefined for other files. */
export function fileNumber(name: string): number | undefined {
  const match = /^(?:state|log)-(\d+)$/.exec(name)
  return match === null ? undefined : Number(match[1])
}

/** True for a file that shows that the directory has, or had, a state. */
export function isStateFile(name: string): boolean {
  return fileNumber(name) !== undefined || name.startsWith(DAMAGED_PREFIX)
}

export function isTemporary(name: string): boolean {
  return name === OUTDATED_FILE || /^(?:state-\d+|replica|promise)\.new$/.test(name)
}

/** True for the files that hold the replica's data. Other files in the directory are left alone. */
export function isDataFile(name: string): boolean {
  return [IDENTITY_FILE, PROMISE_FILE, MANIFEST_FILE].includes(name) || fileNumber(name) !== undefined
}
