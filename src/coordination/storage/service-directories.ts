// Where the coordination services of a node keep their state: STATE_DIR/services-CLUSTER-NODEID/SERVICE. Several nodes
// and clusters may share a state directory. In: names. Out: paths.

import { createHash } from 'node:crypto'
import { join, resolve } from 'node:path'
import { textBytes } from '../../base/wire/text.js'
import type { Configuration } from '../../engine/config/types.js'

export const DEFAULT_STATE_DIR = '/var/lib/corosync'
const DEFAULT_PORT = 5405
/** The longest cluster name in a path. It leaves room for the rest of a 255-byte file name. */
const NAME_MAX = 200

/** The name of a cluster in paths. Clusters without a name differ in their port. */
export function storageNameOf(clusterName: string | undefined, port: number | undefined): string {
  return clusterName || `port-${port ?? DEFAULT_PORT}`
}

/** Returns the parent directory of the node's services. `clusterName` is the result of `storageNameOf`. */
export function nodeDirectoryPath(stateDir: string, clusterName: string, nodeId: number): string {
  const escaped = clusterName.replace(/[^\w.-]+/g, text =>
    Buffer.from(textBytes(text)).toString('hex').replace(/../g, '%$&'),
  )
  const name = escaped.length <= NAME_MAX ? escaped : createHash('sha256').update(escaped).digest('hex')
  return join(stateDir, `services-${name}-${nodeId}`)
}

/** The folder of the configured node. The path is absolute, because the process may change its working directory. */
export function configuredFolderIn(stateDir: string, { map, nodeId }: Configuration): string {
  const name = storageNameOf(map.getString('totem.cluster_name'), map.getNumber('totem.interface.0.mcastport', 'u16'))
  return nodeDirectoryPath(resolve(stateDir), name, nodeId)
}

export function serviceFolderName(service: string): string {
  return service.replaceAll(' ', '-')
}
