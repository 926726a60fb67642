// The environment in which Go programs are built and checked: without modules, against Debian's Go libraries.

/** Where Debian installs Go libraries. */
const DEBIAN_GOPATH = '/usr/share/gocode'

export function goEnvironment(): NodeJS.ProcessEnv {
  return { GOPATH: DEBIAN_GOPATH, ...process.env, GO111MODULE: 'off' }
}
