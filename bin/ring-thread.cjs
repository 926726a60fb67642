// The entry point of the ring thread, in the daemon and in embedded nodes. A running ring must not wait for a disk.
require('./start.cjs')(['runtime/executive/worker'], require('./start.cjs').stopUsingCache)
