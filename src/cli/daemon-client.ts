// A client for the two services of the local daemon that most tools need: cfg and cmap.

import { ClusterConfiguration } from '../connection/core/cfg.js'
import { ConfigurationMap } from '../connection/core/cmap.js'
import type { ServiceAccess } from '../connection/core/service-client.js'
import { toolAccess } from './tool.js'

/** Each service connects on first use. */
export class DaemonClient {
  readonly access: ServiceAccess = toolAccess()
  readonly cfg = new ClusterConfiguration(this.access)
  readonly map = new ConfigurationMap('default', this.access)
  readonly stats = new ConfigurationMap('stats', this.access)

  close(): void {
    this.cfg.close()
    this.map.close()
    this.stats.close()
  }
}
