// What both commands that restore a backup say about the replicas of applications.

import { escapeControls } from '../base/printable.js'
import type { RestoreInfo } from '../node/startup/restore.js'

export function restoredReplicaLines(replicas: RestoreInfo['replicas']): readonly string[] {
  if (replicas.length === 0) return []
  const lines = replicas.map(({ name, directory }) => escapeControls(`The replica '${name}' is in ${directory}.`))
  return [...lines, 'If an application sets its own directory, move the folder there before you start it.']
}
