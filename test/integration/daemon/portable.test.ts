// The real daemon on the portable engine, alone on loopback: its choice, limits, pid lock, log, reloads and servers.

import assert from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { READY } from '../../support/daemon/single-daemon.js'
import { Child } from '../../support/processes/child.js'
import { until, WAIT_MS } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'
import { otherSystem } from '../../support/processes/other-system.js'
import { unless } from '../../support/requirements.js'

const BIN = fileURLToPath(new URL('../../../../bin/', import.meta.url))
const NATIVE = { NODE_OPTIONS: '' }
const CHOSEN = { ...NATIVE, COROSYNC_ENGINE: 'portable' }
const onLinux = { skip: unless('binding') }

async function createSite(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'portable-'))
  const [file, pidFile] = [join(folder, 'conf'), join(folder, 'pid')]
  const port = await freePort()
  const children: Child[] = []
  t.after(async () => {
    for (const child of children) child.kill('SIGTERM')
    await Promise.all(children.map(({ ended }) => ended))
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  })
  const environment = {
    PATH: `${folder}:${process.env.PATH}`,
    NODE_OPTIONS: otherSystem(folder),
    COROSYNC_IPC_PREFIX: basename(folder),
    COROSYNC_IPC_DIR: folder,
    COROSYNC_RUN_DIR: folder,
    COROSYNC_SERVICES_SOCKET: join(folder, 'services.sock'),
    COROSYNC_AMF_CONFIG_FILE: join(folder, 'amf.conf'),
  }
  const spawn = (program: string, args: string[], env = {}) => {
    children.push(new Child(process.execPath, [BIN + program, ...args], { env: { ...environment, ...env } }))
    return children.at(-1)!
  }
  const run = async (program: string, args: string[], env = {}) => {
    const child = spawn(program, args, env)
    return { code: (await child.ended).code, text: child.stdout + child.stderr }
  }
  const write = ({ totem = '', system = '', logging = 'to_syslog: no', more = '', isOld = false } = {}) => {
    const link = isOld ? 'ringnumber: 0\nbindnetaddr: 127.0.0.1\nmcastaddr: 239.192.1.1' : 'linknumber: 0'
    const nodes = isOld ? '' : 'nodelist {\nnode {\nnodeid: 7\nring0_addr: 127.0.0.1\n}\n}'
    const ring = `totem {\nversion: 2\nsecauth: off\n${totem}\ninterface {\n${link}\nmcastport: ${port}\n}\n}`
    writeFileSync(file, `${ring}\n${nodes}\nsystem {\n${system}\n}\nlogging {\n${logging}\n}\n${more}\n`)
  }
  write()
  const args = ['-p', '-c', file, '-l', pidFile]
  return {
    ...{ folder, pidFile, port, args, environment, run, write },
    check: (env = {}) => run('corosync', ['-t', '-c', file], env),
    start: (env = {}, program = 'corosync') => spawn(program, ['-f', ...args], env),
  }
}

