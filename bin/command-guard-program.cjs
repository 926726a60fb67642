// The guard process of a command that corosync-services supervises.
require('./start.cjs')(['cli/services/command-guard-program'], () => {})
