// The lock of a directory between real processes. A bundle outside the project cannot load the native binding.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { buildSync } from 'esbuild'
import { disk } from '../../../../src/base/sys/disk.js'
import { lockOpenFile } from '../../../../src/base/sys/thread.js'
import { DirectoryFiles } from '../../../../src/replication/storage/files.js'
import { hasListener } from '../../../../src/replication/storage/lock-socket.js'
import { Child } from '../../../support/processes/child.js'
import { mockImports, pretendPlatform, systemError } from '../../../support/replication/other-system.js'
import { unless } from '../../../support/requirements.js'

const top = fs.mkdtempSync(join(tmpdir(), 'lock-'))
after(() => fs.rmSync(top, { recursive: true }))
const NATIVE = fileURLToPath(new URL('../../../support/replication/lock-program.js', import.meta.url))
const BUNDLED = join(top, 'bundle.mjs')
buildSync({ entryPoints: [NATIVE], bundle: true, platform: 'node', format: 'esm', outfile: BUNDLED })
const WAIT_MS = 60_000
/** More connections than the backlog of a socket holds. */
const BEYOND_BACKLOG = 600

const newPath = () => fs.mkdtempSync(join(top, 'd'))
const longPath = () => join(newPath(), 'ä'.repeat(100))

function start(t: TestContext, args: string[], command = process.execPath): Child {
  const child = new Child(command, args)
  t.after(() => child.stop())
  return child
}

async function resultOf(child: Child): Promise<string> {
  await child.until(/locked: .*\n/, WAIT_MS)
  return /locked: (.*)/.exec(child.stdout)![1]!
}

async function isFree(path: string): Promise<boolean> {
  const files = new DirectoryFiles(path)
  return files.lock().finally(() => files.unlock())
}