describe('the daemon on the portable (pure JavaScript) engine', { concurrency: 2 }, () => {
  it('must be selected explicitly on Linux', onLinux, async t => {
    const site = await createSite(t)
    const broken = { NODE_OPTIONS: otherSystem(site.folder, 'linux') }
    for (const { code, text } of [await site.check(broken), await site.run('corosync', site.args, broken)]) {
      assert.equal(code, 15)
      assert.match(text, /native binding.*COROSYNC_ENGINE=portable/s)
    }
    assert.equal((await site.check({ ...broken, COROSYNC_ENGINE: 'portable' })).code, 0)
    assert.match((await site.check({ COROSYNC_ENGINE: 'fast' })).text, /Invalid COROSYNC_ENGINE: 'fast'/)
    assert.equal((await site.check({ COROSYNC_ENGINE: 'native' })).code, 15)
  })

  it('warns of settings that have no effect on this engine', async t => {
    const site = await createSite(t)
    const more = 'amf {\nmode: disabled\n}\naisexec {\nuser: root\n}\nservice {\nname: pacemaker\nver: 0\n}'
    const pipelining = '\nevent {\npipelining: yes\n}\ncheckpoint {\npipelining: yes\n}'
    site.write({ isOld: true, totem: 'threads: 2', system: 'ipc_group: 4711', more: more + pipelining })
    const { code, text } = await site.check()
    assert.equal(code, 0, text)
    for (const name of [
      /no libqb IPC/,
      /uidgid does not apply.*4711/,
      /realtime/,
      /threads has no/,
      /pacemaker has no/,
      /event\.pipelining has no/,
      /checkpoint\.pipelining has no/,
    ])
      assert.match(text, name)
    if (!onLinux.skip) assert.match((await site.check(NATIVE)).text, /ipc_group has no effect/)
  })

  it('refuses unsupported settings', async t => {
    const site = await createSite(t)
    assert.match((await site.check({ COROSYNC_IPC_DIR: '/long'.repeat(20) })).text, /too long for a socket/)
    for (const [settings, reason] of [
      [{ isOld: true, totem: 'transport: iba' }, /RDMA\) needs the native engine/],
      [{ more: 'amf {\nmode: enabled\n}' }, /built-in addresses, needs the native engine/],
      [{ system: 'ipc_group: no-such-group' }, /has no group 'no-such-group'/],
    ] as const) {
      site.write(settings)
      const { code, text } = await site.check()
      assert.match(text, reason)
      assert.equal(code, 8)
    }
  })

  it('uses the same pid lock as the native engine, and takes it over from a killed daemon', onLinux, async t => {
    const site = await createSite(t)
    for (const engine of [CHOSEN, NATIVE, CHOSEN]) {
      const daemon = site.start(engine)
      await daemon.until(READY)
      for (const second of [CHOSEN, NATIVE]) assert.equal((await site.start(second).ended).code, 18)
      assert.equal(readFileSync(site.pidFile, 'utf8'), `${daemon.process.pid}\n`)
      assert.equal(readFileSync(`/proc/${daemon.process.pid}/comm`, 'utf8'), 'corosync\n')
      assert.ok(readFileSync(`/proc/${daemon.process.pid}/cmdline`, 'utf8').includes(site.pidFile))
      await daemon.stop()
    }
  })

  it('exits if its port is in use', async t => {
    const site = await createSite(t)
    const socket = createSocket('udp4')
    t.after(() => socket.close())
    await once(socket.bind(site.port, '127.0.0.1'), 'listening')
    site.write({ totem: 'transport: udpu' })
    const daemon = site.start()
    assert.equal((await daemon.ended).code, 1)
    assert.match(daemon.stderr, /cannot open 127.0.0.1 port \d+ \(udpu\): bind: address already in use/)
  })

  it('starts in the background, and sends every log line to syslog, including the last', async t => {
    const site = await createSite(t)
    const syslog = join(site.folder, 'syslog')
    writeFileSync(syslog, '')
    writeFileSync(join(site.folder, 'logger'), `#!/bin/sh\nread -r line; echo "$* $line" >>${syslog}\n`, {
      mode: 0o755,
    })
    const logged = (line: RegExp) =>
      until(`${line}`, WAIT_MS, () => line.test(readFileSync(syslog, 'utf8')) || undefined)
    site.write({ logging: 'syslog_facility: local3' })
    assert.equal((await site.run('corosync', site.args)).code, 0)
    await logged(READY).finally(() => process.kill(Number.parseInt(readFileSync(site.pidFile, 'utf8'), 10)))
    await logged(/^-p local3.notice -t corosync\[\d+\] \[MAIN {2}\] .* exiting normally$/m)
    await until('the lock to be removed', WAIT_MS, () => !existsSync(`${site.pidFile}.lock`) || undefined)
  })

  it('is already listening when a background start returns, or reports why the start failed', async t => {
    const site = await createSite(t)
    assert.equal((await site.run('corosync', site.args)).code, 0)
    try {
      assert.ok(existsSync(join(site.folder, `corosync-ipc-${basename(site.folder)}`, 'sock')))
      assert.equal((await site.run('corosync', site.args)).code, 18)
    } finally {
      process.kill(Number.parseInt(readFileSync(site.pidFile, 'utf8'), 10))
    }
    await until('the lock to be removed', WAIT_MS, () => !existsSync(`${site.pidFile}.lock`) || undefined)
  })

  it('supports reloads, the flight recorder, and the status and coordination servers', async t => {
    const site = await createSite(t)
    const status = `127.0.0.1:${await freePort()}`
    const system = `status_listen: ${status}`
    site.write({ system })
    const daemon = site.start({}, 'aisexec')
    await daemon.until(/Started the coordination server/)
    await until('readiness', WAIT_MS, async () => (await fetch(`http://${status}/readyz`)).ok || undefined)
    site.write({ system, totem: 'token: 4321' })
    assert.equal((await site.run('corosync-cfgtool', ['-R'])).code, 0)
    assert.match((await site.run('corosync-cmapctl', ['-g', 'runtime.config.totem.token'])).text, /= 4321/)
    site.write({ system, totem: 'knet_compression_model: zlib' })
    await site.run('corosync-cfgtool', ['-R'])
    await daemon.until(/zlib needs the native engine/)
    assert.match((await site.run('corosync-blackbox', [])).text, READY)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
  })

  it('reserves file descriptors for itself when a client leaks connections', async t => {
    const site = await createSite(t)
    const command = ['-c', 'ulimit -n 128; exec "$@"', 'sh', process.execPath, `${BIN}corosync`, '-f', ...site.args]
    const daemon = new Child('sh', command, { env: site.environment })
    t.after(() => daemon.stop())
    await daemon.until(READY)
    const path = join(site.folder, `corosync-ipc-${basename(site.folder)}`, 'sock')
    const leak = setInterval(() => {
      for (let i = 0; i < 20; i++) connect(path).on('error', () => {})
    }, 20)
    await daemon.until(/Refused a client: clients use half/).finally(() => clearInterval(leak))
    await daemon.stop()
  })

  it('refuses to run the availability agent on systems other than Linux', async t => {
    const site = await createSite(t)
    await site.start().until(READY)
    const script = `const { connect } = await import('${new URL('../../../src/index.js', import.meta.url)}')
      await (await connect()).availability({ node: 'n1' })`
    const agent = new Child(process.execPath, ['--input-type=module', '-e', script], { env: site.environment })
    t.after(() => agent.stop())
    await agent.until(/no components can be started: on freebsd/)
  })
})
