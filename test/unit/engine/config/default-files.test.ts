// The configuration and the key in /etc/corosync, and in /etc/ais.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { mainFilePath } from '../../../../src/engine/config/index.js'
import { fakeHost, loadText } from '../../../support/engine/config-host.js'

/** Files with their content, or with the code of the error that reading them causes. */
function reader(files: Record<string, Uint8Array | string>) {
  return (path: string) => {
    const file = files[path] ?? 'ENOENT'
    if (typeof file === 'string') throw Object.assign(new Error(file), { code: file, syscall: 'open' })
    return file
  }
}

describe('the main configuration file', () => {
  const [usual, old, content] = ['/etc/corosync/corosync.conf', '/etc/ais/corosync.conf', new Uint8Array()]

  it('is taken from /etc/ais only if it does not exist in /etc/corosync', () => {
    assert.equal(mainFilePath(undefined, {}, reader({ [old]: content })), old)
    assert.equal(mainFilePath(undefined, {}, reader({ [old]: content, [usual]: content })), usual)
    assert.equal(mainFilePath(undefined, {}, reader({ [old]: content, [usual]: 'EACCES' })), usual)
    assert.equal(mainFilePath(undefined, {}, reader({})), usual)
  })

  it('is taken from an explicitly given path, even if no file exists there', () => {
    assert.equal(mainFilePath(usual, {}, reader({ [old]: content })), usual)
    assert.equal(mainFilePath(undefined, { COROSYNC_MAIN_CONFIG_FILE: '/a' }, reader({ [old]: content })), '/a')
  })
})

describe('unused legacy configuration', () => {
  const warnings = (identities: Record<string, string>, more = '') => {
    const text = `totem {\nversion: 2\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n${more}`
    const result = loadText(text, fakeHost(), { identityOf: file => identities[file] })
    assert.ok(result.ok)
    return result.configuration.warnings.map(({ message }) => message).join('\n')
  }

  it('causes a warning for each file in /etc/ais, except a link to the file in use', () => {
    for (const name of ['corosync.conf', 'openais.conf', 'authkey', 'amf.conf', 'uidgid.d', 'service.d'])
      assert.match(warnings({ [`/etc/ais/${name}`]: 'a' }), new RegExp(`/etc/ais/${name} exists but is not used`))
    assert.doesNotMatch(warnings({ '/etc/ais/corosync.conf': 'a', 'corosync.conf': 'a' }), /not used/)
  })

  it('causes a warning for a timeout section in corosync.conf', () => {
    assert.match(warnings({}, 'timeout {\ntoken: 200\n}\n'), /The timeout section is ignored/)
  })
})

describe('the directory /etc/corosync/uidgid.d', () => {
  const load = (path: string, identityOf = (_: string): string | undefined => undefined, others = {}) => {
    const files = {
      [path]: Buffer.from('totem {\nversion: 2\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n'),
      '/etc/corosync/uidgid.d/app': Buffer.from('uidgid {\nuid: 7\ngid: 8\n}\n'),
      '/etc/ais/uidgid.d/app': Buffer.from('uidgid {\nuid: 9\n}\n'),
      ...others,
    }
    const list = (directory: string) => (`${directory}/app` in files ? ['app'] : [])
    const result = loadText('', fakeHost(), { path, read: reader(files), list, identityOf })
    assert.ok(result.ok)
    const { map, warnings } = result.configuration
    const users = [7, 9].filter(uid => map.get(`uidgid.config.uid.${uid}`) !== undefined)
    return [users, warnings.flatMap(({ message }) => /(?<=admits ).*(?=\.)|app is ignored/.exec(message)?.[0] ?? [])]
  }

  it('is read only if the main configuration file is at one of the two default paths', () => {
    assert.deepEqual(load('/etc/ais/corosync.conf'), [[7, 9], ['uid 7, gid 8']])
    assert.deepEqual(load('/etc/corosync/corosync.conf'), [[7], []])
    assert.deepEqual(load('/srv/corosync.conf'), [[], []])
  })

  it('grants no access through an invalid or unreadable file, and the daemon still starts', () => {
    for (const file of ['EACCES', Buffer.from('uidgid {\nuid: 7\nuid: unknown\n}\n')])
      assert.deepEqual(load('/etc/ais/corosync.conf', undefined, { '/etc/corosync/uidgid.d/app': file }), [
        [9],
        ['app is ignored'],
      ])
  })

  it('is not read twice if /etc/ais/uidgid.d is a link to it', () => {
    assert.deepEqual(
      load('/etc/ais/corosync.conf', () => 'same'),
      [[9], []],
    )
  })
})

describe('the encryption key file', () => {
  const [usual, old] = ['/etc/corosync/authkey', '/etc/ais/authkey']
  const key = (factor: number) => Uint8Array.from({ length: 128 }, (_, i) => (i * i * factor + i) % 251)
  const load = (files: Record<string, Uint8Array | string>, totem = '') => {
    const text = `totem {\nversion: 2\nsecauth: on\n${totem}}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n`
    const result = loadText(text, fakeHost(), { read: reader({ 'corosync.conf': Buffer.from(text), ...files }) })
    if (!result.ok) return result.problems[0]?.message
    const { crypto, effective } = result.configuration
    return [effective.find(row => row.key === 'totem.keyfile')?.value, crypto?.key]
  }

  it('is taken from /etc/ais only if it does not exist in /etc/corosync', () => {
    assert.deepEqual(load({ [old]: key(3) }), [old, key(3)])
    assert.deepEqual(load({ [old]: key(3), [usual]: key(7) }), [usual, key(7)])
  })

  it('is named by its actual path in the error message if it cannot be opened', () => {
    assert.equal(load({ [old]: key(3), [usual]: 'EACCES' }), `Could not open ${usual}: Permission denied`)
    assert.equal(load({ [old]: 'EACCES' }), `Could not open ${old}: Permission denied`)
    assert.equal(load({}), `Could not open ${usual}: No such file or directory`)
    assert.equal(load({ [old]: key(3) }, `keyfile: ${usual}\n`), `Could not open ${usual}: No such file or directory`)
  })
})
