// The entry point corosync-ts/sa: services of the SA Forum under the names of their C headers.

export * from './library/saforum/amf/api.js'
export * from './library/saforum/ckpt/api.js'
export * from './library/saforum/clm/api.js'
export * from './library/saforum/common/ais.js'
export { saUseCluster } from './library/saforum/common/cluster.js'
export type { SaSelectionObject } from './library/saforum/common/session.js'
export * from './library/saforum/evs/api.js'
export * from './library/saforum/evt/api.js'
export * from './library/saforum/lck/api.js'
export * from './library/saforum/msg/api.js'
export * from './library/saforum/sam/api.js'
export * from './library/saforum/tmr/api.js'
