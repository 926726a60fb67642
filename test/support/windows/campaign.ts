// `npm run campaign windows NODE_EXE`: an embedded node on the Node.js of Windows, under wine, in a cluster with two
// Linux nodes. It needs root, and Debian's wine and wine64. Wine has the API of Windows, but neither NTFS nor its
// network stack. `micromamba create -p DIR --platform win-64 -c conda-forge nodejs` fetches node.exe.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type Host, type HostProcess, Testbed, until } from '../testbed/testbed.js'
import type { MemberOptions, Operations } from './member.js'

const MEMBER = fileURLToPath(new URL('member.js', import.meta.url))
const WAIT_MS = 90_000
const WINDOWS = 3
const nodeExe = resolve(process.argv[2] ?? 'node.exe')
if (!existsSync(nodeExe)) {
  console.error(
    `${nodeExe} does not exist. To get one: micromamba create -p DIR --platform win-64 -c conda-forge nodejs`,
  )
  process.exit(2)
}

/** The command that runs wine on a host, without its offers to download Mono and Gecko. */
function wine(host: Host, program = 'wine'): string[] {
  return [`WINEPREFIX=${join(host.directory, 'wine')}`, 'WINEDEBUG=-all', 'WINEDLLOVERRIDES=mscoree,mshtml=', program]
}

function windowsPath(path: string): string {
  return `Z:${path.replaceAll('/', '\\')}`
}

class Member {
  readonly process: HostProcess
  readonly #folder: string
  #serial = 0

