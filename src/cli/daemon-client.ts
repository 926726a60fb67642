// Access to the daemon of this host, as most tools need it: its configuration service and its map.

import { ClusterConfiguration } from '../library/core/cfg.js'
import { ConfigurationMap } from '../library/core/cmap.js'
import type { ServiceAccess } from '../library/core/service-client.js'
import { toolAccess } from './tool.js'

/** Connected at the first call. */
export class DaemonClient {
  readonly access: ServiceAccess = toolAccess()
  readonly cfg = new ClusterConfiguration(this.access)
  readonly map = new ConfigurationMap('default', this.access)

  close(): void {
    this.cfg.close()
    this.map.close()
  }
}
