// `corosync-services lock` and `elect` on one node: exit statuses, signals, terminals, and kills of its processes.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { finished, printed, ShellSite } from '../support/testbed/shell-site.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('a command run by `corosync-services lock`', { skip: interopSkip(), concurrency: 2 }, () => {
  let site: ShellSite
  before(async () => {
    site = await ShellSite.form(1)
  })
  after(() => site?.cluster.down())

  const inState = (pid: unknown, states: string) =>
    `until [[ $(ps -o s= -p ${pid}) =~ ^${states}$ ]]; do sleep 0.05; done`

  it("is killed when the lock's lease expires because corosync-services is suspended", async () => {
    const healthy = await site.holder('healthy')
    const { program, wrapper } = await site.holder('stopped')
    const next = await site.successor('stopped')
    await site.output(`kill -STOP ${wrapper}`)
    assert.equal(await finished(next), 0)
    await site.output(`kill -CONT ${wrapper}`)
    assert.equal(await finished(program), 124)
    assert.match(program.stderr, /stopped the command: the lease was not renewed/)
    await site.output(`kill -KILL -- -${healthy.command}`)
    assert.equal(await finished(healthy.program), 137)
  })

  it('gets its input, arguments and environment, and its exit status is passed on', async () => {
    const script = `echo in | $cs lock a -- sh -c 'cat; echo "$1" >&2; exit 7' sh '--json $x'`
    assert.deepEqual(await site.run(script), { code: 7, stdout: 'in\n', stderr: '--json $x\n' })
    assert.match(await site.output('env a.b=c $cs elect a -- printenv a.b COROSYNC_FENCING_TOKEN'), /^c\n\d+\n$/)
    await site.fails('$cs lock a -- no-such-command', 127, /no-such-command: not found/)
    await site.fails('$cs lock a -- /etc/passwd', 126, /Permission denied/)
    await site.fails('set -o pipefail; $cs lock a -- yes | head -1', 141, /^$/)
    await site.fails('COROSYNC_SERVICES_SOCKET=none $cs lock a -- true', 125, /ENOENT; start it with/)
  })

  it('yields exit status 128 plus the signal number when a real-time signal kills it', async () => {
    for (const signal of [34, 64]) await site.fails(`$cs lock rt -- sh -c 'kill -${signal} $$'`, 128 + signal, /^$/)
  })

  it('does not run if the lock is not free in time', async () => {
    await site.fails('$cs elect b -- $cs elect -w 0.1 b -- true', 1, /'b'.* within 100 ms/)
    const script = `$cs lock -s b -- sh -ec '$cs lock -sn b -- echo shared; $cs lock -n -E 0 b -- echo exclusive'`
    assert.deepEqual(await site.run(script), { code: 0, stdout: 'shared\n', stderr: '' })
  })

  it('dies with all its process groups before the next lock holder starts, if corosync-services is killed', async () => {
    const { program, wrapper, fence } = await site.holder('wrapper', { background: 'timeout 1000 sleep 1000' })
    const next = await site.successor('wrapper')
    await site.output(`kill -KILL ${wrapper}`)
    assert.equal(await finished(next), 0)
    assert.ok(Number(next.stdout) > fence)
    assert.equal(await finished(program), 137)
  })

  it('opens no Node.js debugger on SIGUSR1 while it waits for the lock', async () => {
    const { wrapper } = await site.holder('debugger')
    const next = await site.successor('debugger')
    next.signal('SIGUSR1')
    await site.waiters('debugger')
    await site.output(`kill -KILL ${wrapper}`)
    assert.deepEqual([await finished(next), next.stderr], [0, ''])
  })

  it('is stopped if the guard process that supervises it is killed', async () => {
    const { program, guard } = await site.holder('guard', { options: '-k 0.1' })
    const next = await site.successor('guard')
    await site.output(`kill -KILL ${guard}`)
    assert.equal(await finished(next), 0)
    assert.equal(await finished(program), 124)
    assert.match(program.stderr, /the guard process exited with SIGKILL/)
  })

  it('dies if corosync-services and its guard process are both killed, while a surviving child keeps the lock held', async () => {
    const { wrapper, guard, command, child } = await site.holder('both', { background: 'set -m; sleep 1000' })
    // Stopped first, so that neither can react to the death of the other.
    await site.output(`kill -STOP ${wrapper} ${guard}; kill -KILL ${guard} ${wrapper}; ${inState(command, 'Z?')}`)
    const next = await site.successor('both')
    await site.output(`kill -KILL ${child}`)
    assert.equal(await finished(next), 0)
  })

  it('has its background processes stopped before the next lock holder starts', async () => {
    const { program, command } = await site.holder('background', { options: '-k 0.1' })
    const next = await site.successor('background')
    await site.output(`kill -USR2 ${command}`)
    assert.equal(await finished(next), 0)
    assert.equal(await finished(program), 140)
    assert.match(program.stderr, /stopping its background processes.*SIGKILL.*--kill-after/s)
  })

  it('has even a daemon that it started as another user stopped before the lock passes on, if corosync-services is killed', async () => {
    const { wrapper } = await site.holder('daemon', {
      background: 'read < <(env -i su nobody -s /bin/sh -c "setsid -f sleep 1000; echo"); sleep 1000',
    })
    await site.output(`kill -KILL ${wrapper}; $cs lock daemon -- flock -n daemon true`)
  })

  it('receives the signals sent to corosync-services, and keeps the lock while it handles them', async () => {
    const { program, wrapper, guard, command } = await site.holder('signals')
    await site.output(`kill -TERM ${wrapper} ${guard}`)
    await printed(program, /terminated/)
    await site.fails('$cs lock -n signals -- true', 1, new RegExp(`process ${wrapper} on node 1`))
    await site.output(`kill -TSTP ${wrapper}; ${inState(command, 'T')}; ${inState(wrapper, 'T')}
      kill -CONT ${wrapper}; ${inState(command, 'S')}`)
    await site.output(`kill -HUP ${wrapper}`)
    assert.equal(await finished(program), 129)
  })

  it('reads from a terminal, where Ctrl-C also stops the calling script', async () => {
    const program = site.start(
      `SHELL=/bin/bash exec script -qec '$cs lock tty -- tr a-z A-Z; echo continued' /dev/null`,
    )
    program.child.stdin!.write('typed\n')
    await printed(program, /TYPED/)
    program.child.stdin!.write('\x03')
    assert.equal(await finished(program), 130)
    assert.doesNotMatch(program.stdout, /continued/)
  })
})
