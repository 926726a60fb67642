// The C libraries under ASan and UBSan (docs/reference/c-libraries.md). The assertions are in test/support/saforum/c.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { AMF_TOOL } from '../support/availability/ticking-site.js'
import { CLibraries, printed, SANITIZERS, startServerOn } from '../support/saforum/c-programs.js'
import { writeOldFiles } from '../support/testbed/checkpoint-site.js'
import { PageShell } from '../support/testbed/page-shell.js'
import { daemonCommand, SERVICE_TIMERS, ServiceCluster } from '../support/testbed/service-cluster.js'
import { type HostProcess, interopSkip, Testbed, until } from '../support/testbed/testbed.js'
import { codeBySection, inlineCode } from '../support/tools/page-code.js'

const SOURCES = 'test/support/saforum/c'
const CMAPCTL = fileURLToPath(new URL('../../../bin/corosync-cmapctl', import.meta.url))
const WAIT_MS = 90_000
/** A stalled machine must not change the membership, or let a lease expire. */
const LONG_TOKEN = '  token: 10000\n'
const MULTICAST =
  'interface {\n  ringnumber: 0\n  bindnetaddr: 10.77.0.0\n  mcastaddr: 226.94.1.1\n  mcastport: 5405\n}'
const run = promisify(execFile)

const modelOf = (program: string, log: string) => `safAmfCluster = test {
  safAmfNode = n1 {
  }
  safApp = app {
    safSg = group {
      saAmfSGRedundancyModel = 2n
      safSu = unit {
        saAmfSUHostedByNode = n1
        safComp = c {
          saAmfCompCategory = sa_aware
          saAmfCompCapability = x_active_or_y_standby
          saAmfCompDefaultClcCliTimeout = ${WAIT_MS}
          saAmfCompDefaultCallbackTimeOut = ${WAIT_MS}
          saAmfCompInstantiateCmd = ${program}
          saAmfCompInstantiateCmdArgv = ${log}
          saAmfCompCsTypes {
            work
          }
          safHealthcheckKey = pulse {
            saAmfHealthcheckPeriod = 500
            saAmfHealthcheckMaxDuration = ${WAIT_MS}
          }
        }
      }
    }
    safSi = site {
      safCsi = work {
        saAmfCSTypeName = work
        safCSIAttr = port {
          80
        }
      }
    }
  }
}
`

const pairOf = (program: string, folder: string) => `safAmfCluster = test {
  safAmfNode = n1 {
  }
  safApp = app {
    safSg = group {
      saAmfSGRedundancyModel = 2n
      ${['x', 'y'].map((unit, i) => pairUnitOf(unit, i + 1, program, folder)).join('\n')}
    }
    safSi = site {
      safCsi = work {
        saAmfCSTypeName = work
      }
    }
  }
  saAmfClusterStartupTimeout = ${WAIT_MS}
}
`

const pairUnitOf = (unit: string, rank: number, program: string, folder: string) => `safSu = ${unit} {
  saAmfSUHostedByNode = n1
  saAmfSURank = ${rank}
  safComp = comp_${unit} {
    saAmfCompCategory = sa_aware
    saAmfCompCapability = x_active_or_y_standby
    saAmfCompDefaultClcCliTimeout = ${WAIT_MS}
    saAmfCompDefaultCallbackTimeOut = ${WAIT_MS}
    saAmfCompInstantiateCmd = ${program}
    saAmfCompCmdEnv {
      UNIT=${unit}
      FOLDER=${folder}
    }
    saAmfCompCsTypes {
      work
    }
    safHealthcheckKey = ${rank === 1 ? 'pulse' : 'level2'} {
      saAmfHealthcheckPeriod = 500
      saAmfHealthcheckMaxDuration = ${WAIT_MS}
    }
  }
}`

