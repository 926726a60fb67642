// The program `corosync`: parses the command line, and then tests or translates a configuration, or starts the daemon.

import { basename } from 'node:path'
import { replaceCommandLine } from '../base/sys/command-line.js'
import { parseCommandLine } from '../daemon/options.js'
import { serverArguments } from '../daemon/server-process.js'
import { start } from '../daemon/start.js'
import { versionText } from '../daemon/version.js'
import { ExitCode } from '../engine/config/exit-codes.js'
import { translateHere } from './corosync-translate.js'
import { serveOptionsProblem } from './services/serve-options.js'

/** `withServer` also runs the coordination server, as `aisexec` does. */
export async function main(args: readonly string[], { withServer = false } = {}): Promise<void> {
  const commandLine = parseCommandLine(args)
  if (commandLine.kind === 'version') {
    process.stdout.write(`${versionText()}\n`)
    return
  }
  if (commandLine.kind === 'wrong') {
    process.stderr.write(`${commandLine.message}\n`)
    process.exitCode = ExitCode.USAGE
    return
  }
  const { options } = commandLine
  if (options.translate) {
    process.exitCode = await translateHere(options.configFile, process.env)
    return
  }
  const problem = withServer ? serveOptionsProblem(serverArguments(process.env)) : undefined
  if (problem !== undefined) {
    process.stderr.write(`aisexec: invalid SERVICES_OPTIONS: ${problem}\n`)
    process.exitCode = ExitCode.USAGE
    return
  }
  if (options.test) {
    // It loads node:tls, which a running daemon rarely needs.
    const { testConfigurationHere } = await import('./corosync-test-config.js')
    const path = options.configFile === undefined ? {} : { path: options.configFile }
    process.exitCode = await testConfigurationHere({ ...path, verbose: options.verbose, environment: process.env })
    return
  }
  // A start in the background runs this program again with -f.
  if (options.foreground) showDaemonCommandLine(args)
  await start({
    options,
    withServer,
    environment: process.env,
    foregroundArguments: [process.argv[1] ?? '', '-f', ...args],
  })
}

// Makes the daemon's command line `/usr/sbin/corosync -f` instead of `node /usr/sbin/corosync -f`. pidof, crmsh and
// monitoring scripts identify a daemon by the first word. Child processes and `process.execPath` are not affected.

const NAME = 'corosync'

function showDaemonCommandLine(args: readonly string[]): void {
  const path = process.argv[1] ?? ''
  // A path with a space is unusable, because crmsh takes the text before the first space as the program.
  const isUsable = basename(path) === NAME && !path.includes(' ')
  try {
    // The absolute path does not fit if the daemon was started with a much shorter relative one.
    if (!(isUsable && replaceCommandLine([path, ...args]))) replaceCommandLine([NAME, ...args])
  } catch {
    // Either /proc or the native binding is missing. The daemon runs without /proc, and reports a missing binding at
    // startup.
  }
}
