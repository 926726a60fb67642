// Sets the process name that ps, top and the daemon's statistics show to the tool's name instead of `node`.

import { writeFileSync } from 'node:fs'
import { basename } from 'node:path'

/** Linux truncates the name to 15 bytes. Unlike process.title, this does not overwrite the arguments. */
export function nameProcess(): void {
  try {
    writeFileSync('/proc/self/comm', basename(process.argv[1] ?? ''))
  } catch {
    // The file exists only on Linux, and nothing depends on the name.
  }
}