  constructor(host: Host) {
    this.#folder = mkdtempSync(join(host.directory, 'run-'))
    const paths = [MEMBER, this.#folder]
    const command =
      host.index === WINDOWS ? [...wine(host), nodeExe, ...paths.map(windowsPath)] : [process.execPath, ...paths]
    this.process = host.spawn('sh', ['-c', 'exec env "$@" </dev/null >"$0/log" 2>&1', this.#folder, ...command])
  }

  get log(): string {
    return readFileSync(join(this.#folder, 'log'), 'utf8')
  }

  #send(...request: unknown[]): string {
    const file = join(this.#folder, `${++this.#serial}`)
    writeFileSync(file, JSON.stringify(request))
    renameSync(file, `${file}.request`)
    return `${file}.response`
  }

  async call<Name extends keyof Operations>(name: Name, ...args: Parameters<Operations[Name]>) {
    const file = this.#send(name, ...args)
    const tail = () => this.log.slice(-3000)
    await until(name, WAIT_MS, () => existsSync(file) || !this.process.running || undefined, tail)
    assert.ok(this.process.running, tail())
    const { result, error } = JSON.parse(readFileSync(file, 'utf8'))
    if (error !== undefined) throw new Error(error, { cause: tail() })
    return result as Awaited<ReturnType<Operations[Name]>>
  }

  /** Nothing may keep the process alive after `close`. */
  async close(): Promise<void> {
    await this.call('close')
    this.#send('exit')
    assert.equal(await until('the exit', WAIT_MS, () => this.process.result), 0, this.log)
  }
}

let testbed: Testbed
before(async () => {
  testbed = await Testbed.create({ hosts: WINDOWS })
  writeFileSync(join(testbed.directory, 'authkey'), randomBytes(256), { mode: 0o600 })
  const host = testbed.host(WINDOWS)
  // Node.js refuses the default, Windows 7.
  const { code, stderr } = await host.run('env', [...wine(host), 'winecfg', '-v', 'win10'], WAIT_MS)
  assert.equal(code, 0, stderr)
})
after(() => testbed?.down())

for (const transport of ['knet', 'udpu']) {
  describe(`a Windows node with two Linux nodes, over ${transport}`, () => {
    const members = new Map<number, Member>()
    const node = (nodeId: number) => members.get(nodeId)!
    const all = <T>(each: (nodeId: number) => Promise<T>) => Promise.all([1, 2, WINDOWS].map(each))

    function options(nodeId: number, state = 'state'): MemberOptions {
      const nodes = testbed.hosts.map(host => ({ nodeId: host.index, address: host.address() }))
      const key = join(testbed.directory, 'authkey')
      const encryption = transport === 'knet' && { keyFile: nodeId === WINDOWS ? windowsPath(key) : key }
      return {
        config: { nodeId, nodes, token: 2000, clusterName: 'mixed' },
        encryption,
        state: `${transport} ${state}`,
      }
    }

    function spawn(nodeId: number): Member {
      members.set(nodeId, new Member(testbed.host(nodeId)))
      return node(nodeId)
    }

    const start = (nodeId: number, state?: string) => spawn(nodeId).call('start', options(nodeId, state))

    async function kill(nodeId: number): Promise<void> {
      await node(nodeId).process.stop('SIGKILL')
      if (nodeId !== WINDOWS) return
      // The server of this wine prefix keeps the sockets of a killed process open.
      const host = testbed.host(WINDOWS)
      for (const option of ['--kill', '--wait']) await host.run('env', [...wine(host, 'wineserver'), option], WAIT_MS)
    }

    async function ring(...nodeIds: number[]): Promise<void> {
      for (const nodeId of nodeIds) {
        const look = async () => (await node(nodeId).call('members')) === nodeIds.join() || undefined
        await until(`the ring ${nodeIds}`, WAIT_MS, look, () => node(nodeId).log.slice(-3000))
      }
    }

    /** Waits for the whole cluster, and returns the digest of its map. */
    async function agreed(): Promise<string> {
      await ring(1, 2, WINDOWS)
      await all(nodeId => node(nodeId).call('ready'))
      const digests = await all(nodeId => node(nodeId).call('digest'))
      assert.equal(new Set(digests).size, 1)
      return digests[0]!
    }

    after(() => all(kill))

    it('forms a ring, and delivers messages in one order', async () => {
      assert.deepEqual(await all(nodeId => start(nodeId)), ['linux native', 'linux native', 'win32 dgram'])
      await agreed()
      assert.equal(new Set(await all(nodeId => node(nodeId).call('exchange', WINDOWS, 500))).size, 1)
    })

    it('shares maps and queues, keeps them on disk, and serves metrics', async () => {
      await all(nodeId => node(nodeId).call('write', `${nodeId}-`, 50, 100))
      // Enough to compact the log.
      for (let i = 0; i < 8; i++) await node(WINDOWS).call('write', 'large', 10, 500_000)
      await node(1).call('put', 'job')
      assert.equal(await node(WINDOWS).call('take'), 'job')
      await agreed()
      assert.equal(await node(WINDOWS).call('storage'), 'disk')
      assert.equal(await node(WINDOWS).call('metrics'), 200)
      assert.doesNotMatch(node(WINDOWS).log, /"level":"(error|crit)"|chmod/)
    })

    it('refuses to listen on a Unix socket, and refuses a second node on its port or in its directory', async () => {
      const second = new Member(testbed.host(WINDOWS))
      const same = options(WINDOWS)
      try {
        await assert.rejects(second.call('start', { ...same, listen: { socket: 'sock' } }), /no Unix sockets/)
        await assert.rejects(second.call('start', options(WINDOWS, 'second')), /in use|EADDRINUSE/)
        await assert.rejects(
          second.call('startAgain', { ...same, config: { ...same.config, port: 5505 } }),
          /used by another replica/,
        )
      } finally {
        await second.process.stop('SIGKILL')
      }
    })

    it('loses its lock when it is killed, and catches up after a restart', async () => {
      const fence = await node(WINDOWS).call('lock', 'first')
      await kill(WINDOWS)
      assert.ok((await node(1).call('lock', 'first')) > fence)
      await node(1).call('write', 'missed', 20, 100)
      await start(WINDOWS)
      await agreed()
    })

    it('forms a majority with the surviving Linux node when the other is killed', async () => {
      await kill(1)
      await ring(2, WINDOWS)
      await node(WINDOWS).call('lock', 'first')
      await node(WINDOWS).call('write', 'majority', 20, 100)
      await start(1)
      await agreed()
    })

    it('rejoins after a partition, and works despite packet loss', async () => {
      const host = testbed.host(WINDOWS)
      host.cut()
      await Promise.all([ring(1, 2), ring(WINDOWS)])
      await node(2).call('write', 'partition', 20, 100)
      host.heal()
      await agreed()
      host.loss(2)
      await node(WINDOWS).call('write', 'loss', 20, 10_000)
      host.loss(0)
      await agreed()
    })

    it('has the last writes on its disk after all nodes are killed', async () => {
      await kill(1)
      await ring(2, WINDOWS)
      await node(2).call('write', 'last', 20, 100)
      const digest = await node(2).call('digest')
      await all(kill)
      await Promise.all([start(1), start(WINDOWS)])
      await ring(1, WINDOWS)
      assert.equal(await node(1).call('digest'), digest)
      await start(2)
      await agreed()
    })

    it('exits after close, and joins again with an empty disk', async () => {
      await node(WINDOWS).close()
      await ring(1, 2)
      assert.equal(await spawn(WINDOWS).call('join', options(WINDOWS, 'empty'), testbed.host(1).address()), WINDOWS)
      await agreed()
    })

    it('takes a backup, and restores the cluster from it', async () => {
      const digest = await agreed()
      await node(WINDOWS).call('backup')
      await all(kill)
      await spawn(WINDOWS).call('restore', options(WINDOWS, 'restored'))
      await kill(WINDOWS)
      await all(nodeId => start(nodeId, 'restored'))
      assert.equal(await agreed(), digest)
    })
  })
}