describe('the lock on a state directory', { timeout: 4 * WAIT_MS }, () => {
  for (const [kind, program] of Object.entries({ with: NATIVE, without: BUNDLED })) {
    it(`is kept by a frozen process and released when it crashes (${kind} the native addon)`, async t => {
      const path = longPath()
      const holder = start(t, [program, 'now', path])
      assert.equal(await resultOf(holder), 'true')
      holder.kill('SIGSTOP')
      for (let i = 0; i < BEYOND_BACKLOG; i++) assert.equal(await hasListener(path, disk), true)
      assert.equal(await isFree(path), false)
      assert.equal(await resultOf(start(t, [BUNDLED, 'now', path, `${path}2`])), 'false true')
      const fd = fs.openSync(join(path, 'lock'), 'a')
      assert.equal(lockOpenFile(fd), program === BUNDLED, 'the lock of release 0.1.0')
      fs.closeSync(fd)
      await holder.stop()
      const next = start(t, [BUNDLED, 'now', path])
      assert.equal(await resultOf(next), 'true')
      await next.stop()
      fs.mkdirSync(join(path, 'lock-0123456789abcdef'))
      assert.equal(await isFree(path), true)
      assert.deepEqual(fs.readdirSync(path), ['lock'])
    })
  }

  it('is refused while a process of release 0.1.0 holds it', async t => {
    const path = newPath()
    const fd = fs.openSync(join(path, 'lock'), 'a')
    t.after(() => fs.closeSync(fd))
    assert.deepEqual([lockOpenFile(fd), await isFree(path)], [true, false])
  })

  it('goes to exactly one of the processes that start together, even after a crash', async t => {
    const paths = Array.from({ length: 20 }, (_, i) => (i % 2 === 0 ? newPath() : longPath()))
    for (const round of ['new', 'crashed']) {
      const all = [NATIVE, BUNDLED, BUNDLED, BUNDLED].map(program => start(t, [program, 'together', ...paths]))
      await Promise.all(all.map(child => child.until(/waiting/, WAIT_MS)))
      for (const child of all) child.kill('SIGUSR2')
      const results = await Promise.all(all.map(resultOf))
      for (const i of paths.keys()) {
        const verdicts = results.map(line => line.split(' ')[i]).sort()
        assert.deepEqual(verdicts, ['false', 'false', 'false', 'true'], `${round}: ${results.join('\n')}`)
      }
      await Promise.all(all.map(child => child.stop()))
    }
  })

  const container = ['-Urnpf', '--kill-child', '--mount-proc']
  const skip = unless('user namespaces')
  it('keeps out a container that has the same process id and mounts the volume at another path', {
    skip,
  }, async t => {
    const volume = newPath()
    const script = 'mount --bind "$1" "$2" && exec "$3" "$4" now "$2"'
    const run = () =>
      start(t, [...container, 'sh', '-c', script, 'sh', volume, newPath(), process.execPath, BUNDLED], 'unshare')
    const holder = run()
    assert.deepEqual([await resultOf(holder), await resultOf(run())], ['true', 'false'])
    await holder.stop()
    while (!(await isFree(volume))) t.signal.throwIfAborted()
  })

  it('belongs to the node:cluster worker that took it, not to the primary process', async t => {
    const path = newPath()
    const primary = start(t, [BUNDLED, 'worker', path])
    assert.deepEqual([await resultOf(primary), await isFree(path)], ['true', false])
    primary.kill('SIGUSR2')
    while (!(await isFree(path))) t.signal.throwIfAborted()
  })

  it('is released when the thread that holds it exits', async t => {
    const path = longPath()
    const thread = new Worker(BUNDLED, { argv: ['now', path], stdout: true })
    t.after(() => thread.terminate())
    assert.deepEqual([String(await once(thread.stdout, 'data')), await isFree(path)], ['locked: true\n', false])
    await thread.terminate()
    assert.equal(await isFree(path), true)
  })

  it('blocks writes after its socket file is deleted, until the lock is acquired again', async t => {
    const files = new DirectoryFiles(newPath())
    t.after(() => files.unlock())
    await files.lock()
    fs.rmSync(join(files.path, 'lock-holder'), { recursive: true })
    await assert.rejects(files.open('promise'), /lock-holder/)
    assert.deepEqual([await files.reclaim(), await hasListener(files.path, disk)], [true, true])
  })

  it('is not taken from a holder whose liveness cannot be checked', async t => {
    const path = newPath()
    assert.equal(await resultOf(start(t, [BUNDLED, 'now', path])), 'true')
    t.mock.method(net, 'connect', () => new net.Socket().destroy(systemError('EACCES')))
    mockImports(t)
    await assert.rejects(isFree(path), /EACCES/)
  })

  it('needs the native addon in a directory where no Unix socket can be created', async t => {
    const [files, held] = [new DirectoryFiles(newPath()), newPath()]
    t.mock.method(net.Server.prototype, 'listen', () => {
      throw systemError('ENOTSUP')
    })
    assert.equal(await files.lock(), true)
    assert.match(await resultOf(start(t, [BUNDLED, 'now', files.path, held])), /needs the native binding.* true$/)
    assert.equal(await isFree(held), false)
    await files.unlock()
    assert.equal(await resultOf(start(t, [BUNDLED, 'now', files.path])), 'true')
    pretendPlatform(t, 'sunos')
    await assert.rejects(isFree(newPath()), /cannot lock it with a Unix socket: ENOTSUP/)
  })

  it('needs the native binding once, after the crash of a holder that could not create a lock socket', async t => {
    const paths = [newPath(), newPath()] as const
    for (const path of paths) fs.writeFileSync(join(path, 'lock'), '\0')
    assert.equal(await isFree(paths[0]), true)
    pretendPlatform(t, 'sunos')
    assert.equal(await isFree(paths[0]), true)
    await assert.rejects(isFree(paths[1]), /could not create a socket/)
  })

  it('needs the native addon on a file system that is shared between hosts', async t => {
    t.mock.method(fs.promises, 'statfs', async () => ({ type: 0x6969 }))
    mockImports(t)
    assert.equal(await isFree(newPath()), true)
    pretendPlatform(t, 'sunos')
    await assert.rejects(isFree(newPath()), /on NFS needs the native binding/)
  })

  it('works without /proc, on a runtime that ignores O_EXLOCK', async t => {
    const path = longPath()
    const holder = start(t, [BUNDLED, 'now', path])
    assert.equal(await resultOf(holder), 'true')
    pretendPlatform(t, 'darwin')
    assert.equal(await isFree(path), false)
    await holder.stop()
    assert.equal(await isFree(path), true)
  })
})
