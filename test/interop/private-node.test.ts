// The option --node of the package scripts. A small executable stands in for Node.js; `npm run campaign manuals` runs
// a real one.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { buildPackage } from '../support/packages/build-package.js'
import { interopSkip } from '../support/testbed/testbed.js'

const INTERPRETER = '/usr/lib/corosync-ts/node/bin/node'

describe('a Node.js runtime that is bundled into the OS packages', { skip: interopSkip() }, () => {
  let work: string
  const shell = (script: string): string => execFileSync('sh', ['-ec', script], { cwd: work, encoding: 'utf8' })

  function release(executable = '/bin/true', major = 24): string {
    const folder = mkdtempSync(join(work, 'node '))
    const defines = [`MAJOR_VERSION ${major}`, 'MINOR_VERSION 1', 'PATCH_VERSION 2']
    mkdirSync(join(folder, 'include/node'), { recursive: true })
    writeFileSync(join(folder, 'include/node/node_version.h'), defines.map(each => `#define NODE_${each}\n`).join(''))
    writeFileSync(join(folder, 'LICENSE'), 'the licence of the stand-in\n')
    cpSync(executable, join(folder, 'bin/node'))
    return folder
  }

  before(() => {
    work = mkdtempSync(join(tmpdir(), 'corosync-private-node-'))
  })
  after(() => rmSync(work, { recursive: true }))

  it("replaces the system's Node.js throughout the Debian package, and comes with its licence", () => {
    shell(`dpkg-deb --raw-extract ${buildPackage('deb', work, '--node', release())} deb; deb${INTERPRETER}`)
    const used = shell(
      "cd deb; grep -rhoE '/usr\\S*/(env )?node\\b' --exclude-dir=share --exclude-dir=node_modules | sort -u",
    )
    assert.equal(used, `${INTERPRETER}\n`)
    assert.match(
      shell('grep ^Depends deb/DEBIAN/control'),
      /^Depends: libc6 \(>= [\d.]+\), libstdc\+\+6 \(>= (?!.*node)/,
    )
    assert.match(shell('cat deb/usr/share/doc/corosync-ts/copyright'), /Node.js 24.1.2\n\nthe licence of the stand-in/)
  })

  it("replaces the system's Node.js in the RPM package", () => {
    const rpm = buildPackage('rpm', work, '--node', release())
    assert.doesNotMatch(shell(`rpm -qp --requires --scripts ${rpm}`), /nodejs|\/usr\/bin\/node/)
    assert.match(shell(`rpm -qp --provides ${rpm}`), /^bundled\(nodejs\) = 24.1.2$/m)
  })

  it('is rejected at build time if the package could not run it', () => {
    const refuses = (reason: RegExp, ...options: string[]): void =>
      assert.throws(() => buildPackage('deb', work, '--node', ...options), reason)
    refuses(/needs the folder/, '--libraries')
    refuses(/has no bin\/node/, work)
    refuses(/'20.1.2'; 20.19, or 22.3 or newer/, release('/bin/true', 20))
    refuses(/'22.1.2'; 20.19, or 22.3 or newer/, release('/bin/true', 22))
    refuses(/not a Linux executable/, release('/usr/bin/ldd'))
    refuses(/needs libtinfo/, release('/bin/bash'))
    refuses(/but the package is for/, release(), '--arch', process.arch === 'x64' ? 'arm64' : 'amd64')
  })
})
