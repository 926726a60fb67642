// The command lines that run a script on each JavaScript runtime. scripts/install-runtimes.sh installs Deno and Bun.

const PROGRAMS = '/opt/corosync-ts-runtimes/node_modules/.bin'

export const RUNTIMES = {
  node: [process.execPath],
  deno: [`${PROGRAMS}/deno`, 'run', '--allow-all'],
  bun: [`${PROGRAMS}/bun`, '--no-install'],
} as const

export type Runtime = keyof typeof RUNTIMES
