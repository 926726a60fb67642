import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { Errno } from '../../../../../src/base/sys/errno.js'
import { ErrorQueue } from '../../../../../src/base/sys/error-queue.js'
import { SOCKADDR_SIZE } from '../../../../../src/base/sys/sockaddr.js'
import type { KnetEndpointApi } from '../../../../../src/engine/knet/types.js'
import { KnetErrors } from '../../../../../src/runtime/executive/transport/knet-errors.js'
import { KNET_PATHS_MAX, KnetPaths } from '../../../../../src/runtime/net/knet-paths.js'
import { socketLayer } from '../../../../../src/runtime/net/socket-layer.js'
import { unless } from '../../../../support/requirements.js'

/** The calls to the endpoint when the socket reports this error for a datagram on its only path. */
function told(t: TestContext, errno: number, mtu: number, fromTarget: boolean): string[] {
  const paths = new KnetPaths(new Uint8Array(KNET_PATHS_MAX * SOCKADDR_SIZE))
  paths.arrange([{ nodeId: 2, addresses: ['10.0.0.2'] }], [{ address: '10.0.0.1', port: 5405, scope: 0 }])
  let left = 1
  t.mock.method(ErrorQueue.prototype, 'next', function (this: ErrorQueue) {
    this.destination.bytes.set(paths.sockaddrs.subarray(0, SOCKADDR_SIZE))
    Object.assign(this, { errno, mtu, local: false, fromTarget })
    return left-- > 0
  })
  const errors = new KnetErrors(socketLayer(), paths, () => [0])
  assert.equal(errors.take(3), true)
  const lines: string[] = []
  const endpoint: Pick<KnetEndpointApi, 'pathRefused' | 'pathShrunk'> = {
    pathRefused: (_now, path, why) => lines.push(`path ${path} ${why}`),
    pathShrunk: (_now, path, size) => lines.push(`path ${path} carries ${size}`),
  }
  errors.tell(0, endpoint as KnetEndpointApi)
  return lines
}

describe('an ICMP error in response to a knet datagram', { skip: unless('binding') }, () => {
  for (const [what, errno, mtu, fromTarget, expected] of [
    [
      'marks the peer as unreachable if the peer itself reports a closed port',
      Errno.ECONNREFUSED,
      0,
      true,
      ['path 0 unreachable'],
    ],
    ['counts as a missing route if a router refuses the datagram', Errno.ECONNREFUSED, 0, false, ['path 0 no-route']],
    ['counts as a missing route if it reports an unreachable host', Errno.EHOSTUNREACH, 0, false, ['path 0 no-route']],
    [
      'passes the path MTU to knet if it reports that the datagram was too large',
      Errno.EMSGSIZE,
      1300,
      false,
      ['path 0 carries 1300'],
    ],
    ['is ignored if it reports an oversized datagram without giving an MTU', Errno.EMSGSIZE, 0, false, []],
  ] as const) {
    it(what, t => {
      assert.deepEqual(told(t, errno, mtu, fromTarget), expected)
    })
  }
})
