// Log messages about events that an algorithm reports. timeouts.ts logs why replicas wait.

import type { ClusterHandle } from '../core/handle.js'
import type { ReplicaOutput } from './machine/types.js'

type ReplicaLogMessages = Required<
  Pick<ReplicaOutput, 'ignored' | 'outdated' | 'upgraded' | 'tooLarge' | 'diskTroubled'>
>

export function replicaLogMessages(
  cluster: ClusterHandle,
  name: string,
  directory: string | undefined,
): ReplicaLogMessages {
  const warn = (words: string): void => cluster.context.log('warning', words)
  const note = (words: string): void => cluster.context.log('notice', words)
  return {
    ignored: ({ nodeId, pid }) =>
      warn(`Process ${pid} on node ${nodeId} is in the group '${name}', but is no replica. The replicas ignore it.`),
    outdated: ({ nodeId, pid }, isWaiting) =>
      warn(
        isWaiting
          ? `Process ${pid} on node ${nodeId} runs an older version of the replicas '${name}', and waits. Upgrade it.`
          : `The replicas '${name}' answer before commands are committed, until process ${pid} on node ${nodeId} is upgraded.`,
      ),
    upgraded: () => note(`All replicas '${name}' answer when commands are committed.`),
    tooLarge: bytes =>
      warn(`The state of the replicas '${name}' has ${bytes} bytes. Replicas that lack it get it up to 1 GiB only.`),
    diskTroubled: error => {
      if (error === undefined) note(`The replica '${name}' writes to ${directory} again.`)
      else warn(`The replica '${name}' cannot write to ${directory}, and will try again: ${error.message}`)
    },
  }
}
