// Builds the Debian package or the rpm of this build, without compression, which would take most of the time.

import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** Returns the path of the package, which is in `folder`. With `--libraries`, there are three lines. */
export function buildPackage(format: 'deb' | 'rpm', folder: string, ...options: string[]): string {
  const script = fileURLToPath(new URL(`../../../../scripts/package-${format}.sh`, import.meta.url))
  const env = { ...process.env, DPKG_DEB_COMPRESSOR_TYPE: 'none', RPM_PAYLOAD: 'w0.ufdio' }
  return execFileSync(script, [...options, folder], { encoding: 'utf8', env, stdio: 'pipe' }).trim()
}
