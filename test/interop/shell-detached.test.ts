// Daemons that a command of `corosync-services lock`, `take` or `elect` starts: when they continue, and what they keep.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { eventually } from '../support/processes/eventually.js'
import { finished, printed, ShellSite } from '../support/testbed/shell-site.js'
import { interopSkip } from '../support/testbed/testbed.js'

/** Starts a daemon whose child locks the file `name` while it runs. Both inherit the input and descriptor 19. */
const daemon = (name: string) =>
  `setsid -f sh -c "(flock 9; touch ${name}.up; exec sleep 1000) 9>${name} & wait" >/dev/null 2>&1
   until [ -e ${name}.up ]; do sleep 0.05; done`

/** Leaves a process in the session that causes the fault at its first SIGTERM, and stays until the wrapper reacts. */
const duringCleanup = (name: string, fault: string) =>
  `(trap "isLate=1" TERM; touch ${name}.trap; until [ "$isLate" ]; do sleep 0.05; done
    trap - TERM; ${fault}; exec sleep 1000) &
   until [ -e ${name}.trap ]; do sleep 0.05; done`

describe('a detached process started under `corosync-services lock`, `take` or `elect`', {
  skip: interopSkip(),
}, () => {
  let site: ShellSite
  before(async () => {
    site = await ShellSite.form(1)
  })
  after(() => site?.cluster.down())

  const isRunning = async (name: string) => (await site.output(`flock -n ${name} true || echo runs`)) === 'runs\n'

  it('keeps running after the wrapped command exits, and inherits neither the lock nor the server connection', async () => {
    const result = await site.run(`$cs lock a -- sh -c '${daemon('a')}'`)
    assert.deepEqual(result, { code: 0, stdout: '', stderr: '' })
    await site.output('$cs lock -n a -- true')
    await eventually('no connection', async () => !(await site.output('ss -Hx')).includes('corosync-services.sock'))
    assert.ok(await isRunning('a'))
  })

  it("keeps running after the wrapped command fails, while processes in that command's session are stopped", async () => {
    const script = `${daemon('b')}; exec 9>attached; flock 9; trap "" TERM; set -m; sleep 1000 & exit 143`
    await site.fails(`$cs lock -k 0.1 b -- bash --norc -c '${script}'`, 143, /background processes\n.*SIGKILL/)
    assert.deepEqual([await isRunning('b'), await isRunning('attached')], [true, false])
  })

  it('keeps running even if it detaches only after the wrapped command has exited', async () => {
    const late = 'while kill -0 $$; do sleep 0.05; done; exec setsid sleep 1000'
    await site.output(`$cs lock -k 60 c -- sh -c 'exec 9>c; flock 9; trap "" TERM; (${late}) >/dev/null 2>&1 &'`)
    assert.ok(await isRunning('c'))
  })

  it('outlives the queue job that started it, and is not stopped by a later job with --stop-detached', async () => {
    await site.output(`head -c 200000 /dev/zero | $cs put --bytes q; $cs put q second
      $cs take q -- sh -c '${daemon('first')}'
      $cs take --stop-detached q -- sh -ec 'grep second; ${daemon('second')}'`)
    assert.deepEqual([await isRunning('first'), await isRunning('second')], [true, false])
  })

  it('survives the resizing and closing of the terminal', async () => {
    const resize = 'trap "exit 0" WINCH; stty cols 33; while :; do sleep 0.05; done'
    await site.output(
      `export start='${daemon('tty')}; ${resize}'
      SHELL=/bin/bash script -qec '$cs lock tty -- sh -c "$start"' /dev/null`,
    )
    assert.ok(await isRunning('tty'))
  })

  for (const [name, wrapper, end, status, reason] of [
    ['leader', 'elect', 'true', 0, 'the leadership ends'],
    ['option', 'lock --stop-detached', 'true', 0, '--stop-detached is set'],
    ['killed', 'lock', 'kill -34 $$', 162, 'signal 34 killed the command'],
    ['handled', 'lock', 'trap "exit 0" HUP; kill -HUP $PPID; while :; do sleep 0.05; done', 0, 'SIGHUP was forwarded'],
  ] as const) {
    it(`is stopped if ${reason}`, async () => {
      await site.fails(`$cs ${wrapper} ${name} -- sh -c '${daemon(name)}; ${end}'`, status, new RegExp(reason))
      assert.equal(await isRunning(name), false)
    })
  }

  for (const [name, fault, status, reason] of [
    ['late-signal', 'kill -HUP $PPID', 0, 'SIGHUP was forwarded'],
    ['late-loss', 'kill -KILL $(pgrep -o -P $PPID)', 124, 'the guard process exited'],
  ] as const) {
    it(`is stopped if ${reason} while leftover background processes were being stopped`, async () => {
      const script = `${daemon(name)}; ${duringCleanup(name, fault)}`
      await site.fails(
        `$cs lock -k 60 ${name} -- sh -c '${script}'`,
        status,
        new RegExp(`detached (ones|processes): ${reason}`),
      )
      assert.equal(await isRunning(name), false)
    })
  }

  it('must exist for a lock loss after the command has exited to be reported in the exit status', async () => {
    const script = `${duringCleanup('none', 'kill -KILL $(pgrep -o -P $PPID)')}; exit 7`
    await site.fails(`$cs lock -k 60 none -- sh -c '${script}'`, 7, /background processes/)
  })

  it('keeps running after two nested lock commands have ended', async () => {
    await site.output(`$cs lock outer -- $cs lock inner -- sh -c '${daemon('nested')}'`)
    assert.ok(await isRunning('nested'))
  })

  it('outlives a `lock` command nested in `elect`, but dies when the `elect` command is killed', async () => {
    const program = site.start(`export start='${daemon('inner')}'
      $cs elect outer -- sh -ec '$cs lock -n inner -- sh -c "$start"; echo $PPID; exec sleep 1000'; exit`)
    const [, wrapper] = await printed(program, /(\d+)\n/)
    assert.ok(await isRunning('inner'))
    await site.output(`kill -KILL ${wrapper}`)
    assert.equal(await finished(program), 137)
    assert.equal(await isRunning('inner'), false)
  })

  it('is stopped if the wrapped command exits with 0 after the lock was lost', async () => {
    const script = `trap "" TERM; ${daemon('lost')}; trap "exit 0" TERM; kill -KILL $(pgrep -o -P $PPID)
      while :; do sleep 0.05; done`
    await site.fails(`$cs lock lost -- sh -c '${script}'`, 124, /stopped the command: the guard/)
    assert.equal(await isRunning('lost'), false)
  })
})
