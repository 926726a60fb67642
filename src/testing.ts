// The entry point corosync-ts/testing: a cluster in one process, for the unit tests of applications.

export {
  type AdvanceOptions,
  createTestCluster,
  type TestCluster,
  type TestClusterOptions,
} from './testing/test-cluster.js'
