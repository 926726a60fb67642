// corosync-cfgtool, which is bundled on its own (scripts/bundle.mjs).

export { cfgtool } from './cfgtool.js'
export { runTool } from './tool.js'
