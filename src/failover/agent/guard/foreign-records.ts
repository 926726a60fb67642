// Remembers where the agents of this node keep their run records, if that is not this process's folder: an agent may
// have another user or environment. The manager's state forgets that in a merge, so it is stored until the next boot.

import { createHash } from 'node:crypto'
import { basename, dirname, join, resolve } from 'node:path'
import type { Host } from '../host/host.js'
import { findRecordFile, listForeignRecordFiles, listRecordFiles, runFolder, writeRecordFile } from './record-files.js'
import { recordPrefixOf } from './run-records.js'

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

function pointerPrefixOf(host: Host, scope: string): string {
  return `agent-${digestOf(`${recordPrefixOf([scope])} ${host.bootId} ${host.identity.network}`)}-`
}

/** `recordPath`: the folder and the prefix of an agent's records. Throws if it cannot be stored. */
export function rememberRecordPath(host: Host, scope: string, recordPath: string): void {
  if (resolve(dirname(recordPath)) === resolve(runFolder(host))) return
  writeRecordFile(
    host,
    join(runFolder(host), `${pointerPrefixOf(host, scope)}${digestOf(recordPath)}.path`),
    recordPath,
  )
}

/** Throws if a remembered folder cannot be read. */
export function hasForeignRecords(host: Host, scope: string): boolean {
  const pointers = listRecordFiles(host, runFolder(host)).filter(
    name => name.startsWith(pointerPrefixOf(host, scope)) && name.endsWith('.path'),
  )
  return pointers.some(name => {
    const pointer = findRecordFile(host, join(runFolder(host), name))
    if (pointer === undefined) return false
    const recordPath = host.files.readFileSync(pointer, 'utf8')
    try {
      return listForeignRecordFiles(host, dirname(recordPath)).some(
        each => each.startsWith(basename(recordPath)) && each.endsWith('.json'),
      )
    } catch (cause) {
      const advice = `if its components have stopped, delete ${pointer}`
      throw new Error(`cannot read the run records of an agent (${(cause as Error).message}); ${advice}`, { cause })
    }
  })
}
