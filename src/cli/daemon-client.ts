// A client for the two services of the local daemon that most tools need: cfg and cmap.

import { ClusterConfiguration } from '../library/core/cfg.js'
import { ConfigurationMap } from '../library/core/cmap.js'
import type { ServiceAccess } from '../library/core/service-client.js'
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
