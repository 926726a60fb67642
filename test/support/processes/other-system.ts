// Makes Node.js report another system and refuse native modules, in all threads and child processes. The kernel is
// still Linux.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Writes a script into `directory`, and returns the value of NODE_OPTIONS that preloads it. */
export function otherSystem(directory: string, platform: NodeJS.Platform = 'freebsd'): string {
  const file = join(directory, `${platform}.cjs`)
  writeFileSync(
    file,
    `Object.defineProperty(process, 'platform', { value: '${platform}' })
process.dlopen = () => { throw new Error('no native modules on this system') }
`,
  )
  return `--require=${file}`
}
