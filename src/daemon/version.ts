// The release of corosync whose behaviour and wire protocol this daemon has, and the version of the package.

import { readFileSync } from 'node:fs'

/** Tools read this version to know which features the daemon has. */
export const COROSYNC_VERSION = '3.1.7'

/** Reads the version from package.json, which is three folders above this file, both in a build and when installed. */
export function packageVersion(): string {
  const text = readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')
  const { version } = JSON.parse(text) as { version: string }
  return version
}

export const BUILT_IN_FEATURES = 'systemd'

/** The output of `-v`. */
export function versionText(): string {
  return `Corosync Cluster Engine, version '${COROSYNC_VERSION}'
Implementation: corosync-ts ${packageVersion()} on Node.js ${process.version}

Built-in features: ${BUILT_IN_FEATURES}
Available crypto models: nss openssl
Available compression models: zlib lz4 lz4hc lzo2 lzma bzip2 zstd`
}
