import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { describe, it } from 'node:test'
import { directoryAdmission } from '../../../../src/coordination/server/directory-admission.js'

const admit = (mode: number, gid?: number, daemonGid?: number) =>
  directoryAdmission({ mode, gid }, daemonGid, { cmap: { get: async () => undefined }, log: () => {} })

describe('a coordination server that cannot read the credentials of its clients', () => {
  it("admits the daemon's group, unless the socket mode excludes groups", () => {
    assert.deepEqual(
      [admit(0o660).gid, admit(0o660, undefined, 5).gid, admit(0o600, 6, 5).gid],
      [undefined, 5, undefined],
    )
  })

  it('refuses a socket mode that admits all users', () => {
    assert.throws(() => admit(0o666), /cannot admit all users/)
  })

  it('denies administrative access to all clients if it admits a group that the daemon does not', async () => {
    const { authorize } = admit(0o660, 6, 5)
    await authorize!(new Socket(), 'locks')
    for (const service of ['amf', 'credentials', 'administration'])
      await assert.rejects(authorize!(new Socket(), service), { code: 'CS_ERR_ACCESS' })
  })
})