describe('the SA Forum and EVS C libraries', { skip: interopSkip(), concurrency: true }, () => {
  let folder: string
  let libraries: CLibraries
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-c-'))
    libraries = await new CLibraries(folder, SANITIZERS).install()
  })
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('export only their functions, with the sonames and symbol versions of the originals', async () => {
    for (const [file, symbol] of Object.entries({
      'libSaClm.so.3': /saClm\w+@@OPENAIS_CLM_B.01.01$/,
      'libSaCkpt.so.3': /saCkpt\w+((?<!Free)@@OPENAIS_CKPT_B.01.01|Free@@OPENAIS_CKPT_B.02.02)$/,
      'libSaEvt.so.3': /saEvt(\w+@@OPENAIS_EVT_B.01.01|(EventPatternFree|LimitGet)@@OPENAIS_EVT_B.03.01)$/,
      'libSaMsg.so.4': /saMsg\w+@@OPENAIS_MSG_B.01.01$/,
      'libSaLck.so.3': /saLck\w+@@OPENAIS_LCK_B.01.01$/,
      'libSaTmr.so.3': /saTmr\w+@@OPENAIS_TMR_A.01.01$/,
      'libSaAmf.so.3': /(saAmf\w+@@OPENAIS_AMF_B|sa_amf_a01_\w+@@OPENAIS_AMF_A).01.01$/,
      'libevs.so.4': /evs_\w+@@COROSYNC_EVS_2.0$/,
    })) {
      const { stdout } = await run('nm', ['-D', join(folder, 'lib', file)])
      for (const line of stdout.match(/ [TDB] .*/g)!) assert.match(line, symbol)
    }
  })

  it('decode 1 million mutated frames without a crash or a leak', async () => {
    const fuzz = await libraries.compile(`${SOURCES}/fuzz.c`, ...libraries.internals)
    const valid = Number((await run(fuzz, ['1000000', '1'])).stdout)
    assert.ok(valid > 50_000 && valid < 950_000, `${valid} frames were valid`)
  })

  it('let a standby take over a lock and a checkpoint, with the two-node configuration of corosync 1.x', async t => {
    const example = await libraries.compile('examples/c/failover.c', '-lsaCkpt', '-lsaLck')
    const cluster = await ServiceCluster.create(['ours', 'ours'])
    t.after(() => cluster.down())
    writeOldFiles(cluster, () => MULTICAST)
    // A token that is lost on a busy machine would cost node 2 its lock.
    for (const { configFile } of cluster.testbed.hosts) {
      writeFileSync(configFile, readFileSync(configFile, 'utf8').replace(SERVICE_TIMERS, '  token: 5000\n'))
    }
    for (const node of cluster.nodes) cluster.start(node)
    const isJoined = () => cluster.nodes.every(node => cluster.log(node).includes('Sync members[2]')) || undefined
    await until('a ring of both nodes', WAIT_MS, isJoined)
    await Promise.all(cluster.testbed.hosts.map(host => startServerOn(host)))
    let active = cluster.host(1).spawn(example, [])
    await printed(active, /saved 3\n/)
    for (const node of [2, 1]) {
      const standby = cluster.host(node).spawn(example, [])
      await printed(standby, /standby/)
      const lastSaved = () => Number([...active.stdout.matchAll(/saved (\d+)\n/g)].at(-1)![1])
      await printed(active, new RegExp(`saved ${lastSaved() + 3}\n`))
      assert.doesNotMatch(standby.stdout, /active/)
      await active.stop('SIGKILL')
      const restored = Number((await printed(standby, /active after (\d+)\n/))[1])
      // The kill may fall between a write and its line of output.
      assert.ok([0, 1].includes(restored - lastSaved()), `restored ${restored} after ${lastSaved()}`)
      await printed(standby, new RegExp(`saved ${restored + 1}\n`))
      active = standby
    }
  })

  it('fail over a pair of AMF A.01.01 components, and shut one down', async t => {
    const program = await libraries.compile(`${SOURCES}/amf-a01.c`, '-DSA_AMF_A01', '-lsaAmf')
    writeFileSync(join(folder, 'a01.log'), '')
    writeFileSync(join(folder, 'a01.conf'), pairOf(program, folder))
    const cluster = await ServiceCluster.create(['ours'], { totem: LONG_TOKEN, more: 'amf {\n  mode: enabled\n}' })
    t.after(() => cluster.down())
    const host = cluster.host(1)
    host.start(['env', `COROSYNC_AMF_CONFIG_FILE=${folder}/a01.conf`, ...daemonCommand('ours')])
    await startServerOn(host)
    const log = () => readFileSync(join(folder, 'a01.log'), 'utf8')
    const logged = (pattern: RegExp) => until(`${pattern}`, WAIT_MS, () => pattern.test(log()) || undefined, log)
    const succeeds = async (command: string, ...args: string[]) => {
      const { code, stdout, stderr } = await host.run(command, args, WAIT_MS)
      assert.equal(code, 0, stderr)
      return stdout
    }
    const amf = (...args: string[]) => succeeds(process.execPath, AMF_TOOL, ...args)
    const hasStandby = async () => /, standby y/.test(await amf('status')) || undefined
    for (const line of [/^y set work 2/m, /^check 1 of comp_x$/m, /^check 3 of comp_y$/m]) await logged(line)
    await until('the standby', WAIT_MS, hasStandby)

    for (const name of ['queries', 'sessions', 'report']) await succeeds(program, name)
    await logged(/^y set work 1/m)
    await logged(/^x set work 2/m)
    await amf('shutdown', 'y')
    await logged(/^y readiness 1/m)
    await amf('lock-instantiation', 'y')
    await logged(/^y terminate/m)
    assert.deepEqual(log().match(/^y .*/gm), [
      'y readiness 2',
      "y set work 2 flags 1 after 'comp_x' 4",
      "y set work 1 flags 0 after 'comp_x' 3",
      'y readiness 3',
      "y set work 3 flags 0 after '' 1",
      'y remove work from comp_y flags 0',
      'y readiness 1',
      'y terminate comp_y',
    ])
    await logged(/^x set work 1 flags 0 after 'comp_y'/m)
    assert.doesNotMatch(log(), /^line \d+|Sanitizer|runtime error/m)
  })

  it('run the commands of docs/how-to/c-programs.md', { timeout: 3 * WAIT_MS }, async t => {
    const page = 'how-to/c-programs.md'
    const [build, start] = [...codeBySection(page, 'sh').values()].flat()
    const testbed = await Testbed.create({ hosts: 1 })
    t.after(() => testbed.down())
    const shell = await PageShell.create(testbed.host(1))
    // The daemon and the libraries are already built, the latter with sanitizers.
    await shell.run(`npm() { test "$*" = 'run build'; }
      cc() { command cc ${SANITIZERS.join(' ')} -no-pie "$@"; }
      export BUILD=${folder}/build
      ${build}`)
    shell.spawn(start!)
    const failover = () => shell.spawn(`exec ${inlineCode(page, './failover')}`)
    const active = failover()
    await printed(active, /saved 1\nsaved 2\n/)
    const standby = failover()
    const hasWaiter = async () => /waits/.test(await shell.run(inlineCode(page, 'bin/corosync-services'))) || undefined
    await until('the waiter in the listing', WAIT_MS, hasWaiter)
    await active.stop('SIGINT')
    assert.ok(Number((await printed(standby, /active after (\d+)\nsaved/))[1]) >= 2)
    await shell.run(`test -s ${inlineCode(page, '/var/log/')}`)
  })

  describe('on one node', { concurrency: false }, () => {
    let cluster: ServiceCluster
    let server: HostProcess
    const passes = async (program: string, name: string) => {
      const { code, stderr } = await cluster.host(1).run(join(folder, program), [name], WAIT_MS)
      assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
    }
    const pipelineWrites = (value: string) =>
      cluster.host(1).run(process.execPath, [CMAPCTL, '-s', 'checkpoint.pipelining', 'str', value], WAIT_MS)
    before(async () => {
      const [component] = await Promise.all([
        libraries.compile(`${SOURCES}/component.c`, '-lsaAmf'),
        libraries.compile(`${SOURCES}/services.c`, '-lais', '-levs'),
        libraries.compile(`${SOURCES}/bursts.c`, '-levs'),
        libraries.compile(`${SOURCES}/pipelining.c`, '-lSaEvt'),
        libraries.compile(`${SOURCES}/pipelined-writes.c`, '-lSaCkpt', '-lSaLck'),
        libraries.compile(`${SOURCES}/iterations.c`, ...libraries.internals),
        libraries.compile(`${SOURCES}/versions.c`, '-lSaCkpt', '-lSaEvt'),
        libraries.compile(`${SOURCES}/processes.c`, '-lSaLck', '-lSaCkpt', '-lSaMsg'),
      ])
      writeFileSync(join(folder, 'log'), '')
      writeFileSync(join(folder, 'amf.conf'), modelOf(component, join(folder, 'log')))
      cluster = await ServiceCluster.create(['ours'], { totem: LONG_TOKEN, more: 'amf {\n  mode: enabled\n}' })
      cluster.host(1).start(['env', `COROSYNC_AMF_CONFIG_FILE=${folder}/amf.conf`, ...daemonCommand('ours')])
      const isWaiting = () => readFileSync(join(folder, 'log'), 'utf8').includes('cannot connect') || undefined
      await until('a component that waits for the server', WAIT_MS, isWaiting)
      server = await startServerOn(cluster.host(1))
    })
    after(() => cluster?.down())

    for (const [name, subject] of Object.entries({
      membership: 'cluster membership',
      checkpoints: 'checkpoints',
      events: 'event channels',
      deliveries: 'event delivery',
      messages: 'message queues',
      locks: 'locks',
      timers: 'timers',
      groups: 'EVS groups',
    })) {
      it(`marshal the calls and callbacks for ${subject} correctly`, () => passes('services', name))
    }
    for (const name of ['checkpoints', 'events']) {
      it(`offer both versions of the SA Forum API for ${name}`, () => passes('versions', name))
    }
    for (const [name, behaviour] of Object.entries({
      threads: 'work correctly when several threads call them',
      blocking: 'end a blocking dispatch when the handle is finalized',
      cancellation: 'work correctly when a calling thread is cancelled',
      signals: 'complete a large transfer that signals interrupt',
      forks: 'work correctly in a process that forks',
      receipts: 'do not redeliver a received queue message after the handle is finalized',
    })) {
      it(behaviour, () => passes('processes', name))
    }
    for (const [name, behaviour] of Object.entries({
      batches: 'with few calls of the server',
      deletions: 'without those that this process or another has just deleted',
      threads: 'once each, even if several threads share the iteration',
      closing: 'with ids that last until the checkpoint is closed',
    })) {
      it(`list sections ${behaviour}`, () => passes('iterations', name))
    }
    for (const name of ['backlogs', 'exits']) {
      it(`deliver bursts of EVS messages in order, even if ${name === 'exits' ? 'senders are killed' : 'a reader falls behind'}`, () =>
        passes('bursts', name))
    }
    it('deliver large EVS messages intact to a fast and a slow reader', () => passes('bursts', 'large'))

    it('keep the order and the ids of pipelined events', async () => {
      await cluster.host(1).run(process.execPath, [CMAPCTL, '-s', 'event.pipelining', 'str', 'yes'], WAIT_MS)
      for (const name of ['calls', 'exits']) await passes('pipelining', name)
      await passes('services', 'deliveries')
    })

    it('commit pipelined checkpoint writes before a lock passes to the next holder', async () => {
      await pipelineWrites('yes')
      await passes('pipelined-writes', 'releases')
      await passes('services', 'checkpoints')
      await pipelineWrites('no')
    })

    it('run a component of the availability manager', async () => {
      const log = () => readFileSync(join(folder, 'log'), 'utf8')
      const logged = (text: string) => until(text, WAIT_MS, () => log().includes(text) || undefined, log)
      const name = 'safComp=c,safSu=unit,safSg=group,safApp=app'
      await logged('active with port=80\n')
      await logged(`healthcheck pulse of ${name}\n`)
      await logged(`member ${name} of safCsi=work,`)
      for (const command of ['lock', 'lock-instantiation']) {
        const { code, stderr } = await cluster.host(1).run(process.execPath, [AMF_TOOL, command, 'unit'], WAIT_MS)
        assert.equal(code, 0, stderr)
      }
      await logged('remove safCsi=work,')
      await logged(`terminate ${name}\n`)
      assert.doesNotMatch(log(), /^line \d+|Sanitizer|runtime error/m)
    })

    it('time out calls and drop locks while the coordination server is frozen, and leak nothing', {
      timeout: WAIT_MS,
    }, async t => {
      const program = cluster.host(1).spawn(join(folder, 'processes'), ['frozen'])
      const holder = cluster.host(1).spawn(join(folder, 'processes'), ['lease'])
      for (const each of [program, holder]) await printed(each, /connected/)
      t.after(() => server.signal('SIGCONT'))
      server.signal('SIGSTOP')
      const isStopped = () => readFileSync(`/proc/${server.pid()}/stat`, 'utf8').includes(') T ') || undefined
      await until('a stopped server', WAIT_MS, isStopped)
      program.child.stdin!.write('stopped\n')
      const connecting = await cluster.host(1).run(join(folder, 'processes'), ['deadlines'], WAIT_MS)
      assert.equal(connecting.code, 0, connecting.stderr)
      await printed(program, /timed out/)
      assert.equal(await holder.exited, 0, holder.stderr)
      server.signal('SIGCONT')
      assert.equal(await program.exited, 0, program.stderr)
    })

    it('report the loss of the coordination server, print a hint, and reconnect', async () => {
      const program = cluster.host(1).spawn(join(folder, 'processes'), ['restart'])
      await printed(program, /connected/)
      await pipelineWrites('yes')
      const writer = cluster.host(1).spawn(join(folder, 'pipelined-writes'), ['restart'])
      await printed(writer, /connected/)
      await server.stop('SIGKILL')
      program.child.stdin!.write('killed\n')
      await printed(program, /lost/)
      await until('the hint', WAIT_MS, () => program.stderr || undefined)
      assert.match(program.stderr, /^corosync: cannot connect to the coordination server at \/run\/.*start it.*\n$/)
      await startServerOn(cluster.host(1))
      assert.equal(await program.exited, 0, program.stderr)
      writer.child.stdin!.write('restarted\n')
      assert.equal(await writer.exited, 0, writer.stderr)
    })
  })
})
