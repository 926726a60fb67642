// The release of corosync whose behaviour and wire protocol this daemon has, and the output of `-v`.

import { PACKAGE_VERSION } from '../base/version.js'

/** Tools read this version to know which features the daemon has. */
export const COROSYNC_VERSION = '3.1.7'

/** The manual of corosync 3.2.0 tells users to look for `udpu` here, because its default build lacks that transport. */
export const BUILT_IN_FEATURES = 'systemd unencrypted udpu'

/** The output of `-v`. */
export function versionText(): string {
  return `Corosync Cluster Engine, version '${COROSYNC_VERSION}'
Implementation: corosync-ts ${PACKAGE_VERSION} on Node.js ${process.version}

Built-in features: ${BUILT_IN_FEATURES}
Available crypto models: nss openssl
Available crypto ciphers: none aes256 aes192 aes128
Available crypto hashes: none md5 sha1 sha256 sha384 sha512
Available compression models: zlib lz4 lz4hc lzo2 lzma bzip2 zstd`
}
