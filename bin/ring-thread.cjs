// The thread of the ring, which the daemon and programs with the engine inside start.
require('./start.cjs')(['runtime/executive/worker'], () => {})
