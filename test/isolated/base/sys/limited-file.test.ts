// The size limit of configuration, key and credential files: the reader, and what its callers report.

import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { FILE_BYTES_MAX } from '../../../../src/base/file-limit.js'
import { readLimitedFile, readLimitedFileSync } from '../../../../src/base/sys/limited-file.js'
import { readCredentialFile } from '../../../../src/client/settings.js'
import { readRingKey } from '../../../../src/connection/embedded/ring-keys.js'
import { textOf } from '../../../../src/engine/config/amf/check-host.js'
import { amfFilePath, loadConfiguration } from '../../../../src/engine/config/index.js'
import { loadAmfModel } from '../../../../src/failover/agent/model-source.js'
import { loadStatusCredentials } from '../../../../src/node/status-page/credentials.js'
import { HOST_FILES } from '../../../../src/runtime/executive/host.js'
import { fakeHost } from '../../../support/engine/config-host.js'

const folder = mkdtempSync(join(tmpdir(), 'corosync-limit-'))
after(() => rmSync(folder, { recursive: true }))

function fileOf(name: string, bytes: number): string {
  const path = join(folder, name)
  writeFileSync(path, '')
  truncateSync(path, bytes)
  return path
}

const large = fileOf('large', FILE_BYTES_MAX + 1)
const refusal = (path: string) => new RegExp(`${path}\\b.* larger than the limit of 16 MiB`)

for (const reader of [readLimitedFile, readLimitedFileSync]) {
  describe(reader.name, () => {
    const read = async (path: string) => reader(path)

    it('reads an empty file and one at the limit, and refuses one more byte', async () => {
      for (const bytes of [0, FILE_BYTES_MAX]) assert.equal((await read(fileOf('fits', bytes))).length, bytes)
      await assert.rejects(read(large), refusal(large))
    })

    it('refuses a device that never ends', () => assert.rejects(read('/dev/zero'), refusal('/dev/zero')))

    it('reads a pipe to its end', async () => {
      const [pipe, source] = [join(folder, reader.name), join(folder, 'source')]
      writeFileSync(source, Array.from({ length: 30_000 }, (_, i) => i).join())
      execFileSync('mkfifo', [pipe])
      execFile('cp', [source, pipe])
      assert.deepEqual(await read(pipe), readFileSync(source))
    })
  })
}

describe('a file above the size limit', () => {
  const TEXT = 'nodelist {\nnode {\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\ntotem {\nversion: 2\ncluster_name: c\n'

  function problemOf(path: string): string | undefined {
    const result = loadConfiguration({ ...HOST_FILES, path, host: fakeHost({}), environment: {} })
    return result.ok ? undefined : result.problems[0]?.message
  }

  it('is refused as the main file, as the key, and in uidgid.d', () => {
    assert.match(problemOf(large)!, refusal(large))
    const path = join(folder, 'corosync.conf')
    writeFileSync(path, `${TEXT}secauth: on\nkeyfile: ${large}\n}\n`)
    assert.match(problemOf(path)!, refusal(large))
    writeFileSync(path, `${TEXT}}\n`)
    assert.equal(problemOf(path), undefined)
    mkdirSync(join(folder, 'uidgid.d'))
    const ids = fileOf('uidgid.d/ids', FILE_BYTES_MAX + 1)
    assert.match(problemOf(path)!, refusal(ids))
  })

  it('is refused as a model, a ring key, a token file and a credential file', async () => {
    assert.throws(() => loadAmfModel(large), refusal(large))
    assert.throws(() => readRingKey({ keyFile: large }, 'key'), refusal(large))
    await assert.rejects(loadStatusCredentials({ tokenFile: large } as never), refusal(large))
    await assert.rejects(readCredentialFile(large), refusal(large))
  })

  it('is not taken for a missing amf.conf or agent', () => {
    const chosen = (read: () => Uint8Array) => amfFilePath({ read, environment: {} })
    assert.equal(
      chosen(() => HOST_FILES.read(large)),
      chosen(() => new Uint8Array()),
    )
    assert.equal(textOf(large, HOST_FILES.read), '')
  })
})
