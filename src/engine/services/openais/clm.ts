// A minimal openais cluster membership (CLM) service, which 1.4 nodes keep for compatibility with older peers. In every
// synchronisation, the node announces its name and address; received announcements are ignored (spec: legacy 8.1, 9.8).

import { CLM_NODE_JOIN_LENGTH, writeClmNodeJoin } from '../../../base/wire/openais.js'
import { SERVICE_DISPLAY_NAMES, ServiceId } from '../../../base/wire/service.js'
import type { SyncSteps } from '../../sync/types.js'
import type { RingHandler, RingPort, Service } from '../types.js'

const NO_ADDRESS = new Uint8Array(18)

export class ClmService implements Service {
  readonly id = ServiceId.clm
  readonly name = SERVICE_DISPLAY_NAMES.clm
  readonly priority = 1
  readonly handlers: readonly RingHandler[] = [{ name: 'nodejoin', minLength: CLM_NODE_JOIN_LENGTH, receive() {} }]
  readonly sync: SyncSteps

  /** For `ringAddress`, see WireGeneration.ringAddressOf; for `announce`, see OpenaisPeers. */
  constructor(port: RingPort, ringAddress: () => Uint8Array | undefined, announce: () => boolean) {
    const bytes = new Uint8Array(CLM_NODE_JOIN_LENGTH)
    this.sync = {
      init() {},
      process: () => {
        if (!announce()) return false
        const address = ringAddress() ?? NO_ADDRESS
        return port.sendInSync(bytes, 0, writeClmNodeJoin(port.nodeId, address, bytes, 0, port.littleEndian))
      },
      activate() {},
      abort() {},
    }
  }
}
