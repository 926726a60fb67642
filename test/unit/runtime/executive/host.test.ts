// What is looked up of the real host. Only what every host has: root, loopback, localhost.

import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { HOST_FILES, readHost, resolveHost, resolveNames } from '../../../../src/runtime/executive/host.js'
import { addressesOfName, nameOfAddress } from '../../../../src/runtime/executive/name-service.js'

describe('the host', () => {
  let folder = ''
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-host-'))
  })
  after(() => rmSync(folder, { recursive: true }))

  it('has a name, a loopback interface and root', () => {
    const host = readHost()
    assert.equal(host.hostname, hostname())
    const loopback = host.interfaces.find(own => own.address === '127.0.0.1')
    assert.deepEqual([loopback?.family, loopback?.prefix], [4, 8])
    assert.equal(host.userId('root'), 0)
    assert.equal(host.groupId('root'), 0)
  })

  it('has no users of impossible names', () => {
    const host = readHost()
    for (const name of ['', '-V', 'root:x', 'no_such_user_x']) assert.equal(host.userId(name), undefined, name)
  })

  it('resolves the names of a file and nothing else', async () => {
    const path = join(folder, 'corosync.conf')
    writeFileSync(path, 'nodelist {\nnode {\nring0_addr: localhost\n}\nnode {\nring0_addr: 203.0.113.2\n}\n}\n')
    const host = await resolveHost(path)
    assert.ok(host.resolve('localhost').some(address => address === '127.0.0.1' || address === '::1'))
    assert.deepEqual(host.resolve('203.0.113.2'), [])
  })

  it('resolves nothing for a file that is not there', async () => {
    assert.deepEqual((await resolveHost(join(folder, 'missing'))).resolve('localhost'), [])
  })

  it('lists the regular files of a directory, none when there is none', () => {
    const directory = join(folder, 'uidgid.d')
    assert.deepEqual(HOST_FILES.list(directory), [])
    mkdirSync(join(directory, 'sub'), { recursive: true })
    writeFileSync(join(directory, 'a'), '')
    assert.deepEqual(HOST_FILES.list(directory), ['a'])
  })
})

describe('names', () => {
  const givenPath = process.env.PATH
  let folder = ''
  const TOGETHER = 16
  /**
   * A getent that answers at once, but never for names with 'silent'. For names with 'together' it answers when
   * TOGETHER of them are being looked up.
   */
  const getent = (more = '') => {
    const path = join(folder, 'getent')
    writeFileSync(
      path,
      `#!/bin/sh
${more}
case "$*" in
*silent*) exec sleep 60 ;;
*together*)
  : >'${folder}/together-'$$
  while [ "$(ls '${folder}' | grep -c together)" -lt ${TOGETHER} ]; do sleep 0.05; done ;;
*unknown*) exit 2 ;;
esac
printf '192.0.2.7      STREAM a.name\\n192.0.2.7      DGRAM\\nfe80::7%%eth0 STREAM\\n'
`,
    )
    chmodSync(path, 0o755)
  }
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-getent-'))
    process.env.PATH = `${folder}:${givenPath}`
  })
  after(() => {
    process.env.PATH = givenPath
    rmSync(folder, { recursive: true })
  })

  it('are all looked up at the same time', async () => {
    getent()
    const names = Array.from({ length: TOGETHER }, (_, i) => `together-${i}`)
    const resolved = await resolveNames([...names, 'unknown'])
    assert.deepEqual([...resolved.keys()].toSorted(), names.toSorted())
    assert.deepEqual(resolved.get('together-9'), ['192.0.2.7', 'fe80::7'])
  })

  it('that a name server is silent about do not hold up others', async () => {
    getent()
    const silent = Promise.all(
      ['a', 'b', 'c', 'd', 'e'].map(name => addressesOfName(`silent-${name}`, { timeoutMs: 3000 })),
    )
    let over = false
    silent.then(() => {
      over = true
    })
    assert.deepEqual(await addressesOfName('here'), ['192.0.2.7', 'fe80::7'])
    assert.equal(over, false)
    assert.deepEqual(await silent, [[], [], [], [], []])
  })

  it('are found by a getent without the newer option, and without any', async () => {
    getent('case "$1" in --*) exit 64 ;; esac')
    assert.deepEqual(await addressesOfName('here'), ['192.0.2.7', 'fe80::7'])
    getent('exit 127')
    assert.ok((await addressesOfName('localhost')).some(address => address === '127.0.0.1' || address === '::1'))
  })

  it('of addresses are the first word after the address', async () => {
    getent("printf '192.0.2.7       n7.example.com n7\\\\n'; exit 0")
    assert.equal(await nameOfAddress('192.0.2.7'), 'n7.example.com')
    getent('exit 2')
    assert.equal(await nameOfAddress('192.0.2.7'), undefined)
  })
})
