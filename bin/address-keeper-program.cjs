// The process that manages floating addresses.
require('./start.cjs')(['library/availability/agent/addresses/address-keeper-program'], () => {})
