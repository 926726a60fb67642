// Keeps the list of openais nodes in the state directory, as one line of text. Like the ring id, it is written without
// fsync, because the ring must not wait for the disk. Other nodes repeat the list in every synchronisation.

import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OpenaisStore } from '../../engine/services/openais/peers.js'

export function openaisNodesFile(stateDir: string): OpenaisStore {
  const path = join(stateDir, 'openais_nodes')
  return {
    read(): string | undefined {
      try {
        return readFileSync(path, 'utf8').trim()
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
        throw error
      }
    },
    write(text: string): void {
      writeFileSync(`${path}.new`, `${text}\n`, { mode: 0o600 })
      renameSync(`${path}.new`, path)
    },
  }
}
