// Finds the package's own files, from which it starts threads and processes. An application's bundle has none of them.
// In: a path below the package's folder. Out: its absolute path, and whether it exists.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Appended to error messages about features that do not work in a bundle. */
export const BUNDLE_ADVICE =
  'this program is a bundle that contains corosync-ts but not the files of its threads. Keep the package outside the ' +
  'bundle (esbuild: --external:corosync-ts)'

/** The end of this module's URL, as the compiler writes it and as scripts/bundle.mjs does. */
const OWN_PLACE = /\/dist\/(src\/base\/sys\/package-files\.js|exports\/[\w-]+\.[cm]js)$/

export function hasPackageFile(path: string): boolean {
  return OWN_PLACE.test(import.meta.url) && existsSync(packageFile(path))
}

/** Code that may run in an application's bundle must ask `hasPackageFile` first. */
export function packageFile(path: string): string {
  return join(fileURLToPath(import.meta.url.replace(OWN_PLACE, '/')), path)
}
