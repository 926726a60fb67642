// Selects the quorum provider that the configuration names (quorum.provider).

import type { LogSink } from '../../../base/log-types.js'
import { ExitCode } from '../../config/exit-codes.js'

/** The algorithm that decides quorum. With `none`, the node is always quorate. */
export type QuorumProvider = 'none' | 'votequorum' | 'ykd'

const PROVIDERS: ReadonlyMap<string, QuorumProvider> = new Map([
  ['', 'none'],
  ['corosync_votequorum', 'votequorum'],
  ['corosync_ykd', 'ykd'],
  // The name of the ykd provider in corosync 1.x.
  ['corosync_quorum_ykd', 'ykd'],
])

/** A quorum configuration error that prevents startup. `message` uses the C daemon's wording. */
export class QuorumConfigurationError extends Error {
  readonly code = 'QUORUM_CONFIGURATION'
  readonly exitCode = ExitCode.SERVICE

  constructor(message: string) {
    super(message)
    this.name = 'QuorumConfigurationError'
  }
}

/** Returns the quorum provider with this name. Throws QuorumConfigurationError if the name is unknown. */
export function quorumProvider(name: string, log: LogSink): QuorumProvider {
  if (name !== '') log('notice', 'QUORUM', `Using quorum provider ${name}`)
  const provider = PROVIDERS.get(name)
  if (provider === undefined) throw refused(name, 'Invalid quorum provider', log)
  return provider
}

/** Logs why a provider cannot start, and returns the error to throw. */
export function refused(provider: string, reason: string, log: LogSink): QuorumConfigurationError {
  log('crit', 'QUORUM', `Quorum provider: ${provider} failed to initialize.`)
  log('error', 'SERV', `Service engine 'corosync_quorum' failed to load for reason '${reason}'`)
  return new QuorumConfigurationError(reason)
}
