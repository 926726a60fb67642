import assert from 'node:assert/strict'
import { chmodSync, chownSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { UnixReceiver } from '../../support/daemon/unix-receiver.js'
import { Child } from '../../support/processes/child.js'
import { eventually, until, WAIT_MS } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

const COROSYNC = fileURLToPath(new URL('../../../../bin/corosync', import.meta.url))
const SCRIPTED = fileURLToPath(new URL('../../support/daemon/scripted-corosync.js', import.meta.url))
const isRoot = process.geteuid?.() === 0
const NOBODY = 65534
const ENVIRONMENT = {
  PATH: process.env.PATH,
  NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
  COROSYNC_IPC_PREFIX: `corosync-start-${process.pid}-`,
}

let folder: string
let children: Child[]

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'corosync-start-'))
  mkdirSync(join(folder, 'state'))
  children = []
})

afterEach(async () => {
  for (const child of children) await child.stop()
  rmSync(folder, { recursive: true })
})

interface Parts {
  readonly totem?: string
  readonly stateDir?: string
  readonly system?: string
  readonly logging?: string
}

function configuration(parts: Parts = {}): string {
  const path = join(folder, 'corosync.conf')
  writeFileSync(
    path,
    `totem {
version: 2
transport: udpu
${parts.totem ?? ''}
}
nodelist {
node {
nodeid: 7
ring0_addr: 127.0.0.1
}
}
system {
state_dir: ${parts.stateDir ?? join(folder, 'state')}
${parts.system ?? ''}
}
logging {
to_syslog: no
timestamp: off
${parts.logging ?? ''}
}
`,
  )
  return path
}

interface RunOptions {
  readonly env?: NodeJS.ProcessEnv
  readonly uid?: number
  readonly script?: string
  readonly program?: string
}

/** With a lock file of its own unless the arguments name one. */
function run(args: readonly string[], { env = {}, uid, script = 'obey', program = SCRIPTED }: RunOptions = {}): Child {
  const lock = args.includes('-l') || uid !== undefined ? [] : ['-l', join(folder, 'pid')]
  const child = new Child(process.execPath, [program, ...args, ...lock], {
    env: { ...ENVIRONMENT, SCRIPT: script, ...env },
    cwd: folder,
    ...(uid === undefined ? {} : { uid, gid: uid }),
  })
  children.push(child)
  return child
}

async function refused(
  args: readonly string[],
  options: RunOptions = {},
): Promise<{ code: number | null; text: string }> {
  const child = run(['-f', ...args], { ...options, program: COROSYNC })
  const { code } = await child.ended
  return { code, text: child.stderr }
}

