// What the commands of two words, such as `job show`, have in common: their definition, and their output.

import { printableJson } from '../../base/printable.js'
import type { ClientSettings } from '../../client/settings.js'
import type { Terminal } from '../tool.js'
import type { ShellArguments, ShellSyntax } from './shell-arguments.js'

export interface AdminRequest extends ShellArguments {
  readonly settings: ClientSettings
  readonly terminal: Terminal
}

export interface AdminOutput {
  /** Control characters are escaped when these are printed. */
  readonly lines: readonly string[]
  readonly json: string
  /** Thrown after the output has been printed. */
  readonly failure?: Error
}

/** Each also takes `--json` and `--help`. */
interface CommandSyntax extends Partial<ShellSyntax> {
  /** Its effect, the role that it needs, and its options. */
  readonly help: string
}

export interface AdminCommand extends CommandSyntax {
  readonly isLocal?: false
  run(request: AdminRequest): Promise<AdminOutput>
}

/** It connects to no server, so it works even if the user's own credential file is unusable. */
interface LocalCommand extends CommandSyntax {
  readonly isLocal: true
  run(request: ShellArguments): Promise<AdminOutput>
}

export type AdminCommands = Readonly<Record<string, AdminCommand | LocalCommand>>

export function adminOutput(schema: string, fields: object, lines: readonly string[]): AdminOutput {
  return { lines, json: printableJson({ schema: `corosync-services-${schema}/1`, ...fields }, 2) }
}
