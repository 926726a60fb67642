// Preloaded with --import, this hides /proc from node:fs, as on macOS. The test runner itself keeps it, to measure CPU
// time.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const CALLS = [
  'existsSync',
  'openSync',
  'readdirSync',
  'readFileSync',
  'readlinkSync',
  'statSync',
  'writeFileSync',
] as const

if (process.env.NODE_TEST_CONTEXT !== undefined) {
  for (const name of CALLS) {
    const call = fs[name] as (path: unknown, ...rest: unknown[]) => unknown
    const hiding: typeof call = (path, ...rest) =>
      call(typeof path === 'string' ? path.replace(/^\/proc(?=\/|$)/, '/nonexistent/proc') : path, ...rest)
    Object.assign(fs, { [name]: hiding })
  }
  syncBuiltinESMExports()
}
