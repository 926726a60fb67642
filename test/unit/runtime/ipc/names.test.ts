import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FORCE_FILESYSTEM_FILE, hostSocketDirectory, serviceAddress } from '../../../../src/runtime/ipc/names.js'

describe('the IPC socket address of the daemon', () => {
  it('is in the abstract namespace unless a marker file forces file system sockets', () => {
    assert.equal(
      hostSocketDirectory(() => false),
      undefined,
    )
    assert.equal(
      hostSocketDirectory(path => path === FORCE_FILESYSTEM_FILE),
      '/var/run',
    )
    assert.equal(
      hostSocketDirectory(() => true),
      '/tmp',
    )
  })

  it('includes the configured name prefix', () => {
    assert.deepEqual(serviceAddress('cmap', '', undefined), { abstract: true, name: 'cmap' })
    assert.deepEqual(serviceAddress('cmap', 'b-', undefined), { abstract: true, name: 'b-cmap' })
    assert.deepEqual(serviceAddress('cmap', 'b-', '/tmp'), { abstract: false, name: '/tmp/b-cmap' })
  })
})
