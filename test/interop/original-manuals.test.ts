// The commands of docs/original-manuals.md, as printed, on two hosts without the development files of C corosync.

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Pacemaker } from '../support/testbed/pacemaker.js'
import { PageShell } from '../support/testbed/page-shell.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'
import { TrapManager } from '../support/tools/notifications.js'
import { blocksOf, exampleOf } from '../support/tools/page-examples.js'

const PAGE = 'docs/original-manuals.md'
const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const WAIT_MS = 60_000
const NODES = [1, 2]

/** A copy of the built project without src/, like the npm archive, so that make compiles only the C libraries. */
const SOURCE_TREE = `cd "${ROOT}"
  cp -r bin c conf docs examples man packaging scripts spec configure Makefile LICENSE NOTICE *.md package*.json "$tree"
  ln -s "$PWD/dist" "$PWD/node_modules" "$tree"`
/** The installed commands and libraries come before those of the distribution. */
const ENVIRONMENT = `export PATH=/usr/local/sbin:/usr/local/bin:$PATH
  export LIBRARY_PATH=/usr/local/lib NODE=${process.execPath} CFLAGS=-O0`

/** The commands that can be repeated until the cluster has settled, with their output. */
const OUTPUTS = {
  logging: /wire protocol of corosync 1\.4/,
  udpu: /ip\(192\.0\.2\.1\).*status=joined.*ip\(192\.0\.2\.2\).*status=joined/s,
  rings: /ring 0 active with no faults.*ring 1 active with no faults/s,
  quorum: /Nodes: +2\n.*Quorate: +Yes/s,
  cpg: /^node \d+, pid \d+: hello$/m,
  sam: /^instance 1 hangs\ninstance 2 has replaced it\n/,
  confdb: /^demo\.colour=blue$/m,
  amf: /active demo-n1 on n1/,
  pacemaker: /Online: \[ n1 n2 \].*Started n[12]/s,
  environment: /corosync\.conf\.example\.one-node/,
  ipv6: /corosync\.conf\.example\.udpu-ipv6/,
}

describe('the page for readers of the original manuals', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let shells: PageShell[]
  let first: PageShell
  const unused = new Set(blocksOf(PAGE).map(({ tag }) => tag))

  function example(tag: string): string {
    unused.delete(tag)
    return exampleOf(PAGE, tag)
  }
  const inTree = (script: string) => `${ENVIRONMENT}\ncd ../tree\n${script}`
  const onBoth = (script: string) => Promise.all(shells.map(shell => shell.run(inTree(script))))
  const save = (tag: string, file: string) => onBoth(`cat >${file} <<'END'\n${example(tag)}END`)

  /** Starts a command that runs until it is interrupted, and returns a function that interrupts it. */
  async function keepRunning(shell: PageShell, tag: string, output: RegExp): Promise<() => Promise<unknown>> {
    const program = shell.spawn(inTree(`exec setsid sh -ec '${example(tag)}'`))
    const hasPrinted = () => output.test(program.stdout) || undefined
    await until(`${output}`, WAIT_MS, hasPrinted, () => program.stdout + program.stderr)
    return () => {
      process.kill(-program.pid(), 'SIGINT')
      return program.exited
    }
  }

  before(async () => {
    testbed = await Testbed.create({ hosts: NODES.length, links: 2 })
    shells = await Promise.all(testbed.hosts.map(host => PageShell.create(host)))
    first = shells[0]!
    for (const shell of shells) {
      const { index } = shell.host
      await shell.run(`hostname n${index}
        ip address add 192.0.2.${index}/24 dev eth0
        ip address add 198.51.100.${index}/24 dev eth1
        ip address add 2001:db8::${index}/64 dev eth0 nodad
        mount -t tmpfs empty /usr/include/corosync
        rm -f /etc/init.d/corosync* /etc/default/corosync*`)
    }
    await first.run(`tree=${testbed.directory}/tree; mkdir "$tree"; ${SOURCE_TREE}`)
  })
  after(() => testbed?.down())

  it('installs, without the standard names while the compiler would also find those of C corosync', async () => {
    await first.run(inTree(example('install')))
    const second = shells[1]!
    await second.run('umount /usr/include/corosync')
    assert.match(await second.run(inTree('make install')), /left out .*cpg\.h.* because \/usr\/include\/corosync\//)
    await second.run('test ! -e /usr/local/include/corosync/corotypes.h; test ! -e /usr/local/lib/libcpg.so')
  })

  it('configures and starts two nodes', async () => {
    await save('configuration', '/etc/corosync/corosync.conf')
    await first.run(inTree(`${example('key')}cp -p /etc/corosync/authkey .`))
    await onBoth(`cp -p authkey /etc/corosync/\n${example('uidgid')}`)
    await save('amf-configuration', '/etc/corosync/amf.conf')
    await onBoth(example('start'))
    const pacemaker = new Pacemaker({ host: node => testbed.host(node), nodes: NODES, living: NODES })
    for (const node of NODES) await pacemaker.start(node)
  })

  for (const [tag, output] of Object.entries(OUTPUTS)) {
    it(`shows ${tag}`, async () => {
      let printed = ''
      const succeeds = async () => {
        const program = first.spawn(inTree(example(tag)))
        const code = await program.exited
        printed = program.stdout + program.stderr
        return (code === 0 && output.test(printed)) || undefined
      }
      await until(`${output}`, WAIT_MS, succeeds, () => printed)
    })
  }

  it('admits the user of uidgid.d, and no other', async () => {
    const connectAs = (user: string) =>
      `setpriv --reuid ${user} --regid nogroup --clear-groups /usr/sbin/corosync-cpgtool`
    await first.run(connectAs('www-data'))
    await assert.rejects(first.run(connectAs('daemon')))
  })

  it('sends a trap for a client, with the options in /etc/sysconfig', async () => {
    const { host } = first
    const manager = await TrapManager.start((...program) => host.spawn(...program), host.directory)
    await first.run(inTree(`${example('notifications')}corosync-objctl`))
    await until('a trap', WAIT_MS, () => manager.traps('public').find(trap => /^AppStatus .*objctl/.test(trap)))
  })

  it('continues from a checkpoint', async () => {
    const stopFirst = await keepRunning(first, 'checkpoints', /^saved 2/m)
    await stopFirst()
    const stopSecond = await keepRunning(first, 'checkpoints', /active after [1-9]/)
    await stopSecond()
  })

  it('measures EVS', async () => {
    const stop = await keepRunning(first, 'evs', /TP\/s/)
    await stop()
  })

  it('has no example that this test leaves out', () => assert.deepEqual([...unused], []))
})
