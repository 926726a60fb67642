// A program on the names of the C library, for tests: it stops health checks that wait for quorum.
import * as sam from '../../../src/saforum/sam/api.js'

await sam.sam_initialize(5000, sam.SAM_RECOVERY_POLICY_RESTART)
await sam.sam_register()
const starting = sam.sam_start()
await sam.sam_stop()
await starting
process.exit(7)
