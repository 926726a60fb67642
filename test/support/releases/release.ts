// The builds that the upgrade tests run: this checkout, and the earlier releases.

import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { FEATURE_LEVEL, type FeatureRule, hasRule } from '../../../src/replication/consensus/feature-rules.js'

export const THIS_BUILD = fileURLToPath(new URL('../../../../', import.meta.url))

/** `level` is the highest feature level of a release. */
export const RELEASES = {
  '0.1.0': { level: 4 },
  '0.2.0': { level: 5 },
  '0.3.0': { level: 6 },
  '0.4.0': { level: 7 },
  '0.5.0': { level: 8 },
} as const

export type ReleasedVersion = keyof typeof RELEASES

/** The only release that runs beside this one, and the default of scripts/build-previous-release.sh. */
export const PREVIOUS_RELEASE: ReleasedVersion = '0.5.0'
/** Its error for the files of a higher feature level. */
export const LATER_LEVEL_REFUSAL = /features of a later release\. Upgrade this process, which runs version 0\.5\.0/
export const RELEASED_VERSIONS = Object.keys(RELEASES) as readonly ReleasedVersion[]

export function releaseHas(version: ReleasedVersion, rule: FeatureRule): boolean {
  return hasRule(RELEASES[version].level, rule)
}

/** False if this checkout has the same feature level, so that the release can open all of its files. */
export function hasLowerLevel(version: ReleasedVersion): boolean {
  return RELEASES[version].level < FEATURE_LEVEL
}

export function isReleased(version: string): version is ReleasedVersion {
  return Object.hasOwn(RELEASES, version)
}

export interface Release {
  /** The path of the built checkout. */
  readonly build: string
  readonly library: typeof import('../../../src/index.js')
  readonly sa: typeof import('../../../src/sa.js')
}

/** Needs the git history, so `npm test` must not call it. */
export function previousBuild(version: ReleasedVersion): string {
  return execFileSync(join(THIS_BUILD, 'scripts/build-previous-release.sh'), [version], { encoding: 'utf8' }).trimEnd()
}

/** The path of a compiled module, by its name below src/ in this checkout. 0.5.0 has most of them in library/. */
export function moduleIn(build: string, module: string): string {
  const isPrevious = existsSync(join(build, 'dist/src/library'))
  return join(
    build,
    'dist/src',
    `${isPrevious ? module.replace(/^node\/|^(?=coordination|replication)/, 'library/') : module}.js`,
  )
}

export function entryPoint(build: string, name: 'index' | 'sa' | 'client'): string {
  return pathToFileURL(join(build, `dist/exports/${name}.js`)).href
}

export async function loadRelease(build: string): Promise<Release> {
  return { build, library: await import(entryPoint(build, 'index')), sa: await import(entryPoint(build, 'sa')) }
}
