// `npm run campaign arm64`: runs the daemon and the tools of the arm64 packages under qemu-user, in an encrypted ring
// with a C daemon. It needs root on Debian, with qemu-user and what scripts/install-interop.sh installs.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { run } from '../qemu/guest-image.js'
import { type Host, Testbed, until } from '../testbed/testbed.js'
import { unpackArm64Node } from './arm64-node.js'
import { buildPackage } from './build-package.js'

/** Emulation is slow. */
const WAIT_MS = 180_000
const TOKEN_MS = 20_000
const PROGRAM = 'usr/lib/corosync-ts'

describe('the arm64 packages under qemu-user', () => {
  let testbed: Testbed
  let arm: Host
  let system: string
  let deb: string
  let files: string

  /** The arguments of qemu-aarch64 that run a program of the package. */
  function emulated(program: string): string[] {
    return ['-L', system, join(system, 'usr/bin/node'), join(files, PROGRAM, 'bin', program)]
  }

  async function tool(program: string, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await arm.run('qemu-aarch64', [...emulated(program), ...args], WAIT_MS)
    assert.equal(code, 0, stdout + stderr)
    return stdout
  }

  function members(expected: string): Promise<true> {
    const look = async (): Promise<true | undefined> =>
      (await testbed.host(2).joinedNodes()).join() === expected || undefined
    return until(`the members ${expected}`, WAIT_MS, look, () => arm.log() + arm.daemon?.stderr, 500)
  }

  before(async () => {
    system = unpackArm64Node(resolve('.campaign/arm64'))
    testbed = await Testbed.create({ hosts: 2 })
    arm = testbed.host(1)
    deb = buildPackage('deb', testbed.directory, '--arch', 'arm64')
    files = join(testbed.directory, 'deb')
    run('dpkg-deb', ['--extract', deb, files])
  })
  after(() => testbed?.down())

  it('declare their architecture, and contain the same program in deb and rpm', () => {
    const rpm = buildPackage('rpm', testbed.directory, '--arch', 'arm64')
    assert.equal(run('dpkg-deb', ['--field', deb, 'Architecture']), 'arm64\n')
    assert.equal(run('rpm', ['-qp', '--queryformat', '%{ARCH}', rpm]), 'aarch64')
    assert.match(run('rpm', ['-qp', '--provides', rpm]), /^corosync\(aarch-64\) = /m)
    const folder = join(testbed.directory, 'rpm')
    mkdirSync(folder)
    run('bash', ['-o', 'pipefail', '-c', 'rpm2cpio "$0" | cpio -id', rpm], folder)
    run('diff', ['-r', join(files, PROGRAM), join(folder, PROGRAM)])
  })

  it('form an encrypted ring with a C daemon', async () => {
    const key = join(testbed.directory, 'authkey')
    await tool('corosync-keygen', '-k', key)
    testbed.configure({ transport: 'knet', totem: `secauth: on\nkeyfile: ${key}\ntoken: ${TOKEN_MS}` })
    testbed.host(2).start()
    arm.start(['qemu-aarch64', ...emulated('corosync')])
    await members('1,2')
  })

  it('run their tools against their daemon, and deliver messages', async () => {
    await tool('cpgverify', '-i', '50')
    assert.match(await tool('corosync-quorumtool'), /^Quorate: +Yes$/m)
  })

  it('run a daemon that leaves the ring cleanly on SIGTERM', async () => {
    assert.equal(await arm.daemon!.stop('SIGTERM', WAIT_MS), 0)
    await members('2')
  })
})
