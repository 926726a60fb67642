// The priority of tokens on the host's own queues, whatever else is set on their sockets.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SocketOption } from '../../../../../src/base/sys/layout.js'
import { NativeMemory, native } from '../../../../../src/base/sys/native.js'
import { parseIp } from '../../../../../src/engine/config/ip.js'
import { KnetSockets } from '../../../../../src/runtime/executive/transport/knet-sockets.js'
import { closeRingSockets, openRingSockets } from '../../../../../src/runtime/executive/transport/plain-sockets.js'
import { socketLayer } from '../../../../../src/runtime/net/socket-layer.js'
import { TOKEN_PRIORITY } from '../../../../../src/runtime/net/transport.js'
import { unless } from '../../../../support/requirements.js'
import { unicastTransport } from '../../../../support/runtime/fake-node.js'

const EXPEDITED = 46 * 4

function optionOf(fd: number, level: number, name: number): number {
  const memory = new NativeMemory(16)
  memory.view.setInt32(8, 4, true)
  assert.equal(native().getsockopt(fd, level, name, memory.pointer, memory.pointer + 8n), 0)
  return memory.view.getInt32(0, true)
}

describe('the sockets that carry Totem tokens', { skip: unless('binding') }, () => {
  const { SOL_SOCKET, SO_PRIORITY, SOL_IP, IP_TOS } = SocketOption

  for (const typeOfService of [0, EXPEDITED]) {
    it(`keep their socket priority when the IP type of service is set to ${typeOfService}, with knet`, () => {
      const fds: number[] = []
      const sockets = new KnetSockets({
        sockets: socketLayer(),
        typeOfService,
        offload: false,
        log: () => {},
        opened: ({ fd }) => fds.push(fd),
        closing: () => {},
      })
      sockets.arrange(0, [{ link: 0, address: '127.0.0.1', port: 0, scope: 0, paths: [0] }])
      assert.equal(fds.length, 1)
      assert.equal(optionOf(fds[0]!, SOL_SOCKET, SO_PRIORITY), TOKEN_PRIORITY)
      assert.equal(optionOf(fds[0]!, SOL_IP, IP_TOS), typeOfService || 0x10)
      sockets.close()
    })

    it(`keep their socket priority when the IP type of service is set to ${typeOfService}, with udpu`, () => {
      const address = parseIp('127.0.0.1')!.bytes
      const at = { name: 'lo', index: 1, up: true, family: 4, address, prefixLength: 8 } as const
      const sockets = openRingSockets(
        socketLayer(),
        { ...unicastTransport(1, ['127.0.0.1'], 0), typeOfService },
        at,
        () => {},
      )
      assert.ok(typeof sockets !== 'string', String(sockets))
      assert.equal(optionOf(sockets.token.fd, SOL_SOCKET, SO_PRIORITY), TOKEN_PRIORITY)
      assert.equal(optionOf(sockets.token.fd, SOL_IP, IP_TOS), typeOfService)
      closeRingSockets(sockets)
    })
  }
})
