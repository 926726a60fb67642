// COROSYNC_DEFAULT_CONFIG_IFACE as a JavaScript module. Root is needed for a folder that no other user can write.

import assert from 'node:assert/strict'
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { CallClient } from '../../src/connection/call-protocol/client.js'
import { protectedPath, runConfigurationModule } from '../../src/daemon/configuration-module.js'
import { Child } from '../support/processes/child.js'
import { until, WAIT_MS } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip } from '../support/testbed/testbed.js'

const BIN = fileURLToPath(new URL('../../../bin/', import.meta.url))

describe("a JavaScript module that generates the daemon's configuration", { skip: interopSkip() }, () => {
  let folder: string
  before(() => {
    folder = mkdtempSync('/run/corosync-module-')
  })
  after(() => rmSync(folder, { recursive: true }))
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o644 })
    return join(folder, name)
  }

  it('is refused if another user can change it or any component of its path', async () => {
    const [file, inner, link] = [write('a.js', ''), join(folder, 'inner'), join(folder, 'link.js')]
    mkdirSync(inner, 0o755)
    symlinkSync('../a.js', join(inner, 'b.js'))
    symlinkSync(join(inner, 'b.js'), link)
    assert.equal(await protectedPath(link), file)
    await assert.rejects(protectedPath(inner), /not a regular file/)
    chmodSync(inner, 0o1757)
    await assert.rejects(protectedPath(link), /inner is writable/)
    chmodSync(file, 0o664)
    await assert.rejects(protectedPath(file), /a.js is writable/)
    chownSync(file, 61_001, 0)
    await assert.rejects(protectedPath(file), /belongs to user 61001/)
    symlinkSync('loop.js', join(folder, 'loop.js'))
    await assert.rejects(protectedPath(join(folder, 'loop.js')), /too many levels/)
  })

  it('returns the configuration text, or fails with the reason', async () => {
    const run = (code: string, ms?: number) => runConfigurationModule(write('run.cjs', code), {}, ms)
    assert.equal(
      await run('console.log(1); setInterval(() => {}, 99); module.exports = "ä".repeat(1e6)'),
      'ä'.repeat(1e6),
    )
    await assert.rejects(run('module.exports = async () => { throw new Error("down") }'), /threw Error: down/)
    await assert.rejects(run('module.exports = {}'), /a string, not object/)
    await assert.rejects(run('module.exports = "a".repeat(5e6)'), /more than 4 MiB/)
    await assert.rejects(run('for (;;);', 300), /did not finish within 0.3 s/)
  })

  it('is run by `corosync -t`, at daemon startup, and at each reload', async t => {
    const text = `totem {\nversion: 2\ntransport: udpu\ninterface {\nmcastport: ${await freePort()}\n}\n}
nodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\nsystem {\nstate_dir: ${folder}\nsched_rr: no\n}
logging {\nto_syslog: no\nMORE\n}\n`
    const supply = (more: string) => write('text.mjs', `export default () => \`${text.replace('MORE', more)}\``)
    supply('')
    const env = {
      COROSYNC_DEFAULT_CONFIG_IFACE: write('main.mjs', 'export { default } from "./text.mjs"'),
      COROSYNC_MAIN_CONFIG_FILE: write('corosync.conf', 'invalid {'),
      COROSYNC_IPC_PREFIX: `corosync-module-${process.pid}-`,
      COROSYNC_SERVICES_SOCKET: join(folder, 'services.sock'),
      SERVICES_OPTIONS: '--memory-only',
    }
    const run = (tool: string, ...args: string[]) => new Child(process.execPath, [BIN + tool, ...args], { env })
    const test = run('corosync', '-t')
    assert.equal((await test.ended).code, 0, test.stderr)
    assert.match(test.stderr, /corosync.conf exists but is not used: the configuration comes from \S+main.mjs/)
    const daemon = run('aisexec', '-f', '-l', join(folder, 'pid'))
    t.after(() => daemon.stop())
    await daemon.until(/Started the coordination server/)

    write('text.mjs', 'console.error("no database"); export default process.exit(0)')
    assert.notEqual((await run('corosync-cfgtool', '-R').ended).code, 0)
    await daemon.until(/Unable to reload .* exited with status 0; it printed: no database/)
    assert.equal((await run('corosync', '-t').ended).code, 8)

    supply('logger_subsys {\nsubsys: CKPT\ndebug: on\n}')
    assert.equal((await run('corosync-cfgtool', '-R').ended).code, 0)
    const client = new CallClient(env.COROSYNC_SERVICES_SOCKET)
    await until('a debug line of the server', WAIT_MS, async () => {
      await client.call('saCkptFinalize', { ckptHandle: 1n })
      return /debug +\[CKPT *\] saCkptFinalize returned 9/.exec(daemon.stderr) ?? undefined
    })
    client.close()
  })
})
