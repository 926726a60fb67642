// ./configure, make install and make uninstall in the unpacked npm archive, below a temporary prefix.

import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { gunzipSync } from 'node:zlib'
import { Child } from '../support/processes/child.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip } from '../support/testbed/testbed.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

/** The paths of the system, and those at which clients and other software look for the daemon. */
const FIXED_PATHS = [
  /^\/etc\/(passwd|group|hosts|systemd\/system\/corosync-node\.service|machine-id|debian_version|libqb\/.*|dbus-1\/.*|\$\{\w+\})$/,
  /^\/var\/(run(\/corosync-ipc|\/corosync\.pid)?|lib\/corosync-node)$/,
  /^\/usr\/(local\/)?s?bin(\/(env|getent|id|setpriv|systemd-run|test|\$\{\w+\}))?$/,
  /^\/usr\/(lib\/ocf(\/.*)?|share\/(fence|dbus-1)\/.*)$/,
  // An application's own files, in the examples of doc comments.
  /^\/(etc|var\/lib)\/myapp\b|^\/var\/backups\/cluster\.backup$/,
]
/** An absolute path, also after a font change of a manual page; or the first argument in `join('/', 'etc', ...)`. */
const SYSTEM_PATH = /(?<=^|[^\w.)}/]|\\f[BIR])\/(etc|var|usr)\b[\w./${}-]*|(?<=["'`])(etc|var|usr)(?=\/|["'`][,)\]])/g

function entriesIn(folder: string): string[] {
  return fs.readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name)
    return entry.isDirectory() ? [path, ...entriesIn(path)] : [path]
  })
}

const filesIn = (folder: string) => entriesIn(folder).filter(path => !fs.lstatSync(path).isDirectory())
const textOf = (file: string) => fs.readFileSync(file, 'utf8')

