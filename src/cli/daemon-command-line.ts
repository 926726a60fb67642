// Makes the daemon's command line `/usr/sbin/corosync -f` instead of `node /usr/sbin/corosync -f`. pidof, crmsh and
// monitoring scripts identify a daemon by the first word. Child processes and `process.execPath` are not affected.

import { basename } from 'node:path'
import { replaceCommandLine } from '../base/sys/command-line.js'

const NAME = 'corosync'

export function showDaemonCommandLine(args: readonly string[]): void {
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
