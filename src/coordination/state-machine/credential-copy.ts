// The lock service's copy of the credentials, whose original is in the maps (../../node/access/credential-sources.ts).
// It is replaced by compare-and-set. Stamps are random, so a delayed command cannot match a state that was lost and
// rebuilt.
//
// A server takes the stamp before it reads the maps. Otherwise a slow node 3 could undo a revocation by node 1. A
// recovery drops the copy.

import { type Decoded, recordOf, TEXT, U53 } from '../../connection/codecs/codecs.js'

/** `json` is empty until the first server has read the maps. */
export const CREDENTIAL_COPY = recordOf({ stamp: U53, json: TEXT })
export type CredentialCopy = Decoded<typeof CREDENTIAL_COPY>
export const NO_CREDENTIAL_COPY: CredentialCopy = { stamp: 0, json: '' }
/** A snapshot with a copy starts with this number and the copy. */
export const CREDENTIAL_COPY_PREFIX = 0xffff_fff0