describe('installation by ./configure and make', { skip: interopSkip() }, () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'corosync-make-'))
  const source = join(folder, 'the source')
  const top = join(folder, 'top')
  // Two of them contain a default path, which must not be replaced again.
  const [prefix, sysconfdir, localstatedir] = [`${top}/usr`, `${top}/etc/corosync`, `${top}/state`]
  const [libdir, program] = [`${prefix}/lib64`, `${prefix}/lib/corosync-ts`]
  const configuration = `${sysconfdir}/corosync/corosync.conf`
  const defaults = `${sysconfdir}/default/corosync`
  const directories = `--prefix ${prefix} --sysconfdir=${sysconfdir} --localstatedir=${localstatedir}`
  const configure = `./configure ${directories} --libdir='\${prefix}/lib64' NODE='${process.execPath}'`

  /** What the compiler and the loader do by themselves for the prefix /usr. */
  const plainFlags = `-I${prefix}/include -L${libdir} -Wl,-rpath,${libdir}`

  function run(command: string): { status: number | null; output: string } {
    const { status, stdout } = spawnSync('sh', ['-c', `umask 077; exec 2>&1; ${command}`], { cwd: source })
    return { status, output: String(stdout) }
  }
  function succeeds(command: string): string {
    const { status, output } = run(command)
    assert.equal(status, 0, output)
    return output
  }
  function fails(command: string, message: RegExp): void {
    const { status, output } = run(command)
    assert.match(output, message)
    assert.notEqual(status, 0)
  }

  before(() => {
    fs.mkdirSync(source)
    execFileSync('npm', ['pack', '--ignore-scripts', '--loglevel=error', ROOT], { cwd: folder })
    succeeds('tar -xf ../*.tgz --strip-components=1 --no-same-permissions')
  })
  after(() => fs.rmSync(folder, { recursive: true }))

  it('reports invalid options and missing tools with their cause', () => {
    fs.writeFileSync(join(folder, 'old-node'), '#!/bin/sh\necho v22.2.0\n', { mode: 0o755 })
    fails('./configure --prefx=/opt', /unknown option '--prefx'/)
    fails('./configure --prefix', /--prefix needs a value/)
    fails('./configure --prefix=opt', /prefix must be an absolute path/)
    fails("./configure --sysconfdir='/my etc'", /sysconfdir may contain only/)
    fails('./configure --enable-nss=maybe', /takes yes or no/)
    fails('./configure --host=sparc-sun-solaris', /cross-built/)
    fails('./configure NODE=/nonexistent', /\/nonexistent was not found/)
    fails(`./configure NODE=${folder}/old-node`, /has version 'v22.2.0'. Node.js 20.19, or 22.3 or newer/)
    fails('./configure CC=/nonexistent', /cannot build C programs.*--disable-libraries/)
    fails('make install', /run \.\/configure first/)
    fails('make install prefix=/opt', /prefix cannot be set here/)
  })

  /** A folder for PATH, with a script in place of a tool. */
  function standIn(tool: string, script: string): string {
    const tools = fs.mkdtempSync(join(folder, 'tools-'))
    fs.writeFileSync(join(tools, tool), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
    return `PATH=${tools}:$PATH`
  }

  it('judges a tool by what it does, and not by its version', () => {
    const uutils = standIn('cp', '[ "$1" != --version ] || exec echo "cp (uutils coreutils)"; exec /bin/cp "$@"')
    succeeds(`${uutils} ./configure --disable-libraries`)
    for (const tool of ['cp', 'make', 'grep', 'install'])
      fails(`${standIn(tool, 'echo GNU')} ./configure`, new RegExp(`/${tool} does not support `))
  })

  it('sets a run path unless the dynamic linker searches the folder, or a package has a standard one', () => {
    const searches = (directory: string) => standIn('ldconfig', `echo "${directory}: (from /etc/ld.so.conf:1)"`)
    const hasRunPath = (path: string, settings: string) =>
      succeeds(`${path} make --dry-run -C c install-sa ${settings}`).includes('@RUN_PATH@|-Wl,-rpath')
    assert.equal(hasRunPath(searches('/usr/local/lib'), ''), false)
    assert.equal(hasRunPath(searches('/usr/lib'), ''), true)
    assert.equal(hasRunPath(searches('/usr/lib'), 'PREFIX=/usr LIBDIR=/usr/lib/private DESTDIR=/stage'), true)
    assert.equal(hasRunPath(searches('/usr/lib'), 'PREFIX=/usr LIBDIR=/usr/lib64 DESTDIR=/stage'), false)
  })

  it('checks the run-time dependencies of features, and accepts the options of packaging tools', () => {
    const output = succeeds('./configure --enable-nss --disable-snmp --enable-dbus --disable-silent-rules --infodir=/i')
    assert.match(output, /nss\.\.\. nothing is needed.*snmp\.\.\. nothing is needed.*dbus\.\.\. libdbus/s)
    assert.match(output, /no effect: silent-rules infodir/)
    assert.match(output, /configuration +\/etc\/corosync\n +state +\/var\/lib\/corosync\n/)
    // The dynamic linker finds this file first, and cannot load it.
    fs.writeFileSync(join(folder, 'librdmacm.so.1'), '')
    fails(`LD_LIBRARY_PATH=${folder} ./configure --enable-rdma`, /--enable-rdma: lib\w+\.so\.1 is missing/)
  })

  it('installs the built files without rebuilding, readable by every user', () => {
    succeeds(`${configure} CFLAGS=-O0 && make`)
    const built = () => entriesIn(source).map(path => fs.lstatSync(path).mtimeMs)
    const earlier = built()
    succeeds('make install')
    assert.deepEqual(built(), earlier)
    const modes = new Set(entriesIn(top).map(path => (fs.statSync(path).mode & 0o7777).toString(8)))
    assert.deepEqual([...modes].sort(), ['644', '755'])
  })

  it('replaces every default path in programs, libraries, units, scripts and manual pages', () => {
    const found = filesIn(top)
      .filter(file => !/\/(node_modules|doc|programs)\/|\.(map|node)$/.test(file))
      .flatMap(file => {
        const bytes = file.endsWith('.gz') ? gunzipSync(fs.readFileSync(file)) : fs.readFileSync(file)
        // A regular expression for both /run and /var/run is no default path.
        const paths = bytes.toString('latin1').replaceAll('/var)?\\/run', '').match(SYSTEM_PATH) ?? []
        return paths
          .filter(path => !FIXED_PATHS.some(fixed => fixed.test(path.replace(/\.$/, ''))))
          .map(path => `${relative(top, file)}: ${path}`)
      })
    assert.deepEqual(found, [])
    const unit = textOf(`${prefix}/lib/systemd/system/corosync.service`)
    assert.ok(unit.includes(`\nEnvironmentFile=-${defaults}\n`))
    assert.ok(unit.includes(`\nExecStart=${prefix}/sbin/corosync -f`))
    assert.doesNotMatch(unit, /^StateDirectory/m)
    assert.deepEqual(
      textOf(`${prefix}/lib/systemd/system/corosync-notifyd.service`).match(/(?<=^EnvironmentFile=-).*/gm),
      [`${defaults}-notifyd`, `${sysconfdir}/sysconfig/corosync-notifyd`],
    )
  })

  it('builds a V8 code cache that is valid for the programs after their default paths are replaced', () => {
    const chunks = filesIn(`${program}/dist/exports`).filter(file => file.endsWith('.cjs'))
    assert.ok(chunks.some(file => textOf(file).includes(sysconfdir)))
    for (const file of chunks) {
      const [, text, mark] = /^(.*)\/\/(\w+)$/s.exec(textOf(file))!
      assert.equal(mark, createHash('sha256').update(text!).digest('hex').slice(0, 16), file)
      assert.ok(fs.readFileSync(`${file.replace('/exports/', '/programs/')}.code`).includes(mark!), file)
    }
  })

  it('yields a daemon that uses the chosen directories, and survives a reinstallation', async t => {
    succeeds(`${prefix}/sbin/corosync-keygen`)
    const totem = `secauth: on\ninterface {\nlinknumber: 0\nmcastport: ${await freePort()}\n}\ncluster_name`
    const edited = textOf(configuration).replace('cluster_name', totem).replace('to_stderr: no', 'to_stderr: yes')
    fs.writeFileSync(configuration, edited)
    fs.appendFileSync(defaults, 'START=no\n')
    const env = { COROSYNC_IPC_PREFIX: `make-${process.pid}-` }
    const daemon = new Child(`${prefix}/sbin/corosync`, ['-f', '-l', join(folder, 'pid')], { env })
    t.after(() => daemon.stop())
    await daemon.until(/ready to provide service/)

    assert.match(succeeds('make install'), /kept .*\/default\/corosync;/)
    assert.equal(textOf(configuration), edited)
    assert.match(textOf(defaults), /START=no\n$/)

    const flags = `$(PKG_CONFIG_PATH=${libdir}/pkgconfig pkg-config --cflags --libs corosync-ts-cpg)`
    succeeds(`cc -o ../chat ${prefix}/share/doc/corosync-ts/examples/c/chat.c ${flags}`)
    assert.match(succeeds(`echo hello | COROSYNC_IPC_PREFIX=${env.COROSYNC_IPC_PREFIX} ../chat`), /^node 1.*: hello$/m)
    succeeds(`cc -o ../chat examples/c/chat.c ${plainFlags} -lcpg`)
    assert.match(succeeds(`echo again | COROSYNC_IPC_PREFIX=${env.COROSYNC_IPC_PREFIX} ../chat`), /^node 1.*: again$/m)
    const amfFlags = succeeds(`PKG_CONFIG_PATH=${libdir}/pkgconfig pkg-config --libs libSaAmf`)
    assert.ok(amfFlags.includes(`-Wl,-rpath,${libdir}`), amfFlags)
    daemon.kill('SIGTERM')
    assert.equal((await daemon.ended).code, 0)
  })

  it('provides <corosync/sam.h> and -lsam, but no soname of C corosync, even after ldconfig', () => {
    succeeds(`cc -o ../supervised examples/c/supervised.c ${plainFlags} -lsam`)
    assert.match(succeeds('../supervised'), /^instance 2/m)
    const names = fs.readdirSync(libdir)
    succeeds(`PATH=$PATH:/sbin ldconfig -n ${libdir}`)
    assert.deepEqual(fs.readdirSync(libdir), names)
    const standard = names.filter(name => /^lib(cpg|sam|cfg|cmap|confdb|(vote)?quorum|corosync_common)\./.test(name))
    assert.deepEqual(standard.sort(), ['libcpg.so', 'libsam.so'])
  })

  it('leaves the standard names of a library out if one of them is taken, and never touches that file', () => {
    const [cpg, sam] = ['cpg', 'sam'].map(name => [`${prefix}/include/corosync/${name}.h`, `${libdir}/lib${name}.so`])
    const types = `${prefix}/include/corosync/corotypes.h`
    const destdir = join(folder, 'taken')
    const links = () =>
      [...cpg!, ...sam!, types].filter(path =>
        fs.lstatSync(destdir + path, { throwIfNoEntry: false })?.isSymbolicLink(),
      )
    const take = (path: string) => {
      fs.mkdirSync(dirname(destdir + path), { recursive: true })
      fs.rmSync(destdir + path, { force: true })
      fs.writeFileSync(destdir + path, 'of C corosync')
    }
    take(cpg![1]!)
    assert.match(succeeds(`make install DESTDIR=${destdir}`), /left out cpg\.h, libcpg\.so, because \S+libcpg\.so is/)
    assert.deepEqual(links(), [...sam!, types])
    // A package of the distribution overwrites our link.
    take(types)
    succeeds(`make install DESTDIR=${destdir}`)
    assert.deepEqual(links(), [])
    assert.ok(fs.existsSync(`${destdir}${libdir}/libcorosync-ts-sam.so.1`), 'programs that were linked still run')
    succeeds(`make uninstall DESTDIR=${destdir}`)
    assert.deepEqual(filesIn(destdir + prefix).map(textOf), ['of C corosync', 'of C corosync'])
  })

  it('prints the line that keeps a cluster unencrypted when it replaces a release with that default', t => {
    const kept = textOf(configuration)
    t.after(() => fs.writeFileSync(configuration, kept))
    fs.writeFileSync(configuration, kept.replace('secauth: on', ''))
    fs.rmSync(`${program}/may-restart`)
    assert.match(succeeds('make install'), /changes its meaning.*\n {2}secauth: off\n/s)
  })

  it('installs nothing below DESTDIR if that would overwrite a file that it did not install', () => {
    const destdir = join(folder, 'the destination')
    const other = `${destdir}${prefix}/sbin/corosync`
    fs.mkdirSync(dirname(other), { recursive: true })
    fs.writeFileSync(other, 'another daemon')
    fails(`make install DESTDIR='${destdir}'`, /nothing was installed.*\n.*\/sbin\/corosync\n/)
    assert.deepEqual(filesIn(destdir), [other])
    fs.rmSync(other)
    succeeds(`make install DESTDIR='${destdir}'`)
    assert.equal(fs.realpathSync(other), `${destdir}${program}/bin/corosync`)
    succeeds(`make uninstall DESTDIR='${destdir}'`)
    assert.deepEqual(filesIn(destdir), [destdir + configuration])
  })

  it('removes the files of an earlier installation that the new one lacks', () => {
    succeeds(`${configure} --disable-libraries CC=/nonexistent && make install`)
    for (const path of [libdir, `${prefix}/include`]) assert.equal(fs.existsSync(path), false, path)
  })

  it('uninstalls everything but the configuration and state, even after the build was removed', () => {
    succeeds(`make distclean && ${configure} && make uninstall`)
    assert.equal(fs.existsSync(prefix), false)
    const kept = [configuration, `${sysconfdir}/corosync/authkey`, defaults]
    assert.deepEqual(filesIn(`${top}/etc`).sort(), kept.sort())
    for (const name of ['lib/corosync/ringid_1', 'log/corosync/corosync.log'])
      assert.ok(fs.existsSync(join(localstatedir, name)), name)
    fails('make uninstall', /installed\.json does not exist; use the same --prefix/)
  })
})
