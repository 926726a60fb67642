// The version of this package. It is a constant because a bundled library has no package.json to read.

export const PACKAGE_VERSION = '0.6.0'
