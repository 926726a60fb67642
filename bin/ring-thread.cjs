// The entry point of the ring thread, in the daemon and in embedded nodes.
require('./start.cjs')(['runtime/executive/worker'], () => {})