describe('a starting daemon', { skip: unless('binding') }, () => {
  it('logs its version, features and protocol, locks its pid file and becomes ready', async () => {
    const path = configuration()
    const notify = new UnixReceiver(join(folder, 'notify'))
    const daemon = run(['-f', '-c', path], { env: { NOTIFY_SOCKET: join(folder, 'notify') } })
    await daemon.until(/Service engine loaded/)
    const [first, second, third, fourth] = daemon.stderr.split('\n')
    assert.match(
      first ?? '',
      /^notice {2}\[MAIN {2}\] Corosync Cluster Engine 3\.1\.7 starting up implementation=corosync-ts version=\S+ node=\S+$/,
    )
    assert.match(second ?? '', /^info {4}\[MAIN {2}\] Corosync built-in features: /)
    assert.match(third ?? '', /^notice {2}\[TOTEM \] .* wire=3 transport=udpu nodeid=7$/)
    assert.match(fourth ?? '', /executable and its libraries/)
    assert.equal(readFileSync(join(folder, 'pid'), 'utf8'), `${daemon.process.pid}\n`)
    assert.equal(readFileSync(`/proc/${daemon.process.pid}/comm`, 'utf8'), 'corosync\n')
    assert.match(readFileSync(`/proc/${daemon.process.pid}/cmdline`, 'utf8'), /corosync\.conf/)
    const notifications: string[] = []
    await eventually('a notification', () => notifications.push(...notify.take()) > 0)
    assert.deepEqual(notifications, ['READY=1'])
    notify.close()
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    assert.equal(existsSync(join(folder, 'pid')), false)
  })

  it('sends heartbeats to the service manager while its protocol thread runs', async () => {
    const notify = new UnixReceiver(join(folder, 'notify'))
    const env = { NOTIFY_SOCKET: join(folder, 'notify'), WATCHDOG_USEC: '100000' }
    const daemon = run(['-f', '-c', configuration()], { env, script: 'stall' })
    await eventually(() => notify.take().includes('WATCHDOG=1'))
    await daemon.until(/Corosync main process was not scheduled/)
    // A busy machine can cause that warning before the scripted stall.
    await eventually('the notifications to stop', () => delay(500).then(() => notify.take().length === 0))
    notify.close()
  })

  it('reads the configuration file named in the environment, unless -c overrides it', async () => {
    const path = configuration()
    const env = { COROSYNC_MAIN_CONFIG_FILE: path }
    const daemon = run(['-f'], { env })
    await daemon.until(/nodeid=7/)
    daemon.kill('SIGTERM')
    await daemon.ended
    const { code, text } = await refused(['-c', '/nonexistent/corosync.conf'], { env })
    assert.equal(code, 8)
    assert.match(text, /^Can't read file \/nonexistent\/corosync\.conf: No such file or directory\n/)
  })

  it('requires absolute paths if the working directory is deleted, and reports that in one line', async () => {
    const path = configuration()
    const lost = join(folder, 'lost')
    const fromLost = (program: string, ...args: string[]) => {
      mkdirSync(lost)
      const child = new Child(
        '/bin/sh',
        ['-c', 'cd lost && rmdir ../lost && exec "$@"', 'sh', process.execPath, program, ...args],
        {
          env: { ...ENVIRONMENT, SCRIPT: 'obey' },
          cwd: folder,
        },
      )
      children.push(child)
      return child
    }
    const daemon = fromLost(SCRIPTED, '-f', '-c', path, '-l', join(folder, 'pid'))
    await daemon.until(/Service engine loaded/)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    const refused = fromLost(COROSYNC, '-f', '-c', path, '-l', 'pid')
    assert.equal((await refused.ended).code, 8)
    assert.equal(refused.stderr, "Can't find pid: the current directory is not readable: No such file or directory\n")
    const logging = fromLost(COROSYNC, '-f', '-c', configuration({ logging: 'logfile: log' }))
    assert.equal((await logging.ended).code, 7)
    assert.match(logging.stderr, /^parse error in config: Can't open logfile 'log' for reason: No such file/)
  })

  it('exits if another daemon is running', async () => {
    const path = configuration()
    const first = run(['-f', '-c', path])
    await first.until(/Service engine loaded/)
    const { code, text } = await refused(['-c', path])
    assert.equal(code, 18)
    assert.match(text, /error {3}\[MAIN {2}\] Another Corosync instance is already running\.\n/)
    assert.match(text, /Corosync Cluster Engine exiting with status 18 at start\.ts:\d+\.\n$/)
    first.kill('SIGKILL')
    await first.ended
    // The lock went with the process, though the file stays.
    assert.equal(existsSync(join(folder, 'pid')), true)
    const next = run(['-f', '-c', path])
    await next.until(/Service engine loaded/)
  })

  it('writes to its log file after changing to the state directory', async () => {
    const daemon = run(['-f', '-c', configuration({ logging: 'to_logfile: yes\nlogfile: log' })])
    await daemon.until(/Service engine loaded/)
    const lines = readFileSync(join(folder, 'log'), 'utf8').split('\n')
    assert.match(lines[0] ?? '', /^\[\d+\] \S+ corosyncnotice {2}\[MAIN {2}\] Corosync Cluster Engine/)
  })
})

describe('a daemon that fails to start', { skip: unless('binding') }, () => {
  it('exits with 8 for a syntax error, and reports its location', async () => {
    const path = join(folder, 'bad.conf')
    writeFileSync(path, 'totem {\n junk\n}\n')
    const { code, text } = await refused(['-c', path])
    assert.equal(code, 8)
    assert.ok(
      text.startsWith(`parser error: ${path}:2:2: Line is not opening or closing section or key value\n    help: `),
      text,
    )
  })
  it('exits with 8 for an invalid value, and reports it in the log format', async () => {
    const { code, text } = await refused(['-c', configuration({ totem: 'token: 10' })])
    assert.equal(code, 8)
    assert.match(
      text,
      /\nerror {3}\[MAIN {2}\] parse error in config: The token timeout parameter \(10 ms\) may not be less than \(30 ms\)\.\n/,
    )
    assert.match(
      text,
      /\nerror {3}\[MAIN {2}\] {5}\S+corosync\.conf:4:\d+: totem\.token\nerror {3}\[MAIN {2}\] {5}help: /,
    )
    assert.match(text, /exiting with status 8 at start\.ts:\d+\.\n$/)
  })
  it('exits with 7 for an invalid logging section', async () => {
    const { code, text } = await refused(['-c', configuration({ logging: 'timestamp: sometimes' })])
    assert.equal(code, 7)
    assert.match(text, /^parse error in config: unknown value for timestamp\.\n/)
  })
  it('exits with 7 for an unusable log file', async () => {
    const { code, text } = await refused(['-c', configuration({ logging: 'logfile: /nonexistent/x' })])
    assert.equal(code, 7)
    assert.match(
      text,
      /^parse error in config: Can't open logfile '\/nonexistent\/x' for reason: No such file or directory \(2\)\.\n/,
    )
  })
  it('exits with 16 if the state directory is missing', async () => {
    const { code, text } = await refused(['-c', configuration({ stateDir: '/nonexistent' })])
    assert.equal(code, 16)
    assert.match(
      text,
      /error {3}\[MAIN {2}\] Cannot chdir to state directory \/nonexistent\. No such file or directory\n/,
    )
  })
  it('exits with 16 if the state directory is not writable, and names the setting', async () => {
    const locked = join(folder, 'locked')
    mkdirSync(locked)
    chmodSync(locked, 0o555)
    chmodSync(folder, 0o755)
    const path = configuration({ stateDir: locked })
    const { code, text } = await refused(['-c', path, '-l', join(folder, 'pid')], isRoot ? { uid: NOBODY } : {})
    assert.equal(code, 16)
    assert.match(
      text,
      /Cannot write to state directory \S+\. Permission denied\. Set system\.state_dir to choose another one\.\n/,
    )
  })
  it('exits with 17 for an unusable lock file', async () => {
    const { code, text } = await refused(['-c', configuration(), '-l', '/nonexistent/pid'])
    assert.equal(code, 17)
    assert.match(
      text,
      /Corosync Executive couldn't create lock file\. path=\/nonexistent\/pid reason=No such file or directory\n/,
    )
  })
  it('exits with 8 for a value that it cannot apply, and names the key', async () => {
    const { code, text } = await refused(['-c', configuration({ system: 'priority: high' })])
    assert.equal(code, 8)
    assert.match(text, /error {3}\[MAIN {2}\] Priority value high is invalid\n.*: system\.priority\n/)
  })
  it('exits with 8 for an invalid priority in -P', async () => {
    const { code, text } = await refused(['-c', configuration(), '-P', 'foo'])
    assert.equal(code, 8)
    assert.match(text, /error {3}\[MAIN {2}\] Priority value foo is invalid\n/)
  })
})

describe('a daemon of an unprivileged user', { skip: unless('binding') }, () => {
  it('falls back to a lock file in the state directory, and logs that', async () => {
    chmodSync(folder, 0o755)
    if (isRoot) chownSync(join(folder, 'state'), NOBODY, NOBODY)
    const path = configuration()
    const own = join(folder, 'state', 'corosync.pid')
    const daemon = run(['-f', '-c', path], { uid: isRoot ? NOBODY : (process.getuid?.() ?? 0) })
    await daemon.until(/Service engine loaded/)
    assert.match(
      daemon.stderr,
      /notice {2}\[MAIN {2}\] Cannot create lock file \/var\/run\/corosync\.pid: Permission denied\. Using \S+\/state\/corosync\.pid instead\.\n/,
    )
    assert.equal(readFileSync(own, 'utf8'), `${daemon.process.pid}\n`)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
    assert.equal(existsSync(own), false)
  })
})

describe('starting the daemon in the background', { skip: unless('binding') }, () => {
  const logged = 'to_logfile: yes\nlogfile: log'

  it('exits with 0, and the daemon continues in its own session', async () => {
    const parent = run(['-c', configuration({ logging: logged })])
    assert.equal((await parent.ended).code, 0)
    assert.match(parent.stderr, /Corosync Cluster Engine 3\.1\.7 starting up/)
    const pid = await backgroundPid()
    try {
      // Fields behind the name: state, parent, group, session.
      const session = readFileSync(`/proc/${pid}/stat`, 'utf8')
        .replace(/^.*\) /, '')
        .split(' ')[3]
      assert.equal(session, String(pid))
      const log = readFileSync(join(folder, 'log'), 'utf8')
      assert.equal(log.match(/starting up/g)?.length, 1)
    } finally {
      process.kill(pid, 'SIGTERM')
    }
    await eventually('the background process to exit', () => !existsSync(join(folder, 'pid')))
  })

  it('exits with the status of a configuration error before it detaches', async () => {
    const parent = run(['-c', configuration({ system: 'priority: high' })], { program: COROSYNC })
    assert.equal((await parent.ended).code, 8)
  })

  function backgroundPid(): Promise<number> {
    return until('the background process', WAIT_MS, () => {
      const text = existsSync(join(folder, 'pid')) ? readFileSync(join(folder, 'pid'), 'utf8') : ''
      const isUp = text.endsWith('\n') && /Service engine loaded/.test(readFileSync(join(folder, 'log'), 'utf8'))
      return isUp ? Number(text) : undefined
    })
  }
})
