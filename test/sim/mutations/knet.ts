// Mutations that break knet: what it does wrong shows in what is promised of the packets above it.

import type { Mutation } from './mutation.js'

export const KNET: readonly Mutation[] = [
  {
    property: 'B5',
    words: 'fragments of knet are joined in the order of their arrival',
    on: 'fragments',
    within: 3,
    file: 'engine/knet/defragmenter',
    original: 'assembly.bytes.set(buf.subarray(off, off + len), (fragment - 1) * len);',
    replacement: 'assembly.bytes.set(buf.subarray(off, off + len), assembly.received % (fragments - 1) * len);',
  },
  {
    property: 'L1',
    words: 'knet takes the packets of a restarted node for old ones',
    on: 'fragments',
    within: 3,
    file: 'engine/knet/host',
    original: 'this.window.clear();',
    replacement: '',
  },
]
