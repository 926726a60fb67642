// A worker process of corosync-sim.
require('./start.cjs')(['cli/sim/campaign-worker'], () => {})
