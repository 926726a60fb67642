// Replays every directory and backup of the earlier releases, and compares a hash of each state with the recorded one.
// Nodes compact at different points, so a changed replay would make them diverge without any error. A hash never
// changes. `ADD_REPLAY_HASHES=1` only adds those of new files.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { appendFileSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { bytesOf } from '../../../src/connection/codecs/snapshot-view.js'
import { serviceFolderName } from '../../../src/coordination/storage/service-directories.js'
import { loadStoredState } from '../../../src/coordination/storage/stored-state.js'
import { readBackupFile } from '../../../src/node/backup/file.js'
import { emptyMachine, RESTORED_SERVICES, restoredState } from '../../../src/node/backup/machines.js'
import { V0_5_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { decodeHistory } from '../../../src/replication/consensus/stored-history.js'
import { keptNumber, MANIFEST_FILE } from '../../../src/replication/storage/file-names.js'
import { DirectoryFiles, type StorageFiles } from '../../../src/replication/storage/files.js'
import { readFiles } from '../../../src/replication/storage/read-files.js'
import { filesKept } from '../../../src/replication/storage/set-aside.js'
import { filesOf } from '../../support/releases/read-state.js'
import { RELEASED_VERSIONS, THIS_BUILD } from '../../support/releases/release.js'

const HASHES = join(THIS_BUILD, 'test/data/releases/replay-hashes.txt')

function hashOf(...parts: readonly (string | Uint8Array)[]): string {
  return parts
    .reduce((hash, part) => hash.update(part), createHash('sha256'))
    .digest('hex')
    .slice(0, 16)
}

/** The level, the state at the end of the log, and the state after a switch to level 8. */
async function replayService(service: string, files: StorageFiles): Promise<string> {
  const machine = emptyMachine(service)
  const { point } = await loadStoredState(files, machine, level => new Error(`level ${level}`))
  const { level } = machine
  const replayed = hashOf(JSON.stringify(point), machine.snapshot())
  if (level < V0_5_LEVEL) machine.featureLevelChanged(V0_5_LEVEL)
  return `${level} ${replayed} ${hashOf(machine.snapshot())}`
}

/** The state machine belongs to the application, so this is what it would be given. */
async function replayApplication(files: StorageFiles): Promise<string> {
  const { image, entries } = (await readFiles(files)).saved
  const log = decodeHistory(image!.history)
  for (const { entry } of entries) log.append(entry)
  const commands = log.commit().map(({ entry }) => entry.data)
  return `${log.features.level} ${hashOf(JSON.stringify(log.point), image!.state, ...commands)}`
}

async function* replayAll(folder: string): AsyncGenerator<readonly [name: string, hashes: string]> {
  for (const path of readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()) {
    const [directory, name] = [dirname(path), basename(path)]
    if (name.endsWith('.backup')) {
      yield* await readBackupFile(join(folder, path), async ({ snapshots, takenAt }) => {
        const lines: [string, string][] = []
        for (const saved of snapshots) {
          const { state } = await restoredState(saved.service, saved, takenAt + 1, takenAt, () => {})
          lines.push([`${path}/${serviceFolderName(saved.service)}`, `${saved.featureLevel} ${hashOf(bytesOf(state))}`])
        }
        return lines
      })
    }
    if (!name.endsWith(MANIFEST_FILE)) continue
    const kept = keptNumber(name)
    const own = new DirectoryFiles(join(folder, directory))
    const files = kept === undefined ? own : filesKept(own, kept)
    const service = RESTORED_SERVICES.find(each => serviceFolderName(each) === basename(directory))
    const label = kept === undefined ? directory : `${directory}/kept-${kept}`
    if ((await readFiles(files, 0)).saved.image === undefined) yield [label, 'empty']
    else yield [label, await (service === undefined ? replayApplication(files) : replayService(service, files))]
  }
}

for (const version of RELEASED_VERSIONS) {
  describe(`the replay of the files of release ${version}`, { timeout: 300_000 }, () => {
    const folder = filesOf(version)

    it('gives the recorded state for each directory and backup', async () => {
      const lines: string[] = []
      for await (const [name, hashes] of replayAll(folder)) lines.push(`${version}/${name} ${hashes}`)
      const recorded = (): string[] =>
        readFileSync(HASHES, 'utf8')
          .split('\n')
          .filter(line => line.startsWith(`${version}/`))
      if (process.env.ADD_REPLAY_HASHES === '1') {
        const names = new Set(recorded().map(line => line.split(' ')[0]))
        for (const line of lines) if (!names.has(line.split(' ')[0])) appendFileSync(HASHES, `${line}\n`)
      }
      assert.ok(lines.length > 0)
      assert.deepEqual(lines.sort(), recorded().sort())
    })
  })
}
