// libcpg, libquorum, libvotequorum and libcfg under the sanitizers, on both engines and on a mock daemon
// (docs/reference/c-cpg-quorum.md). The assertions are in test/support/c-ipc.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { compileTest, runMock, TEST_FLAGS } from '../support/c-ipc/programs.js'
import { CLibraries, printed, SANITIZERS } from '../support/saforum/c-programs.js'
import { Client } from '../support/testbed/clients.js'
import { LibraryScript } from '../support/testbed/library-script.js'
import { daemonCommand, ServiceCluster } from '../support/testbed/service-cluster.js'
import { interopSkip, until } from '../support/testbed/testbed.js'

const INCLUDE = fileURLToPath(new URL('../../../c/include', import.meta.url))
const WAIT_MS = 60_000
const ENGINES = ['native', 'portable']
/** The major versions of corosync 3 for cfg, and of 1.4 for the others. */
const STANDARD_MAJORS: Record<string, number> = { cpg: 4, quorum: 4, votequorum: 4, confdb: 4, sam: 4, cfg: 7 }
const run = promisify(execFile)

describe('the CPG, quorum and cfg C libraries', { skip: interopSkip() }, () => {
  let folder: string
  let libraries: CLibraries
  let cluster: ServiceCluster
  let groups: string
  let mock: string
  let racing: string

  const commandOf = (node: number) => ['env', `COROSYNC_ENGINE=${ENGINES[node - 1]}`, ...daemonCommand('ours')]
  const start = (node: number) => cluster.start(node, commandOf(node))

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-c-'))
    // A stalled machine must not change the membership.
    cluster = await ServiceCluster.create(['ours', 'ours'], { totem: '  token: 10000\n' })
    for (const node of cluster.nodes) start(node)
    libraries = await new CLibraries(join(folder, 'asan'), SANITIZERS).install('ipc')
    const tsan = await new CLibraries(join(folder, 'tsan'), ['-g', '-fsanitize=thread']).install('ipc')
    ;[groups, mock] = await Promise.all([compileTest(libraries, 'groups'), compileTest(libraries, 'mock')])
    racing = await compileTest(tsan, 'groups')
    const isReady = (node: number) => /Sync members\[2\].*ready to provide service/s.test(cluster.log(node))
    await until('a ring of both nodes', WAIT_MS, () => cluster.nodes.every(isReady) || undefined)
  })
  after(async () => {
    await cluster.down()
    rmSync(folder, { recursive: true, force: true })
  })

  async function passes(node: number, program: string, name: string) {
    const [, pid] = /^NSpid:.*\s(\d+)$/m.exec(readFileSync(`/proc/${cluster.daemon(node).pid()}/status`, 'utf8'))!
    // ThreadSanitizer cannot start with some kernels' address randomization.
    const command = [`DAEMON_PID=${pid}`, 'setarch', '-R', program, name]
    const { code, stdout, stderr } = await cluster.host(node).run('env', command, WAIT_MS)
    assert.equal(code, 0, `${ENGINES[node - 1]}: ${stderr}`)
    return stdout
  }

  it('export exactly the functions of their headers, with a prefix except in the drop-in builds', async () => {
    const exportsOf = async (path: string) => (await run('nm', ['-D', path])).stdout.match(/(?<= [TDBR] )\w+/g)!.sort()
    const directory = join(folder, 'asan/lib/corosync-ts')
    for (const file of readdirSync(directory).filter(name => /\.so\.\d+$/.test(name))) {
      const [, name] = /^libcorosync-ts-(\w+)/.exec(file)!
      const header = readFileSync(join(INCLUDE, `corosync-ts/corosync/${name}.h`), 'utf8')
      const declared = header.match(/(?<=^cs_error_t )\w+/gm)!.sort()
      const renamed = declared.map(each => each.replace(/^(corosync_)?/, 'corosync_ts_'))
      assert.deepEqual(await exportsOf(join(directory, file)), renamed)
      assert.deepEqual(await exportsOf(join(directory, `standard/lib${name}.so.${STANDARD_MAJORS[name!]}`)), declared)
    }
    // Its structures differ from those that a binding for corosync 2 or 3 expects under this name.
    assert.ok(!readdirSync(join(directory, 'standard')).includes('libvotequorum.so'))
  })

  it('have headers that compile with those of EVS and the SA Forum, in either order, as strict C99', async () => {
    const all = [INCLUDE, join(INCLUDE, 'corosync-ts')].flatMap(path => readdirSync(join(path, 'corosync')))
    // AMF A.01.01 replaces B.01.01, whose names it shares.
    const headers = all.filter(name => name !== 'ais_amf_a01.h')
    const flags = ['-std=c99', '-pedantic', '-Wall', '-Werror', `-I${INCLUDE}`, `-I${INCLUDE}/corosync-ts`]
    for (const order of [headers, [...headers].reverse()]) {
      const includes = order.flatMap(name => ['-include', `corosync/${name}`])
      await run('cc', [...flags, ...includes, '-fsyntax-only', '-xc', '/dev/null'])
    }
  })

  for (const [name, title] of Object.entries({
    throttling: 'refuse multicasts while too many events are unread',
    fragments: 'never combine the fragments of different messages',
    frozen: 'end a waiting call when another thread finalizes the handle',
    cfg_bounds: 'check the arguments of libcfg calls, and never overrun a buffer for an address or a reason text',
    impostor: 'refuse a socket directory that another user could control',
  }))
    it(title, async () => void (await runMock(mock, name)))

  it('retry briefly when a full listen backlog refuses a connection, but not if the socket is missing', async () => {
    const sources = ['-D_GNU_SOURCE', '-DPOSIX_ONLY', '-Ic/src', 'c/src/system.c']
    const backlog = await libraries.compile('test/support/c-ipc/backlog.c', ...TEST_FLAGS, ...sources)
    await run(backlog, { cwd: folder })
  })

  it("convert error codes as the distribution's libcorosync_common does", async () => {
    const program = await libraries.compile('test/support/c-ipc/error-codes.c', '-lcorosync_common')
    const env = { LD_LIBRARY_PATH: join(folder, 'asan/lib/corosync-ts/standard') }
    assert.match((await run('ldd', [program], { env })).stdout, /standard\/libcorosync_common\.so\.4/)
    assert.equal((await run(program, { env })).stdout, (await run(program)).stdout)
  })

  it('survive random handshakes, responses and events from the server', async () => {
    assert.ok(Number(await runMock(mock, 'fuzz', { SESSIONS: '2000', SEED: '1' })) > 10_000)
  })

  for (const [name, title] of Object.entries({
    membership: 'join, list, leave and rejoin groups, and check their arguments',
    sizes: 'send messages of any size and in any number of parts',
    polling: 'keep the poll descriptor readable exactly while events are pending',
    callbacks: 'allow calls to dispatch and finalize from inside a callback',
    cancellation: 'keep a handle usable after its dispatch thread is cancelled',
    forking: "let a forked child use inherited handles, and deliver the child's last messages before its leave event",
    quorum: 'report quorum and votes as corosync 1.4 does',
  }))
    it(title, async () => {
      for (const node of cluster.nodes) await passes(node, groups, name)
    })

  it('share a handle between threads without a data race', async () => {
    await passes(1, racing, 'threads')
    await passes(2, groups, 'threads')
  })

  it("exchange large messages with the distribution's libcpg", async () => {
    const stock = await new CLibraries(folder, []).compile('test/support/c-ipc/groups.c', ...TEST_FLAGS, '-lcpg')
    await Promise.all([passes(1, stock, 'exchange'), passes(2, groups, 'exchange')])
  })

  it("can replace the distribution's libcfg under an existing program, with the same results", async () => {
    const { stdout: asan } = await run('cc', ['-print-file-name=libasan.so'])
    const variables = [`LD_LIBRARY_PATH=${folder}/asan/lib/corosync-ts/standard`, `LD_PRELOAD=${asan.trim()}`]
    // The script stops both daemons. The distribution's library could not reach the portable one.
    const other = await ServiceCluster.create(['ours', 'ours'])
    try {
      const startOn = other.start.bind(other)
      other.start = node => startOn(node, commandOf(3 - node))
      other.client = (node, library) => new Client(other.host(node), library, ['setarch', '-R', 'env', ...variables])
      for (const node of other.nodes) other.start(node)
      await other.settled()
      assert.deepEqual(await new LibraryScript(other, 'cfg').play(), [])
    } finally {
      await other.down()
    }
  })

  it('run the example chat program', async () => {
    const chat = await libraries.compile('examples/c/chat.c', ...(await libraries.flagsOf('cpg')))
    const [first, second] = cluster.nodes.map(node => cluster.host(node).spawn(chat, []))
    await printed(first!, /members: 2/)
    second!.child.stdin!.end('hello\n')
    await printed(first!, /node 2, pid \d+: hello\nmembers: 1/)
    assert.equal(await second!.exited, 0)
  })

  it('lose no accepted message at a clean stop of the daemon', async () => {
    for (const node of cluster.nodes) {
      const [accepted, delivered] = await Promise.all([
        passes(node, groups, 'stopping'),
        passes(3 - node, groups, 'counting'),
      ])
      // The call that fails with CS_ERR_LIBRARY may have sent its message.
      assert.ok([0, 1].includes(Number(delivered) - Number(accepted)), `node ${node}: ${delivered} of ${accepted}`)
      assert.equal(await cluster.daemon(node).exited, 0)
      start(node)
      const sinceStop = () => cluster.log(node).split('exiting normally').at(-1)!
      await until('the restart', WAIT_MS, () => /Sync members\[2\].*ready to provide/s.test(sinceStop()) || undefined)
    }
  })

  it("lose no accepted message while the daemon is frozen, and report the daemon's death without SIGPIPE", async t => {
    // The daemon's wrapper stops with it, and would never exit.
    t.after(() => cluster.daemon(1).child.kill('SIGCONT'))
    await passes(1, groups, 'outage')
  })
})
