// Copies state directories whose replicas are running or have crashed, as a power cut would leave them.

import { cpSync, lstatSync } from 'node:fs'

/** Skips the sockets of the locks, which `cpSync` refuses. */
export function copyStateFiles(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: path => !lstatSync(path).isSocket() })
}
