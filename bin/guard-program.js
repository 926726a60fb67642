// The guard process of the availability agent. packaging/kill-leftovers finds it by this file name.
require('./start.cjs')(['failover/agent/guard/guard-program'], () => {})
