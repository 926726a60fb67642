// The builds that the upgrade tests run: this checkout, and the previous release. Both are used through their public
// entry points only.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

export const THIS_BUILD = fileURLToPath(new URL('../../../../', import.meta.url))

export interface Release {
  /** The path of the built checkout. */
  readonly build: string
  readonly library: typeof import('../../../src/index.js')
  readonly sa: typeof import('../../../src/sa.js')
}

/** Needs the git history, so `npm test` must not call it. */
export function previousBuild(): string {
  return execFileSync(join(THIS_BUILD, 'scripts/build-previous-release.sh'), { encoding: 'utf8' }).trimEnd()
}

export function entryPoint(build: string, name: 'index' | 'sa'): string {
  return pathToFileURL(join(build, `dist/exports/${name}.js`)).href
}

export async function loadRelease(build: string): Promise<Release> {
  return { build, library: await import(entryPoint(build, 'index')), sa: await import(entryPoint(build, 'sa')) }
}
