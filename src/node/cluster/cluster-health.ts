// Creates `cluster.health`, and connects it to an embedded node: to termination signals, and to the status server of
// `system.status_listen`. In: a cluster handle and its configuration. Everything ends with the node.

import type { LogSink } from '../../base/log-types.js'
import { FeatureKey } from '../../connection/core/context.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { handOverAtSignal } from '../../connection/embedded/exit-signals.js'
import type { Configuration } from '../../engine/config/index.js'
import { Health } from '../health/api.js'
import { healthSourceOf } from '../health/cluster-source.js'
import type { StatusOptions } from '../health/status-options.js'
import { servicesLoaded } from '../operations/services.js'
import { usageOf } from '../operations/usage/reading.js'
import { findRestartProblems, findStopVerdicts } from './restart-check.js'

const HEALTH = new FeatureKey<Health>()

export function healthOf(cluster: ClusterHandle): Health {
  return cluster.context.feature(HEALTH, () => {
    const source = healthSourceOf(cluster)
    source.servicesLoaded = () => servicesLoaded(cluster)
    source.usage = async () => usageOf(cluster)
    source.restartProblems = mayWrite => findRestartProblems(cluster, mayWrite)
    source.stopVerdicts = nodeId => findStopVerdicts(cluster, nodeId)
    return new Health(source)
  })
}

export async function startHealth(
  cluster: ClusterHandle,
  { statusListen }: Configuration,
  status: StatusOptions | undefined,
): Promise<void> {
  const source = healthSourceOf(cluster)
  source.showsNames = status?.showNames ?? statusListen?.showsNames ?? false
  const signalled = (): void => {
    source.isSignalled = true
  }
  cluster.once('end', handOverAtSignal(signalled))
  const { monitor } = source
  if (statusListen === undefined || monitor === undefined) return
  const { StatusServer } = await import('../status-page/status-server.js')
  if (source.endReason !== undefined) return
  const { context } = cluster
  const log: LogSink = (level, _subsystem, message) =>
    level === 'notice' ? context.log(level, message) : context.alert(level, message)
  const server = new StatusServer({
    listen: statusListen,
    monitor,
    health: healthOf(cluster),
    log,
    wording: context.wording,
  })
  cluster.once('end', () => server.close())
  await server.listen()
}
