// All mutations of the engine, sorted by the property that each violates.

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
