// The rpm on a copy of this machine, with the real rpm, dnf and zypper. The distribution is not RHEL or SUSE: stand-ins
// play their packages of corosync, Pacemaker and Node.js, and systemd does not run.

import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { buildPackage } from '../support/packages/build-package.js'
import { MachineCopy } from '../support/packages/machine-copy.js'
import { interopSkip, Testbed, until } from '../support/testbed/testbed.js'

const LINT_SETTINGS = fileURLToPath(new URL('../../../packaging/rpm/rpmlint.toml', import.meta.url))
const CONFIGURATION = '/etc/corosync/corosync.conf'
const DEFAULTS = '/etc/sysconfig/corosync'
const DNF = ['dnf', '--assumeyes', '--releasever=9', '--setopt=reposdir=/nonexistent']
const ZYPPER = ['zypper', '--non-interactive', '--no-refresh']

describe('the RPM package', { skip: interopSkip() }, () => {
  let testbed: Testbed
  let copy: MachineCopy
  /** The path of the package in the copy. */
  let rpm: string
  let libraries: string[]

  /** Builds /NAME.rpm, whose files are empty configuration files. */
  async function buildStandIn(
    name: string,
    version: string,
    tags: string[],
    files: string[] = [],
    scripts: string[] = [],
  ): Promise<void> {
    const spec = [
      `Name: ${name}\nVersion: ${version}\nRelease: 1\nSummary: stand-in\nLicense: MIT`,
      ...tags,
      '%description\n%install',
      ...files.map(file => `install -D -m 644 /dev/null %{buildroot}${file}`),
      ...scripts,
      '%files',
      ...files.map(file => (file.startsWith('/etc/') ? `%config(noreplace) ${file}` : file)),
    ].join('\n')
    const script = `echo "$1" >/stand-in.spec
      rpmbuild -bb -D '_rpmdir /' -D '_rpmfilename ${name}.rpm' -D '__os_install_post %{nil}' /stand-in.spec`
    await copy.succeeds('sh', '-ec', script, 'sh', spec)
  }

  async function installed(): Promise<string[]> {
    return (await copy.succeeds('rpm', '-qa', '--queryformat', '%{NAME}\\n')).trim().split('\n').sort()
  }

  before(async () => {
    testbed = await Testbed.create({ hosts: 1 })
    const host = testbed.host(1)
    const built = buildPackage('rpm', host.directory, '--libraries').split('\n')
    const files = Object.fromEntries(built.map(path => [`/${basename(path)}`, path]))
    rpm = Object.keys(files)[0]!
    libraries = Object.keys(files).slice(1)
    copy = await MachineCopy.create(host, { ...files, '/rpmlint.toml': LINT_SETTINGS })
    await copy.succeeds('dpkg', '--no-triggers', '--force-depends', '--purge', 'corosync', 'corosync-notifyd')
    // Debian's rpm keeps its database in the home directory, where dnf and zypper do not look.
    await copy.succeeds('sh', '-c', 'mkdir -p /etc/rpm; echo "%_dbpath /var/lib/rpm" >/etc/rpm/macros')
    const needs = (await copy.succeeds('rpm', '-qp', '--requires', rpm, ...libraries)).split('\n')
    const system = new Set(needs.filter(each => /^(\/|ld-|lib(?!Sa|evs|ais)|rtld)/.test(each)))
    await buildStandIn('system', '1', [`Provides: ${[...system].join(' ')}`])
    await buildStandIn('nodejs', '20.19.0', ['Epoch: 1', 'Provides: nodejs(engine) = 20.19.0'])
    await buildStandIn('corosync', '3.1.9', [], ['/usr/sbin/corosync', DEFAULTS])
    await buildStandIn('pacemaker', '2.1.9', ['Requires: corosync >= 3.1.1'])
    await copy.succeeds('rpm', '--install', '/system.rpm', '/nodejs.rpm', '/corosync.rpm', '/pacemaker.rpm')
    await copy.succeeds('sh', '-c', `echo '# mine' >${DEFAULTS}`)
  })
  after(() => testbed?.down())

  it('passes rpmlint', async () => {
    assert.match(
      await copy.succeeds('rpmlint', '--config', '/rpmlint.toml', rpm, ...libraries),
      / 0 errors, 0 warnings/,
    )
  })

  it('replaces the corosync package only on request', async () => {
    const { code, stderr } = await copy.run('rpm', '--upgrade', rpm)
    assert.equal(code, 1)
    assert.match(stderr, /corosync conflicts with corosync-ts/)
  })

  it("replaces corosync with dnf, and keeps Pacemaker and the administrator's options", async () => {
    await copy.succeeds(...DNF, 'install', '--allowerasing', rpm)
    assert.deepEqual(await installed(), ['corosync-ts', 'nodejs', 'pacemaker', 'system'])
    assert.equal(await copy.succeeds('cat', DEFAULTS), '# mine\n')
    assert.equal(await copy.has(CONFIGURATION), false)
  })

  it('has unit files that systemd accepts, and that read /etc/sysconfig', async () => {
    for (const unit of ['corosync', 'corosync-notifyd', 'corosync-services']) {
      const path = `/usr/lib/systemd/system/${unit}.service`
      assert.equal(await copy.succeeds('systemd-analyze', 'verify', '--man=no', path), '')
      const files = (await copy.succeeds('cat', path)).match(/^EnvironmentFile=.*/gm)
      assert.match(`${files}`, /^EnvironmentFile=-\/etc\/sysconfig\/corosync(-notifyd)?$/)
    }
  })

  it('runs a one-node cluster that logs to the file that pcs configures', async () => {
    await copy.succeeds('cp', '/usr/lib/corosync-ts/conf/corosync.conf.example.one-node', CONFIGURATION)
    await copy.succeeds('sed', '-i', 's|/var/log/corosync/|/var/log/cluster/|', CONFIGURATION)
    await copy.succeeds('corosync')
    await until(
      'quorum',
      60_000,
      async () => /^Quorate: +Yes$/m.exec((await copy.run('corosync-quorumtool')).stdout)?.[0],
    )
    assert.match(await copy.succeeds('cat', '/var/log/cluster/corosync.log'), /Corosync Cluster Engine/)
    await copy.succeeds('corosync-cfgtool', '-H')
  })

  it('can be replaced by corosync again, and preserves the configuration and state', async () => {
    await copy.succeeds(...DNF, 'install', '--allowerasing', '/corosync.rpm')
    assert.deepEqual(await installed(), ['corosync', 'nodejs', 'pacemaker', 'system'])
    assert.equal(await copy.has('/usr/lib/corosync-ts'), false)
    for (const path of [CONFIGURATION, '/var/lib/corosync/ringid_1']) assert.ok(await copy.has(path), path)
  })

  it('replaces corosync with zypper', async () => {
    await copy.succeeds(...ZYPPER, 'install', '--allow-unsigned-rpm', '--force-resolution', rpm)
    assert.deepEqual(await installed(), ['corosync-ts', 'nodejs', 'pacemaker', 'system'])
    assert.match(await copy.succeeds('corosync', '-v'), /^Implementation: corosync-ts /m)
  })

  it('keeps the script of 0.5.0 from restarting a daemon whose file knet would now encrypt', async t => {
    // The stand-in for systemctl records the units that systemd would restart.
    const systemctl = `[ "$1" = try-restart ] || exit 0; shift
      for unit; do grep -qsx RefuseManualStart=yes /run/systemd/system/$unit.d/*.conf || echo $unit >>/restarted; done`
    const script = `cp ${CONFIGURATION} /kept.conf; mv /usr/bin/systemctl /systemctl; mkdir -p /run/systemd/system
      echo "$0" | install /dev/stdin /usr/bin/systemctl`
    await copy.succeeds('sh', '-ec', script, systemctl)
    const restore = `mv /kept.conf ${CONFIGURATION}; mv /systemctl /usr/bin; rm -r /run/systemd/system`
    t.after(() => copy.succeeds('sh', '-ec', restore))
    const postun = ['%postun', '[ "$1" -eq 0 ] || systemctl try-restart corosync.service corosync-node.service']
    await buildStandIn('corosync-ts', '0.5.0', ['Provides: corosync = 3.1.7'], [], postun)

    async function upgrade(totem: string): Promise<[output: string, restarted: string]> {
      await copy.succeeds('rpm', '--upgrade', '--oldpackage', '/corosync-ts.rpm')
      assert.equal(await copy.succeeds('find', '/run/systemd/system', '-type', 'f'), '')
      const edit = `sed 's/127.0.0.1/10.77.0.1/; s/version: 2/&\\n${totem}/' /kept.conf >${CONFIGURATION}; : >/restarted`
      await copy.succeeds('sh', '-ec', edit)
      const output = await copy.succeeds('rpm', '--upgrade', rpm)
      assert.equal(await copy.succeeds('find', '/run/systemd/system', '-type', 'f'), '')
      return [output, await copy.succeeds('cat', '/restarted')]
    }
    const [output, restarted] = await upgrade('')
    assert.match(output, /\n {2}secauth: off\n.*NOT started/s)
    assert.equal(restarted, 'corosync-node.service\n')
    assert.deepEqual(await upgrade('secauth: off'), ['', 'corosync.service\ncorosync-node.service\n'])
  })

  it('enables the coordination server when its C libraries are installed', async () => {
    const link = '/usr/lib/systemd/system/corosync.service.wants/corosync-services.service'
    assert.equal(await copy.has(link), false)
    await copy.succeeds('rpm', '--install', ...libraries)
    assert.ok(await copy.has(link))
    assert.match(await copy.succeeds('rpm', '-qf', '/usr/lib64/corosync-ts/standard/libcpg.so'), /^corosync-ts-libs/)
    assert.doesNotMatch(await copy.succeeds('rpm', '-q', '--provides', 'corosync-ts-libs'), /^libcpg/m)
    // No daemon is running, so the result is TRY_AGAIN. Debian's loader does not search /usr/lib64.
    assert.equal(await copy.succeeds('env', 'LD_LIBRARY_PATH=/usr/lib64', await copy.buildSaClient()), '6')
    assert.match(await copy.runCpgClient('ours'), /^2\s.*\/corosync-ts\/libcorosync-ts-cpg\.so\.1/s)
    assert.match(await copy.runCpgClient('stock'), /-gnu\/libcpg\.so\.4/)
  })
})
