// Code shared by backup and restore: their error class, path validation, and file system helpers.

import { csErrorOfErrno } from '../../base/cs-errors.js'
import { ClusterError, keepErrorNames } from '../../connection/core/errors.js'
import { checkText, wrongArgument } from '../../connection/core/validation/arguments.js'

/** A backup file or the directory of a restore cannot be used. The message names the path and the cause. */
export class BackupError extends ClusterError {}
keepErrorNames({ BackupError })

export function checkBackupPath(path: unknown): void {
  checkText('path', path)
  if (path === '' || path.includes('\0')) throw wrongArgument('path', 'the path of a file', path)
}

/** Converts a failed system call into a BackupError whose message starts with `what`. Other errors pass unchanged. */
export async function withFileErrors<Value>(what: string, work: () => Promise<Value>): Promise<Value> {
  try {
    return await work()
  } catch (error) {
    const { errno, syscall, message } = error as NodeJS.ErrnoException
    if (errno === undefined || syscall === undefined) throw error
    throw new BackupError(csErrorOfErrno(-errno), `${what}: ${message}`, { cause: error })
  }
}
