// corosync-quorumtool, which is bundled on its own (scripts/bundle.mjs).

export { quorumtool } from './quorumtool.js'
export { runTool } from './tool.js'
