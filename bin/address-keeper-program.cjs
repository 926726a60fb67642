// The process that manages floating addresses.
require('./start.cjs')(['failover/agent/addresses/address-keeper-program'], () => {})
