// Warns about files that exist but are not read: those in /etc/ais, and the one that a configuration module replaces.
// In: the files in use. Out: warnings. A link to a file in use causes none.

import { besideMainFile, OLD_DIRECTORY } from './default-files.js'
import type { LoadOptions } from './load.js'
import type { ConfigWarning } from './types.js'

function unused({ identityOf }: LoadOptions, file: string, used: string | undefined, reason: string): ConfigWarning[] {
  const identity = identityOf?.(file)
  if (identity === undefined || (used !== undefined && identity === identityOf?.(used))) return []
  return [{ message: `${file} exists but is not used: ${reason}.` }]
}

/** Known before the configuration is read, and so also reported for an invalid one. */
export function unusedConfigurationWarnings(options: LoadOptions): ConfigWarning[] {
  const { path, replacedFile = path } = options
  const files = new Set([replacedFile, `${OLD_DIRECTORY}/corosync.conf`, `${OLD_DIRECTORY}/openais.conf`])
  return [
    ...[...files].flatMap(file => unused(options, file, path, `the configuration comes from ${path}`)),
    ...['uidgid.d', 'service.d'].flatMap(name => {
      const used = besideMainFile(options, name)
      return unused(options, `${OLD_DIRECTORY}/${name}`, used, `its files belong in ${used}`)
    }),
  ]
}

/** The arguments are undefined if the configuration needs no such file. */
export function unusedKeyAndModelWarnings(options: LoadOptions, key?: string, model?: string): ConfigWarning[] {
  return [
    ...unused(options, `${OLD_DIRECTORY}/authkey`, key, key ? `the key comes from ${key}` : 'no key file is needed'),
    ...unused(options, `${OLD_DIRECTORY}/amf.conf`, model, model ? `${model} is used` : 'amf.mode is not enabled'),
  ]
}
