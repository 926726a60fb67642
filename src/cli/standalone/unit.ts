// What corosync-node.service gives its process, for a command that root runs beside it. In: the unit's files. Out:
// environment variables.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { FileTooLargeError } from '../../base/file-limit.js'
import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { errorText } from '../../engine/config/errors.js'
import { Failure } from '../tool.js'
import { variableOf } from './environment.js'

/** As in packaging/corosync-node.service. */
export const UNIT_OPTIONS: Readonly<Record<string, string>> = {
  'state-dir': '/var/lib/corosync-node',
  socket: '/run/corosync-node/corosync-ts.sock',
}
const ENVIRONMENT_FILE = '/etc/corosync-node/environment'
const LOCAL_UNIT = '/etc/systemd/system/corosync-node.service'
const QUOTED = /"((?:[^"\\]|\\.)*)"|'([^']*)'/g
const WORD = /(?:"(?:[^"\\]|\\.)*"|'[^']*'|\S)+/g

/** The environment file wins over the drop-ins, and those over the unit. A missing file counts as empty. */
export function unitVariables(root = '/'): Readonly<Record<string, string>> {
  const linesOf = (name: string): readonly string[] =>
    unlessMissing(join(root, name), path => readLimitedFileSync(path).toString().split('\n')).map(line => line.trim())
  const dropIns = unlessMissing(join(root, `${LOCAL_UNIT}.d`), path => readdirSync(path))
    .filter(name => name.endsWith('.conf'))
    .sort()
  const inUnit = [LOCAL_UNIT, ...dropIns.map(name => join(`${LOCAL_UNIT}.d`, name))]
    .flatMap(linesOf)
    .flatMap(line => /^Environment\s*=(.*)/.exec(line)?.[1]?.match(WORD) ?? [])
  const assigned = [...inUnit, ...linesOf(ENVIRONMENT_FILE)].flatMap(text => {
    const unquoted = text.replace(QUOTED, (_, double, single) => single ?? double.replace(/\\(.)/g, '$1'))
    const [, name, value] = /^(\w+)\s*=\s*(.*)$/.exec(unquoted) ?? []
    return name === undefined ? [] : [[name, value]]
  })
  const defaults = Object.entries(UNIT_OPTIONS).map(([name, path]) => [variableOf(name), join(root, path)])
  return Object.fromEntries([...defaults, ...assigned])
}

function unlessMissing(path: string, read: (path: string) => readonly string[]): readonly string[] {
  try {
    return read(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    if (error instanceof FileTooLargeError) throw new Failure(error.message)
    throw new Failure(`cannot read ${path}: ${errorText(error)}. Run this as root, or pass --state-dir`)
  }
}
