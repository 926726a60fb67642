// The entry point of the thread that watches a client's datagram sockets.
require('./start.cjs')(['runtime/ipc/datagram-watch-worker'], () => {})
