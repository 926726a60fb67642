// Tells an installation whether the daemon's file keeps its meaning now that knet encrypts by default. In: the daemon's
// options and environment. Out: the exit status 0, or 1 and the line to add.

import { configurationSource } from '../daemon/configuration-source.js'
import { parseCommandLine } from '../daemon/options.js'
import { type ChangedEncryption, changedEncryption } from '../engine/config/changed-encryption.js'
import type { CryptoChoice } from '../engine/config/clear-text.js'
import { asSystemError } from '../engine/config/errors.js'
import { resolveHost } from '../runtime/executive/host.js'

export async function main(args: readonly string[]): Promise<void> {
  const command = parseCommandLine(args)
  const source = await configurationSource(
    command.kind === 'start' ? command.options.configFile : undefined,
    process.env,
  )
  let report: string | undefined
  try {
    const change = changedEncryption({ ...source, host: await resolveHost(source.path, () => {}, source.read) })
    report = change && changeText(source.path, change)
  } catch (error) {
    // A host without a file is in no cluster.
    if (asSystemError(error).code === 'ENOENT' && source.replacedFile === undefined) return
    report = `Cannot tell whether ${source.path} keeps its encryption: ${(error as Error).message}`
  }
  if (report === undefined) return
  console.log(report)
  process.exitCode = 1
}

function changeText(path: string, { before, now, line }: ChangedEncryption): string {
  return [
    `${path} changes its meaning, and this node would not join its cluster:`,
    `  up to corosync 3.1 and corosync-ts 0.5.0: ${algorithmsText(before)}`,
    `  in this release:                          ${now === undefined ? 'the file is refused' : algorithmsText(now)}`,
    'To keep the earlier meaning, set this line in the totem section on every node:',
    '',
    `  ${line}`,
    '',
    'The earlier releases accept it. If the other nodes already run with the new meaning, change nothing.',
  ].join('\n')
}

function algorithmsText({ cipher, hash }: CryptoChoice): string {
  return hash === 'none' ? 'no encryption' : `cipher ${cipher}, hash ${hash}`
}
