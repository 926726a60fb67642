// The shell commands of corosync-services, which are bundled without the server (scripts/bundle.mjs).

export { runTool } from '../tool.js'
export { shellToolFor } from './command-line.js'
