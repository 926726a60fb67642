// Sets the process name that ps, top and the daemon's statistics show to the program's name instead of `node`.

import { writeFileSync } from 'node:fs'
import { basename } from 'node:path'

/** Works only on Linux, which keeps 15 bytes. Unlike process.title, this does not overwrite the arguments. */
export function nameProcess(name: string = basename(process.argv[1] ?? '')): boolean {
  try {
    writeFileSync('/proc/self/comm', name)
    return true
  } catch {
    return false
  }
}
