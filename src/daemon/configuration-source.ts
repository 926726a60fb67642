// Finds the daemon's configuration, for the daemon and its tools: a file, or the text of a configuration module.
// In: the option -c, the environment. Out: the options with which engine/config/ reads it.

import { statSync } from 'node:fs'
import { configurationModulePath, mainFilePath } from '../engine/config/default-files.js'
import type { LoadOptions } from '../engine/config/load.js'
import { HOST_FILES } from '../runtime/executive/host.js'
import { protectedPath, runConfigurationModule } from './configuration-module.js'

export type ConfigurationSource = Pick<
  LoadOptions,
  'path' | 'replacedFile' | 'read' | 'list' | 'modeOf' | 'identityOf' | 'environment'
>

/** Never rejects. If the module fails, `read` throws the reason: the file is never used in its place. */
export async function configurationSource(
  option: string | undefined,
  environment: LoadOptions['environment'],
): Promise<ConfigurationSource> {
  const files = { ...HOST_FILES, identityOf, environment, path: mainFilePath(option, environment, HOST_FILES.read) }
  const path = configurationModulePath(environment)
  if (path === undefined) return files
  const result = await protectedPath(path)
    .then(real => runConfigurationModule(real, environment))
    .catch((error: Error) => error)
  const read = (file: string): Uint8Array => {
    if (file !== path) return files.read(file)
    if (typeof result !== 'string') throw result
    return Buffer.from(result)
  }
  return { ...files, path, replacedFile: files.path, read }
}

function identityOf(file: string): string | undefined {
  try {
    const { dev, ino } = statSync(file, { bigint: true })
    return `${dev}:${ino}`
  } catch {
    return undefined
  }
}
