// All mutations of the engine, sorted by the property that each violates.
//
// These mutations are left out, because they change nothing in a ring that has only nodes of this engine. Their rules
// matter only with forged packets or C nodes:
//
// - The install is counted from one quiet visit earlier. Two successive visits at which the token's aru covers the last
//   old message are a full rotation in which no member lowered it, so every member has every message. Members reach
//   that point at most one rotation apart, so all install before the first of them numbers a packet. Only messages that
//   become safe in the transitional configuration would need the further rotation, and there are none.
//   Tested in test/sim/engine/totem/ordering/token-rules.test.ts.
// - Ordinary messages of a failed attempt are stored. By C7, no node numbers a message on a ring that a member has not
//   installed. Tested with forged ones in test/unit/engine/totem/ordering/recovery-rules.test.ts.
// - Wrappers are accepted outside RECOVERY. All wrappers get their sequence numbers before the last quiet visits, and a
//   node that installs has received them. The window of the installed ring begins after them. Tested in the same file.
// - The receive marks are not restored after a failed RECOVERY. The next RECOVERY sets them again, and messages of
//   either ring are dropped until then. This rule has no test.
// - The ring id of synchronisation messages is not checked. Messages of an aborted synchronisation are in a sender's
//   queue before its build message of the next one. So an old barrier finds its receivers still collecting build
//   messages, which rejects it, and an old build message counts at the same place everywhere.
//   Tested in test/unit/engine/sync/sync.test.ts.
// - Members that their own node has forgotten are not removed. Joins and leaves are delivered alike to all nodes of the
//   transitional configuration (D2), and any other node is removed as a whole. Nodes of the C engine may differ.
//   Tested in test/unit/engine/services/cpg.test.ts.

import { COMMITTED } from './committed.js'
import { CONFIGURATIONS } from './configurations.js'
import { GROUPS } from './groups.js'
import { KNET } from './knet.js'
import type { Mutation } from './mutation.js'
import { PACKETS } from './packets.js'
import { PROMISES } from './promises.js'
import { SAFE } from './safe.js'
import { TOKEN } from './token.js'

export const TABLE: readonly Mutation[] = [
  ...PACKETS,
  ...SAFE,
  ...CONFIGURATIONS,
  ...GROUPS,
  ...PROMISES,
  ...COMMITTED,
  ...KNET,
  ...TOKEN,
].sort((a, b) => a.property.localeCompare(b.property, 'en', { numeric: true }))
