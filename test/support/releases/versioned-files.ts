// The directories of a log that has risen through the versions 0, 1 and 2 of its state machine. `killed` is a copy from
// before `close()`, whose replay crosses the last rise. `closed` has all commands in a snapshot.

import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { it } from 'node:test'
import type { Cluster, CommandMeta, ReplicaOptions, RestoreMeta } from '../../../src/index.js'
import { assertNothingSetAside, Nodes } from './nodes.js'
import { nodesOnCopy } from './read-state.js'
import type { Release } from './release.js'

type Line = readonly [text: string, index: number, version: number, timeMs: number | null]

/** From version 1 on, each line is a chunk of the snapshot. */
class Lines {
  readonly supportedVersion: number
  lines: Line[] = []

  constructor(supportedVersion: number) {
    this.supportedVersion = supportedVersion
  }

  apply(command: Uint8Array, { index, version, timeMs }: CommandMeta): void {
    if (command.length === 0) throw new RangeError('the command is empty')
    this.lines.push([Buffer.from(command).toString(), index, version, timeMs ?? null])
  }

  snapshot({ version }: { version: number }): string | string[] {
    return version === 0 ? JSON.stringify(this.lines) : this.lines.map(line => JSON.stringify(line))
  }

  async restore(snapshot: Uint8Array, { version, chunks }: RestoreMeta): Promise<void> {
    const parse = (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString())
    const lines: Line[] = version === 0 ? parse(snapshot) : []
    if (version > 0) for await (const chunk of chunks) lines.push(parse(chunk))
    this.lines = lines
  }
}

async function open(nodes: Nodes, cluster: Cluster, version: number, options: ReplicaOptions = {}) {
  const machine = new Lines(version)
  const directory = join(nodes.stateDir, `lines-${cluster.nodeId}`)
  const replica = await nodes.release.library.replicate(cluster, 'lines', machine, { directory, ...options })
  return { machine, replica }
}

/** The services keep no files, which makes the archive smaller. */
function start(nodes: Nodes, nodeId: number): Promise<Cluster> {
  return nodes.start(nodeId, undefined, { memoryOnly: true, handOverMs: 10_000 })
}

export async function writeVersionedFiles(release: Release, folder: string): Promise<void> {
  const nodes = await Nodes.create(release, join(folder, 'closed'))
  try {
    const clusters = await Promise.all([1, 2, 3].map(nodeId => start(nodes, nodeId)))
    let opened: Awaited<ReturnType<typeof open>>[] = []
    for (const version of [1, 2]) {
      await Promise.all(opened.map(({ replica }) => replica.close()))
      opened = await Promise.all(clusters.map(cluster => open(nodes, cluster, version, { holdVersion: version - 1 })))
      for (const when of ['before', 'after']) {
        for (const { replica } of opened) await replica.submit(`${when} the rise to ${version}`)
        await assert.rejects(opened[0]!.replica.submit(''), RangeError)
        await opened[0]!.replica.finalizeUpgrade()
      }
    }
    await Promise.all(opened.map(({ replica }) => replica.sync()))
    const filter = (path: string): boolean => !basename(path).startsWith('lock')
    cpSync(nodes.stateDir, join(folder, 'killed'), { recursive: true, filter })
    writeFileSync(join(folder, 'written.json'), JSON.stringify({ at: Date.now(), lines: opened[0]!.machine.lines }))
  } finally {
    await nodes.close()
  }
}

export function testVersionedFiles(folder: string, reader: () => Promise<Release>): void {
  for (const part of ['closed', 'killed']) {
    it(`finds each command in ${part}/ with its index, version and time, which a lower clock does not lower`, async t => {
      const { lines } = JSON.parse(readFileSync(join(folder, 'written.json'), 'utf8')) as { lines: Line[] }
      assert.equal(lines.map(([, , version]) => version).join(''), '000111111222')
      const nodes = await nodesOnCopy(t, await reader(), folder, { part, downMs: -3_600_000 })
      const clusters = await Promise.all([1, 2, 3].map(nodeId => start(nodes, nodeId)))
      const opened = await Promise.all(clusters.map(cluster => open(nodes, cluster, 2)))
      await Promise.all(opened.map(({ replica }) => replica.active()))
      await opened[0]!.replica.submit('next')
      for (const { machine, replica } of opened) {
        await replica.sync()
        const [text, index, version, timeMs] = machine.lines.pop()!
        assert.deepEqual(machine.lines, lines)
        assert.deepEqual([text, index, version], ['next', 17, 2])
        assert.ok(timeMs! >= lines.at(-1)![3]!)
      }
      assertNothingSetAside(nodes.stateDir)
    })

    it(`refuses ${part}/ for a state machine that is too old`, async t => {
      const nodes = await nodesOnCopy(t, await reader(), folder, { part })
      const opening = open(nodes, await start(nodes, 1), 1).then(({ replica }) => replica.active())
      await assert.rejects(opening, /the state has version 2, and .* has supportedVersion 1/)
    })
  }
}
