// libconfdb and libsam under the sanitizers, on both engines (spec/confdb.md, spec/sam.md).

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { READY, SingleDaemon } from '../support/daemon/single-daemon.js'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { isAlive } from '../support/processes/is-alive.js'
import { CLibraries, SANITIZERS } from '../support/saforum/c-programs.js'
import { HostProcess, interopSkip } from '../support/testbed/testbed.js'

const TRANSCRIPT = new URL('../../../test/data/services/legacy-1.4-confdb.txt', import.meta.url)
const SECTIONS = 'app {\nport: 1\nonly: here\n}\napp {\nport: 2\n}\n'
const VOTES = 'quorum {\nprovider: corosync_votequorum\nexpected_votes: 1\n}\n'
const [QUIT, RESTART, QUORUM, CMAP] = [1, 2, 8, 16]
const { SIGUSR1, SIGTERM } = constants.signals
const BUILDS = [
  { name: 'ASan', flags: [...SANITIZERS, '-O0'], engine: 'native', wire: '1.4' },
  { name: 'TSan', flags: ['-g', '-fsanitize=thread'], engine: 'portable', wire: '3' },
]

for (const { name, flags, engine, wire } of BUILDS) {
  describe(`with the C libraries built with ${name}, and a ${engine} daemon on the corosync ${wire} protocol,`, {
    skip: interopSkip(),
  }, () => {
    const prefix = `confdb${process.pid}`
    const programs: HostProcess[] = []
    let folder: string
    let env: NodeJS.ProcessEnv
    let daemon: SingleDaemon

    async function startDaemon() {
      daemon = await SingleDaemon.start(prefix, {
        totem: `wire: ${wire}\nsecauth: off`,
        more: SECTIONS + VOTES,
        env,
      })
      await daemon.child.until(READY)
    }

    before(async () => {
      folder = mkdtempSync(join(tmpdir(), 'corosync-c-'))
      env = {
        PATH: process.env.PATH,
        COROSYNC_ENGINE: engine,
        COROSYNC_IPC_DIR: folder,
        COROSYNC_IPC_PREFIX: prefix,
        TSAN_OPTIONS: 'atexit_sleep_ms=0',
      }
      const libraries = await new CLibraries(folder, flags).install('ipc')
      for (const library of ['confdb', 'sam'])
        await libraries.compile(`test/support/c-ipc/${library}-shell.c`, ...(await libraries.flagsOf(library)))
      await startDaemon()
    })
    afterEach(async () => {
      daemon.child.kill('SIGCONT')
      for (const program of programs.splice(0)) {
        program.child.stdin!.end()
        await program.stop()
        assert.doesNotMatch(program.stderr, /Sanitizer|runtime error/)
      }
    })
    after(async () => {
      await daemon?.end()
      rmSync(folder, { recursive: true, force: true })
    })

    async function confdb(script: string) {
      // ThreadSanitizer cannot start with some kernels' address randomization.
      const child = new Child('setarch', ['-R', join(folder, 'confdb-shell')], {
        env,
        input: script.replaceAll(';', '\n'),
      })
      assert.equal((await child.ended).code, 0, child.stderr)
      return child.stdout
    }

    function reload(from: RegExp, to: string) {
      const file = join(daemon.folder, 'corosync.conf')
      writeFileSync(file, readFileSync(file, 'utf8').replace(from, to))
      return confdb('track R 1;reload 0')
    }

    function sam() {
      const program = new HostProcess(spawn('setarch', ['-R', join(folder, 'sam-shell')], { env }), 'itself')
      programs.push(program)
      let taken = 0
      const send = (script: string) => program.child.stdin!.write(`${script.replaceAll(';', '\n')}\n`)
      async function next(count = 1) {
        const lines = () => program.stdout.split('\n').slice(taken, -1)
        await eventually(
          () => lines().length >= count,
          () => program.stdout + program.stderr,
        )
        const result = lines().slice(0, count).join(';')
        taken += count
        return result
      }
      /** Returns the results of the calls. */
      async function run(script: string) {
        send(script)
        return (await next(script.split(';').length)).replace(/\w+ /g, '')
      }
      async function state() {
        const path = `find_start R;find R resources A;find_start A;find A process B;find_start B;find B ${program.pid()} C`
        return /state => 1 "(.*)%00"/.exec(await confdb(`${path};get C state`))?.[1]?.replaceAll('%20', ' ')
      }
      return { program, send, next, run, state }
    }

    it('confdb returns the same results as corosync 1.4.10', async () => {
      const recorded = readFileSync(TRANSCRIPT, 'utf8')
      assert.equal(await confdb(recorded.replace(/^ .*\n| =>.*/gm, '')), recorded)
    })

    it('confdb allows duplicate keys, and returns a large value only from calls that allocate a buffer', async () => {
      const [fits, large] = ['x'.repeat(256), 'x'.repeat(257)]
      const output = await confdb(
        `add R key ${large};add R key ${fits};get R key;get_typed2 R key;delete R key -;get R key`,
      )
      assert.deepEqual(output.match(/(?<==> ).*/g), ['1', '1', '26', `1 "${large}" 9`, '1', `1 "${fits}"`])
    })

    it('confdb reloads the configuration file, or reports why it cannot', async () => {
      assert.match(await reload(/version: 2/, '$&\ntoken: soon'), /=> 7 .*totem.token.*reload 0\n.*reload 2\n/s)
      assert.match(await reload(/soon/, '4000'), /reload 0\n.*"totem" "token" "4000%00".*reload 1\n/s)
      assert.match(await reload(/port: 1/, 'port: 3'), /"app" "port" "3%00"/)
    })

    it('libsam rejects invalid arguments and calls in the wrong order', async () => {
      const { run } = sam()
      assert.equal(await run('register;initialize 0 3;initialize 0 1;initialize 0 1;start'), '-9;7;1;9;9')
      assert.equal(await run('signal 0;signal 999;signal 9;store 16777217;store 2;restore 1'), '7;7;1;8;1;7')
      assert.equal(await run('register;register;stop;heartbeat;callback;mark_failed'), '1;-9;9;9;7;7')
      assert.equal(await run('restore 1;store 16777217;size;store 0;size;restore 0'), '7;8;2;1;0;1')
      assert.equal(await run('start;start;finalize;finalize;start;size'), '1;9;1;9;9;-1')
    })

    it('libsam restarts a monitored process with its stored data, until the process exits after sam_stop', async () => {
      const { run, send, next, program } = sam()
      assert.equal(await run(`initialize 0 ${RESTART};register;start;threads;store 16777216`), '1;1;1;1;1')
      send('exit 0')
      assert.equal(await next(), 'register 2')
      assert.equal(await run('size;restore 16777216;start;stop'), '16777216;1;1;1')
      send('exit 5')
      assert.equal(await program.exited, 5)
    })

    it('libsam sends a warning signal to an unhealthy process, and kills that process before restarting it', async () => {
      const { run, send, next, program } = sam()
      await run(`initialize 1500 ${RESTART};register;signal ${SIGUSR1};catch ${SIGUSR1};callback 1`)
      const pid = await run('pid')
      send('start;hang')
      assert.equal(await next(4), 'start 1;unhealthy;warned;register 2')
      assert.equal(isAlive(pid), false)
      assert.equal(await run('size'), '3')
      assert.match(program.stderr, /health check timed out/)
    })

    it("libsam keeps a process's stored data intact if the process freezes while storing new data", async () => {
      const { run, send, next } = sam()
      await run(`initialize 100 ${RESTART};signal 9;store 300000;register`)
      send('freeze')
      assert.equal(await next(), 'register 2')
      assert.equal(await run('restore 300000'), '1')
    })

    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      it(`libsam leaves no process running after the supervising process gets ${signal}`, async () => {
        const { run, send, program, state } = sam()
        await run(`initialize 0 ${RESTART | CMAP};register;start`)
        send('hang')
        // This waits until no process has the output open.
        assert.equal(await program.stop(signal), signal)
        assert.equal(await state(), signal === 'SIGKILL' ? 'failed' : undefined)
      })
    }

    it('libsam stops a monitored process that has called exec when the supervising process is killed', async () => {
      const { run, send, program } = sam()
      const supervisor = await run('pid')
      await run(`initialize 0 ${RESTART};register;start`)
      send('exec')
      await eventually(async () => Number(spawnSync('pgrep', ['-cP', supervisor]).stdout) === 2)
      assert.equal(await program.stop('SIGKILL'), 'SIGKILL')
    })

    it('libsam with the quit policy exits with the same status as the monitored process', async () => {
      const { send, program } = sam()
      send(`initialize 20 ${QUIT};register;catch ${SIGTERM};start;hang`)
      assert.equal(await program.exited, 'SIGKILL')
    })

    it('libsam monitors a process only while the node has quorum', async () => {
      const { run, send, next, state, program } = sam()
      assert.equal(await run(`initialize 0 ${RESTART | QUORUM | CMAP};register;start`), '1;1;1')
      await reload(/expected_votes: 1/, 'expected_votes: 3')
      assert.equal(await next(), 'register 2')
      send('start')
      await eventually(async () => (await state()) === 'waiting for quorum')
      await reload(/expected_votes: 3/, 'expected_votes: 1')
      assert.equal(await next(), 'start 1')
      send('mark_failed')
      assert.equal(await program.exited, 'SIGKILL')
      assert.equal(await state(), 'failed')
    })

    it('libsam treats a frozen daemon as a loss of quorum', async () => {
      await reload(/secauth: off/, 'secauth: off\ntoken: 300')
      const { run, send, next, program } = sam()
      await run(`initialize 0 ${RESTART | QUORUM};register;start`)
      daemon.child.kill('SIGSTOP')
      assert.equal(await next(), 'register 2')
      await eventually(() => /does not respond/.test(program.stderr))
      send('start')
      daemon.child.kill('SIGCONT')
      assert.equal(await next(), 'start 1')
      await reload(/token: 300\n/, '')
    })

    it('libsam survives a frozen or restarted daemon, unless its recovery policy needs quorum', async () => {
      const [plain, quorate, late] = [sam(), sam(), sam()]
      await plain.run(`initialize 0 ${RESTART | CMAP};register;start`)
      await quorate.run(`initialize 0 ${RESTART | QUORUM};register;start`)
      daemon.child.kill('SIGSTOP')
      assert.equal(await plain.run('exit;start'), '2;1')
      await daemon.end()
      assert.equal(await quorate.program.exited, 'SIGTERM')
      assert.equal(await late.run(`initialize 0 ${QUIT | QUORUM};initialize 0 ${QUIT | CMAP}`), '2;2')
      await startDaemon()
      await eventually(async () => (await plain.state()) === 'running')
    })
  })
}
