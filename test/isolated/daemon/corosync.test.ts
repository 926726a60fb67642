import assert from 'node:assert/strict'
import dgram from 'node:dgram'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { check } from '../../../src/cli/sim/check.js'
import { Child } from '../../support/processes/child.js'
import { freePort } from '../../support/processes/free-port.js'
import { unless } from '../../support/requirements.js'

const corosync = fileURLToPath(new URL('../../../../bin/corosync', import.meta.url))
const rash = fileURLToPath(new URL('../../support/daemon/real-corosync.js', import.meta.url))
const READY = /Completed service synchronization, ready to provide service\./

const skip = unless('binding')

describe('the corosync executable', { skip, timeout: 300_000 }, () => {
  let folder: string
  let port: number
  let child: Child | undefined

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-program-'))
    mkdirSync(join(folder, 'state'))
    port = await freePort()
  })
  afterEach(async () => {
    await child?.stop()
    child = undefined
    rmSync(folder, { recursive: true })
  })

  const tail = () => `system {
state_dir: ${join(folder, 'state')}
sched_rr: no
}
logging {
to_syslog: no
timestamp: off
}
`

  function configuration(text = ''): string {
    const path = join(folder, 'corosync.conf')
    const nodelist = `totem {
version: 2
transport: udpu
interface {
mcastport: ${port}
}
}
nodelist {
node {
nodeid: 7
ring0_addr: 127.0.0.1
}
}
`
    writeFileSync(path, (text || nodelist) + tail())
    return path
  }

  function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Child {
    child = new Child(process.execPath, [program, ...args, '-l', join(folder, 'pid')], {
      env: {
        PATH: process.env.PATH,
        NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
        COROSYNC_IPC_PREFIX: `corosync-test-${process.pid}-`,
        ...env,
      },
    })
    return child
  }

  it('forms a ring, logs the membership as the C daemon does, and leaves the ring on request', async () => {
    const daemon = run(corosync, ['-f', '-c', configuration()])
    await daemon.until(READY)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    const lines = daemon.stderr
      .split('\n')
      // Logged if a daemon was killed on this machine earlier.
      .filter(line => !line.includes('Removed stale connection files'))
      // Logged where the machine is busy.
      .filter(line => !/was not scheduled|executive is running again|pause detected/.test(line))
      .map(line => line.replace(/ (implementation|wire|took_ms)=.*/, ''))
    assert.deepEqual(lines, [
      'notice  [MAIN  ] Corosync Cluster Engine 3.1.7 starting up',
      'info    [MAIN  ] Corosync built-in features: systemd unencrypted udpu',
      'notice  [TOTEM ] Using the wire protocol of corosync 3.',
      lines.find(line => line.includes('executable and its libraries')),
      'notice  [SERV  ] Service engine loaded: corosync configuration map access [0]',
      'notice  [SERV  ] Service engine loaded: corosync configuration service [1]',
      'notice  [SERV  ] Service engine loaded: corosync cluster closed process group service v1.01 [2]',
      'notice  [SERV  ] Service engine loaded: corosync profile loading service [4]',
      'notice  [SERV  ] Service engine loaded: corosync resource monitoring service [6]',
      'warning [WD    ] Watchdog not enabled by configuration',
      'warning [WD    ] resource load_15min missing a recovery key.',
      'warning [WD    ] resource memory_used missing a recovery key.',
      'info    [WD    ] no resources configured.',
      'notice  [SERV  ] Service engine loaded: corosync watchdog service [7]',
      'notice  [SERV  ] Service engine loaded: corosync cluster quorum service v0.1 [3]',
      'info    [QB    ] server name: cmap',
      'info    [QB    ] server name: cfg',
      'info    [QB    ] server name: cpg',
      'info    [QB    ] server name: quorum',
      ...lines.filter(line => /Receive buffer|lock the ring's buffers/.test(line)),
      'notice  [TOTEM ] The network interface [127.0.0.1] is now up.',
      'notice  [QUORUM] Sync members[1]: 7',
      'notice  [QUORUM] Sync joined[1]: 7',
      'notice  [TOTEM ] A new membership (7.5) was formed. Members joined: 7',
      'notice  [TOTEM ] Membership explained: node 7 has started and forms a ring of its own.',
      'notice  [MAIN  ] Completed service synchronization, ready to provide service.',
      'notice  [MAIN  ] Node was shut down by a signal',
      'notice  [SERV  ] Unloading all Corosync service engines.',
      'notice  [SERV  ] Service engine unloaded: corosync configuration map access',
      'notice  [SERV  ] Service engine unloaded: corosync configuration service',
      'notice  [SERV  ] Service engine unloaded: corosync cluster closed process group service v1.01',
      'notice  [SERV  ] Service engine unloaded: corosync cluster quorum service v0.1',
      'notice  [SERV  ] Service engine unloaded: corosync profile loading service',
      'notice  [SERV  ] Service engine unloaded: corosync resource monitoring service',
      'notice  [SERV  ] Service engine unloaded: corosync watchdog service',
      'notice  [MAIN  ] Corosync Cluster Engine exiting normally',
      '',
    ])
    assert.equal(existsSync(join(folder, 'pid')), false)
  })

  it('runs a legacy configuration without packet security, and logs its protocol', async () => {
    const path = configuration(`totem {
version: 2
secauth: off
transport: udpu
interface {
member {
memberaddr: 127.0.0.1
}
member {
memberaddr: 127.0.0.2
}
ringnumber: 0
bindnetaddr: 127.0.0.1
mcastport: ${port}
}
}
service {
name: pacemaker
ver: 1
}
`)
    const daemon = run(corosync, ['-f', '-c', path])
    await daemon.until(READY)
    assert.match(daemon.stderr, /notice {2}\[TOTEM \] Using the wire protocol of corosync 1\.4\./)
    daemon.kill('SIGINT')
    assert.equal((await daemon.ended).code, 0)
  })

  it('exits with 21 when it cannot store its ring id', async () => {
    mkdirSync(join(folder, 'state', 'ringid_7'))
    const daemon = run(corosync, ['-f', '-c', configuration()])
    assert.equal((await daemon.ended).code, 21)
    assert.match(daemon.stderr, /error {3}\[MAIN {2}\] Unable to store new ring id in .*ringid_7/)
    assert.match(daemon.stderr, /Corosync Cluster Engine exiting with status 21 at daemon\.ts:\d+\.\n$/)
  })

  it('exits with 1 after several attempts when its port is in use', async () => {
    const other = dgram.createSocket('udp4')
    await new Promise<void>(resolve => other.bind(port, '127.0.0.1', resolve))
    try {
      const daemon = run(corosync, ['-f', '-c', configuration()])
      const end = await daemon.ended
      assert.equal(end.code, 1)
      assert.match(daemon.stderr, /Address already in use/)
    } finally {
      other.close()
    }
  })

  it('exits with 20 and suggests a fix when another daemon uses its socket names', async () => {
    const prefix = `corosync-test-taken-${process.pid}-`
    const other = net.createServer()
    // Every byte of an abstract name counts, and programs look for one that fills the address.
    await new Promise<void>(resolve => other.listen(`\0${prefix}cmap`.padEnd(108, '\0'), resolve))
    try {
      const daemon = run(corosync, ['-f', '-c', configuration()], { COROSYNC_IPC_PREFIX: prefix })
      assert.equal((await daemon.ended).code, 20)
      assert.match(
        daemon.stderr,
        /error {3}\[MAIN {2}\] Can't initialize IPC: .*Address already in use.*system\.ipc_prefix/,
      )
    } finally {
      other.close()
    }
  })

  it('shuts down cleanly if it is stopped during startup', async () => {
    const daemon = run(corosync, ['-f', '-c', configuration()])
    await daemon.until(/Using the wire protocol/)
    daemon.kill('SIGTERM')
    const { code, signal } = await daemon.ended
    assert.ok(code === 0 || signal === 'SIGTERM', `code ${code}, signal ${signal}`)
  })

  it('does not hang in process.exit while its protocol thread waits for the network', async () => {
    const daemon = run(rash, ['-f', '-c', configuration()], { ACT: 'exit' })
    await daemon.until(/acting/)
    assert.equal((await daemon.ended).code, 5)
  })

  for (const [act, words] of [
    ['throw', 'thrown by the test'],
    ['reject', 'rejected by the test'],
  ] as const) {
    it(`exits with 15 and dumps flight data when its main thread has an ${act === 'throw' ? 'uncaught exception' : 'unhandled rejection'}`, async () => {
      const daemon = run(rash, ['-f', '-c', configuration()], { ACT: act })
      await daemon.until(/acting/)
      assert.equal((await daemon.ended).code, 15)
      assert.match(daemon.stderr, new RegExp(`crit {4}\\[MAIN {2}\\] The main thread failed: ${words}\\n`))
      const [name = ''] = readdirSync(join(folder, 'state')).filter(each => each.startsWith('flight-'))
      const record = JSON.parse(readFileSync(join(folder, 'state', name), 'utf8'))
      assert.equal(record.error.message, words)
      assert.ok(record.heartbeat > 0)
    })
  }

  it('exits with 15 and dumps flight data when its protocol thread fails', async () => {
    const daemon = run(rash, ['-f', '-c', configuration()], { ACT: 'break' })
    assert.equal((await daemon.ended).code, 15)
    assert.match(daemon.stderr, /crit {4}\[MAIN {2}\] The executive died: Cannot read properties of undefined/)
    assert.match(daemon.stderr, /Flight record written to .*\n/)
    assert.match(daemon.stderr, /Corosync Cluster Engine exiting with status 15 at daemon\.js:\d+\.\n$/)
  })

  it('prints its version, and its usage for unknown options', async () => {
    const version = new Child(process.execPath, [corosync, '-v', '-x'])
    assert.equal((await version.ended).code, 0)
    assert.match(
      version.stdout,
      /^Corosync Cluster Engine, version '3\.1\.7'\nImplementation: corosync-ts \S+ on Node\.js v/,
    )
    const usage = new Child(process.execPath, [corosync, '-h'])
    assert.equal((await usage.ended).code, 1)
    assert.match(usage.stderr, /^corosync: invalid option -- 'h'\nusage:\n {8}-c {5}: Corosync config file path\.\n/)
    assert.equal(usage.stdout, '')
  })

  it('records ring traffic on request, and refuses to start if it cannot record', async () => {
    const trace = join(folder, 'trace')
    const daemon = run(corosync, ['-f', '-c', configuration(), '--record', trace])
    await daemon.until(READY)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    assert.match(daemon.stderr, /notice {2}\[MAIN {2}\] Recording the ring to .*trace\n/)
    const lines: string[] = []
    assert.equal(
      check([trace], line => lines.push(line), assert.fail),
      0,
    )
    assert.match(lines.join('\n'), /^engines of node 7\n/)
    assert.match(lines.join('\n'), /B1 +no invention +kept +[1-9]/)
    assert.match(readFileSync(trace, 'utf8'), /"event":"end","how":"left"\}\n$/)

    const refused = run(corosync, ['-f', '-c', configuration(), '--record', join(folder, 'none', 'trace')])
    assert.equal((await refused.ended).code, 15)
    assert.match(refused.stderr, /error {3}\[MAIN {2}\] Cannot record to .*none\/trace\. No such file or directory/)
  })

  it('keeps running when writing the traffic recording fails', async () => {
    const daemon = run(corosync, ['-f', '-c', configuration(), '--record', '/dev/full'])
    await daemon.until(READY)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    assert.equal(daemon.stderr.match(/Recording to \/dev\/full stopped\. No space left on device/g)?.length, 1)
  })

  it('validates a configuration file without starting', async () => {
    const test = run(corosync, ['-t', '-c', configuration()])
    assert.equal((await test.ended).code, 0)
    assert.equal(test.stderr, 'notice  [MAIN  ] Corosync Cluster Engine exiting normally\n')
  })
})
