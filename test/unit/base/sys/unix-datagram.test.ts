import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { UNIX_DATAGRAM_BYTES_MAX, UnixDatagramSender } from '../../../../src/base/sys/unix-datagram.js'
import { UnixReceiver } from '../../../support/daemon/unix-receiver.js'
import { unless } from '../../../support/requirements.js'

describe('a Unix datagram sender', { skip: unless('binding') }, () => {
  let folder: string
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-unix-'))
  })
  after(() => rmSync(folder, { recursive: true }))

  it('delivers whole datagrams, even after the receiver has closed and reopened its socket', () => {
    const path = join(folder, 'log')
    const sender = new UnixDatagramSender(path)
    assert.equal(sender.send('nobody yet'), 'failed')
    for (const text of ['<27>one', 'zwei ä']) {
      const receiver = new UnixReceiver(path)
      assert.equal(sender.send(text), 'sent')
      assert.deepEqual(receiver.take(), [text])
      receiver.close()
    }
    assert.equal(sender.send('gone'), 'failed')
    sender.close()
  })

  it('reaches a socket in the abstract namespace', () => {
    const name = `@corosync-ts-test-${process.pid}`
    const receiver = new UnixReceiver(name)
    const sender = new UnixDatagramSender(name)
    assert.equal(sender.send('READY=1'), 'sent')
    assert.deepEqual(receiver.take(), ['READY=1'])
    sender.close()
    receiver.close()
  })

  it('truncates a datagram to the maximum size', () => {
    const path = join(folder, 'long')
    const receiver = new UnixReceiver(path)
    const sender = new UnixDatagramSender(path)
    assert.equal(sender.send('x'.repeat(UNIX_DATAGRAM_BYTES_MAX + 1)), 'sent')
    assert.equal(receiver.take()[0]?.length, UNIX_DATAGRAM_BYTES_MAX)
    sender.close()
    receiver.close()
  })

  it('reports a full socket instead of blocking while the receiver does not read', () => {
    const path = join(folder, 'full')
    const receiver = new UnixReceiver(path)
    const sender = new UnixDatagramSender(path)
    let taken = 0
    while (taken < 100_000 && sender.send('x') === 'sent') taken++
    assert.ok(taken > 0 && taken < 100_000)
    assert.equal(sender.send('x'), 'full')
    assert.equal(receiver.take().length, taken)
    assert.equal(sender.send('x'), 'sent')
    sender.close()
    receiver.close()
  })

  it('rejects a socket path that is empty or too long', () => {
    assert.throws(() => new UnixDatagramSender(''), RangeError)
    assert.throws(() => new UnixDatagramSender('x'.repeat(108)), RangeError)
    new UnixDatagramSender('x'.repeat(107)).close()
  })
})
