// The Debian package on a machine that has Debian's corosync: a copy of this one, whose changes lie in memory. It takes
// the place of the C engine, runs what it installs, and leaves configuration and state when it goes. Stand-ins
// play the packages of Proxmox VE, and an earlier package that had corosync.conf as a conffile.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { buildPackage } from '../support/packages/build-package.js'
import { MachineCopy } from '../support/packages/machine-copy.js'
import { type Host, interopSkip, Testbed, until } from '../support/testbed/testbed.js'
import { exampleOf } from '../support/tools/page-examples.js'
import { brokenLinks, pagesBelow } from '../support/tools/page-links.js'

const NOTIFIER = '/etc/init.d/corosync-notifyd'
const DPKG = ['dpkg', '--no-triggers', '--force-depends', '--force-confold']
const CONFIGURATION = '/etc/corosync/corosync.conf'
const SOCKET = '/run/corosync-services.sock'
const EXAMPLE = '/usr/lib/corosync-ts/conf/corosync.conf.example.one-node'

describe('the Debian package', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let host: Host
  let copy: MachineCopy
  let deb: string

  const run = (...command: string[]) => copy.run(...command)
  const succeeds = (...command: string[]) => copy.succeeds(...command)
  const isThere = (path: string) => copy.has(path)

  /** Installs a package that has only one conffile: `path`, as a copy of /conffile. */
  async function installStandIn(name: string, path: string, version = '0.0.1'): Promise<void> {
    const control = `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: test\nDescription: stand-in\n`
    const script = `cd $(mktemp -d); install -D /conffile ".$2"; mkdir -m 755 DEBIAN
      printf %s "$1" >DEBIAN/control; echo "$2" >DEBIAN/conffiles; dpkg-deb --build . /stand-in.deb`
    await succeeds('sh', '-ec', script, 'sh', control, path)
    await succeeds(...DPKG, '--install', '/stand-in.deb')
  }

  const install = () => succeeds(...DPKG, '--install', '/corosync-ts.deb')
  const purge = (...names: string[]) => succeeds(...DPKG, '--purge', ...names)

  before(async () => {
    testbed = await Testbed.create({ hosts: 1 })
    host = testbed.host(1)
    const [main, libs, dev] = buildPackage('deb', host.directory, '--libraries').split('\n')
    deb = main!
    copy = await MachineCopy.create(host, { '/corosync-ts.deb': deb, '/libs.deb': libs!, '/dev.deb': dev! })
    await succeeds('sh', '-c', `echo '# mine' >>${CONFIGURATION}`)
  })
  after(() => testbed?.down())

  it('has no broken links in its documentation', () => {
    const files = join(host.directory, 'files')
    const unpacked = spawnSync('dpkg-deb', ['--extract', deb, files], { encoding: 'utf8' })
    assert.equal(unpacked.status, 0, unpacked.stderr)
    const documents = join(files, 'usr/share/doc/corosync-ts')
    const pages = pagesBelow(documents)
    assert.ok(pages.length > 20)
    for (const page of pages) assert.deepEqual(brokenLinks(documents, page), [], page)
  })

  it('replaces the C corosync package, and leaves the configuration unchanged', async () => {
    await install()
    assert.match(await succeeds('corosync', '-v'), /^Implementation: corosync-ts /m)
    assert.match(await succeeds('dpkg', '-s', 'corosync'), /^Status: install ok config-files$/m)
    assert.equal(await succeeds('tail', '-n', '1', CONFIGURATION), '# mine\n')
  })

  it("has upstream's copyright notice", () => {
    // Containers often exclude /usr/share/doc from installation.
    const copyright = readFileSync(join(host.directory, 'files/usr/share/doc/corosync-ts/copyright'), 'utf8')
    assert.match(copyright, /corosync-ts authors.*MontaVista Software, Inc\..*Red Hat, Inc\./s)
  })

  it('keeps the configuration, state, logs and enabled units when the replaced corosync package is purged', async () => {
    const state = 'mkdir services-a; echo map >services-a/log; echo marker >marker-services-a'
    await succeeds('sh', '-ec', `cd /var/lib/corosync; ${state}`)
    const list = 'grep -r . /var/lib/corosync/*services-*; find /var/log/corosync /etc/rc2.d /etc/systemd/system | sort'
    const postrm = '/var/lib/dpkg/info/corosync.postrm'
    const guarded = await succeeds('cat', postrm)
    // An upgrade from a version that did not protect the state has the same result as the first installation.
    await succeeds('sed', '-i', '/corosync-ts/d', postrm)
    await install()
    assert.equal(await succeeds('cat', postrm), guarded)
    const files = await succeeds('sh', '-ec', list)
    await purge('corosync')
    assert.equal((await run('dpkg', '-s', 'corosync')).code, 1)
    assert.equal(await succeeds('tail', '-n', '1', CONFIGURATION), '# mine\n')
    assert.equal(await succeeds('sh', '-ec', list), files)
    await succeeds('sh', '-c', 'rm -r /var/lib/corosync/*services-*')
  })

  it('has unit files that systemd accepts', async () => {
    for (const unit of [
      'corosync.service',
      'corosync-notifyd.service',
      'corosync-services.service',
      'corosync-node.service',
    ]) {
      const path = (await succeeds('dpkg', '-L', 'corosync-ts')).split('\n').find(line => line.endsWith(`/${unit}`))
      assert.equal(await succeeds('systemd-analyze', 'verify', '--man=no', path ?? unit), '')
    }
  })

  it('has every entry point that package.json exports', async () => {
    const script = `cd /usr/lib/corosync-ts; ls $(grep -o '[.]/dist/[^"]*' package.json)
      node -e "for (const name of ['', '/sa', '/testing', '/client']) require('corosync-ts' + name)"`
    await succeeds('sh', '-ec', script)
  })

  it('shows modules and line numbers in stack traces', async () => {
    const failing = `require('/usr/lib/corosync-ts/bin/start.cjs')(['cli/corosync'], ({ main }) =>
      main(null).catch(error => console.log(error.stack)))`
    assert.match(await succeeds('node', '-e', failing), /at Object.parseCommandLine \(file:.*\/src\/.*\.ts:\d+:\d+\)/)
  })

  it('starts no daemon if startup is disabled, and reports that it is disabled', async () => {
    await succeeds('sed', '-i', 's/^START=.*/START=no/', '/etc/default/corosync')
    assert.match(await succeeds('/etc/init.d/corosync', 'start'), /not started: \/etc\/default\/corosync says START=no/)
    assert.equal((await run('/etc/init.d/corosync', 'status')).code, 3)
  })

  it('does not start corosync-notifyd without the daemon, and reports why', async () => {
    const { code, stderr } = await run(NOTIFIER, 'start')
    assert.deepEqual({ code, stderr }, { code: 1, stderr: 'corosync-notifyd needs a running corosync\n' })
  })

  it('runs a one-node cluster with the packaged configuration', async () => {
    await succeeds('cp', EXAMPLE, CONFIGURATION)
    await succeeds('sed', '-i', 's/^START=.*/START=yes/', '/etc/default/corosync')
    await succeeds('/etc/init.d/corosync', 'start')
    assert.match(await succeeds('corosync-cfgtool', '-s'), /^Local node ID 1, transport knet$/m)
    assert.match(await succeeds('corosync-quorumtool'), /^Quorate: {10}Yes$/m)
    const pid = (await succeeds('cat', '/run/corosync.pid')).trim()
    // Other tests run daemons too, so only this daemon and its children count.
    const family = [pid, ...(await run('pgrep', '-P', pid)).stdout.split('\n')]
    for (const finder of [['pidof'], ['pgrep', '-x']]) {
      const found = (await succeeds(...finder, 'corosync')).trim().split(/\s+/)
      assert.deepEqual(
        found.filter(each => family.includes(each)),
        [pid],
        finder[0],
      )
    }
    // Rename the log and have it reopened, as logrotate does.
    await succeeds('mv', '/var/log/corosync/corosync.log', '/var/log/corosync/corosync.log.1')
    await succeeds('corosync-cfgtool', '-L')
    assert.ok(await isThere('/var/log/corosync/corosync.log'))
  })

  it('starts, restarts and stops corosync-notifyd with its init script', async () => {
    const pid = async () => (await succeeds('cat', '/run/corosync-notifyd.pid')).trim()
    await succeeds('sh', '-c', `echo 'OPTIONS="-l -n"' >/etc/default/corosync-notifyd`)
    await succeeds(NOTIFIER, 'start')
    const first = await pid()
    assert.match(await succeeds('ps', '-o', 'args=', first), /corosync-notifyd -f -l -n$/m)
    await succeeds(NOTIFIER, 'start')
    assert.equal(await pid(), first)
    await succeeds('sh', '-c', `mkdir -p /etc/sysconfig; echo 'OPTIONS="-n -l"' >/etc/sysconfig/corosync-notifyd`)
    await succeeds(NOTIFIER, 'restart')
    assert.match(await succeeds('ps', '-o', 'args=', await pid()), /corosync-notifyd -f -n -l$/m)
    await succeeds('rm', '/etc/sysconfig/corosync-notifyd')
    await succeeds(NOTIFIER, 'status')
    await succeeds(NOTIFIER, 'stop')
    assert.equal((await run(NOTIFIER, 'status')).code, 3)
  })

  it('includes an Augeas lens that can edit the configuration', async () => {
    await succeeds('cp', CONFIGURATION, '/before')
    await succeeds('augparse', '/usr/share/augeas/lenses/tests/test_corosync.aug')
    await succeeds('sh', '-ec', exampleOf('docs/how-to/install.md', 'augeas'))
    assert.match(await succeeds('corosync', '-t', '-v'), /token\b.*5000/)
    await succeeds('mv', '/before', CONFIGURATION)
  })

  it('creates a key with ais-keygen, and warns if the daemon would read a different key file', async () => {
    await succeeds('rm', '-f', '/etc/corosync/authkey')
    assert.equal((await run('ais-keygen')).stderr, '')
    assert.equal(await succeeds('stat', '-c', '%a %s', '/etc/ais/authkey'), '400 128\n')
    await succeeds('cp', '/etc/ais/authkey', '/etc/corosync/')
    assert.match((await run('ais-keygen')).stderr, /prefers \/etc\/corosync\/authkey/)
    await succeeds('rm', '-r', '/etc/ais', '/etc/corosync/authkey')
  })

  it('runs the coordination server once the C libraries are installed', async () => {
    const pid = await succeeds('cat', '/run/corosync.pid')
    assert.equal(await isThere(SOCKET), false)
    // The real invoke-rc.d starts nothing in a changed root.
    await succeeds(
      'sh',
      '-c',
      `mkdir /stand-in; echo 'exec /etc/init.d/$2 $3' | install /dev/stdin /stand-in/invoke-rc.d`,
    )
    await succeeds('env', `PATH=/stand-in:${process.env.PATH}`, ...DPKG, '--install', '/libs.deb', '/dev.deb')
    const provided = await succeeds('dpkg-query', '--control-show', 'corosync-ts-libs', 'shlibs')
    assert.match(provided, /^libcorosync-ts-cpg 1 /m)
    assert.doesNotMatch(provided, /^lib(cpg|quorum|votequorum|confdb|sam|cfg|corosync_common) /m)
    const files = await succeeds('dpkg-query', '--listfiles', 'corosync-ts-libs', 'corosync-ts-dev')
    assert.doesNotMatch(files, /\/include\/corosync\/(cpg|sam|corotypes)\.h$|(?<!\/corosync-ts.*)\/lib(cpg|sam)\.so/m)
    assert.equal(await succeeds(await copy.buildSaClient()), '1')
    assert.match(await copy.runCpgClient('ours'), /^1\s.*\/corosync-ts\/libcorosync-ts-cpg\.so\.1/s)
    assert.match(await copy.runCpgClient('stock'), /^1\s.*-gnu\/libcpg\.so\.4/s)
    assert.equal(await succeeds('cat', '/run/corosync.pid'), pid)
    await purge('corosync-ts-dev', 'corosync-ts-libs')
    await succeeds('/etc/init.d/corosync', 'stop')
    assert.equal(await isThere(SOCKET), false)
    await succeeds('rm', '/var/log/corosync/corosync-services.out')
  })

  it('has aisexec start the coordination server before the availability agent, and stop them in reverse order', async () => {
    const log = () => succeeds('cat', '/var/log/corosync/corosync.log')
    const logged = (line: RegExp) => until(`${line}`, 60_000, async () => line.exec(await log()) ?? undefined)
    await succeeds('sh', '-c', `{ cat ${EXAMPLE}; printf 'amf {\nmode: enabled\n}\n'; } >/ais.conf`)
    await succeeds('env', 'SERVICES_OPTIONS=--mode 600', 'aisexec', '-c', '/ais.conf')
    const [, pid] = await logged(/Started the coordination server\. pid=(\d+).*Started the agent/s)
    await succeeds('kill', '-KILL', pid!)
    await logged(/server exited on SIGKILL.*Started the coordination server/s)
    assert.equal(await succeeds('stat', '-c', '%a', SOCKET), '600\n')
    await succeeds('/etc/init.d/corosync', 'stop')
    assert.match(await log(), /availability manager exited.*coordination server exited with status 0/s)
    await succeeds('sh', '-c', 'rm -r /var/lib/corosync/*services-*')
  })

  it('runs the coordination server if it is enabled, and stops it before the daemon', async () => {
    await succeeds('sed', '-i', 's/^START_SERVICES=.*/START_SERVICES=yes/', '/etc/default/corosync')
    await succeeds('/etc/init.d/corosync', 'start')
    assert.equal(await succeeds('corosync-services', '--ready'), 'ready\n')
    await succeeds('/etc/init.d/corosync', 'restart')
    assert.equal(await succeeds('corosync-services'), 'there is no shared state\nstorage: on disk\n')
    // A server that loses its daemon logs an error. Warnings depend on the speed of the disk.
    const log = await succeeds('grep', '-v', ': warning: .*disk', '/var/log/corosync/corosync-services.out')
    assert.match(log, /^(serves programs at .*\n){2}$/)
  })

  it('preserves the configuration, state and log when it is removed', async () => {
    const files = (await succeeds('dpkg', '-L', 'corosync-ts')).trim().split('\n')
    const programs = files.filter(path => /^\/usr\/s?bin\/./.test(path))
    assert.ok(programs.length > 5, files.join(' '))
    // Debian's tools start and stop nothing in a changed root, which is why this one has to be stopped by hand.
    await succeeds('/etc/init.d/corosync', 'stop')
    await succeeds(...DPKG, '--remove', 'corosync-ts')
    for (const path of [...programs, '/usr/lib/corosync-ts', '/usr/share/doc/corosync-ts']) {
      assert.equal(await isThere(path), false, path)
    }
    for (const path of [CONFIGURATION, '/etc/default/corosync', '/var/lib/corosync/ringid_1']) {
      assert.ok(await isThere(path), path)
    }
  })

  it('deletes the configuration, state and log on purge, if the configuration is still the example', async () => {
    await succeeds(...DPKG, '--purge', 'corosync-ts')
    for (const path of [CONFIGURATION, '/etc/default/corosync', '/var/lib/corosync']) {
      assert.equal(await isThere(path), false, path)
    }
  })

  it('creates the example configuration on a host that never had corosync, and never discards edits to it', async () => {
    await install()
    assert.match(await succeeds('sh', '-c', 'echo /etc/rc2.d/*corosync-notifyd'), /^\S+\/K\d+corosync-notifyd\n$/)
    await succeeds('cp', EXAMPLE, '/conffile')
    await succeeds('cmp', EXAMPLE, CONFIGURATION)
    await succeeds('sed', '-i', 's/: example/: production/', CONFIGURATION)
    await purge('corosync-ts')
    assert.match(await succeeds('cat', CONFIGURATION), /cluster_name: production/)
    assert.equal(await succeeds('dpkg-divert', '--list', CONFIGURATION), '')
  })

  it('keeps a configuration that an earlier package owned, through an upgrade and a purge', async () => {
    await installStandIn('corosync-ts', CONFIGURATION)
    await succeeds(...DPKG, '--unpack', '/corosync-ts.deb')
    assert.ok(await isThere(CONFIGURATION))
    await succeeds(...DPKG, '--configure', 'corosync-ts')
    await purge('corosync-ts')
    assert.match(await succeeds('cat', CONFIGURATION), /cluster_name: production/)
  })

  describe('with a file that knet would now encrypt,', () => {
    const CALLS = '/service-calls'
    const silent = `sed 's/127.0.0.1/10.77.0.1/' /conffile >${CONFIGURATION}`

    /** Installs the package, and returns its output and the actions that it has requested for the daemon. */
    async function upgrade(): Promise<{ output: string; actions: string }> {
      await succeeds('sh', '-c', `: >${CALLS}`)
      const output = await succeeds(
        'env',
        `PATH=/recorders:${process.env.PATH}`,
        ...DPKG,
        '--install',
        '/corosync-ts.deb',
      )
      const calls = (await succeeds('cat', CALLS)).split('\n').filter(line => /corosync(\.service| )/.test(line))
      return { output, actions: calls.map(line => /(re)?start/.exec(line)?.[0]).join() }
    }

    before(async () => {
      const script = `mkdir /recorders; cd /recorders; echo 'echo "$*" >>${CALLS}' | install /dev/stdin invoke-rc.d
        cp invoke-rc.d deb-systemd-invoke; echo : | install /dev/stdin systemctl`
      await succeeds('sh', '-ec', script)
    })

    for (const init of ['init scripts', 'systemd']) {
      it(`restarts no daemon of an earlier release through ${init} until the printed line is set`, async t => {
        if (init === 'systemd') await succeeds('mkdir', '-p', '/run/systemd/system')
        t.after(() => succeeds('rm', '-rf', '/run/systemd/system'))
        await installStandIn('corosync-ts', '/etc/default/corosync')
        await succeeds('sh', '-ec', `: >/etc/default/corosync; ${silent}`)
        for (const attempt of [1, 2]) {
          const { output, actions } = await upgrade()
          assert.match(output, /no encryption\n.*aes256.*\n {2}secauth: off\n.*NOT started/s)
          assert.equal(actions, '', `attempt ${attempt}`)
        }
        await succeeds('sh', '-ec', exampleOf('docs/how-to/migrate.md', 'secauth-off'))
        assert.equal((await upgrade()).actions, 'restart')
        // This release encrypts by default already.
        await succeeds('sh', '-ec', silent)
        assert.equal((await upgrade()).actions, 'restart')
        await purge('corosync-ts')
      })
    }

    it('starts no daemon in place of corosync 3.1, but does in place of 3.2.0', async () => {
      for (const [version, actions] of [
        ['3.1.9-2', ''],
        ['3.2.0-1', 'start'],
      ]) {
        await installStandIn('corosync', '/etc/default/corosync', version)
        await succeeds('sh', '-ec', `: >/etc/default/corosync; ${silent}`)
        assert.equal((await upgrade()).actions, actions, version)
        await purge('corosync-ts', 'corosync')
      }
    })
  })

  it('creates no configuration on a host that already had corosync without a configuration', async () => {
    await succeeds('rm', CONFIGURATION)
    await installStandIn('corosync', '/etc/default/corosync')
    assert.match(await install(), /does not start until \/etc\/corosync\/corosync\.conf exists/)
    assert.equal(await isThere(CONFIGURATION), false)
    await purge('corosync-ts', 'corosync')
  })

  it('creates no configuration on Proxmox VE, and retires the example configuration of an earlier package', async () => {
    await installStandIn('pve-cluster', '/etc/default/pve-cluster')
    await install()
    assert.equal(await isThere(CONFIGURATION), false)
    await purge('corosync-ts')
    await installStandIn('corosync-ts', CONFIGURATION)
    await install()
    assert.equal(await isThere(CONFIGURATION), false)
    await succeeds('cmp', EXAMPLE, `${CONFIGURATION}.dpkg-bak`)
  })
})
