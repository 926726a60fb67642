// The calls that add, list and revoke credentials. In: requests of administrators. Out: changes of the replicated
// list. An administrator with a prefix sees and changes only the credentials within that prefix.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import type { CallSession, CallTable, Credential } from '../../connection/call-protocol/session.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import { defineCall } from '../../coordination/calls/define.js'
import { withRevoked } from './credential-sources.js'
import { CredentialStore } from './credential-store.js'
import { CREDENTIAL_CHECKS, createCredential, withoutHash } from './credentials.js'

/** All added credentials are one map entry, which each change rewrites. */
export const ADDED_CREDENTIALS_MAX = 1000
const NAME = { name: CREDENTIAL_CHECKS.name }

function refusal(code: CsErrorCode, message: string): Error {
  return withFate(new ClusterError(code, message), 'no')
}

function manages({ credential }: CallSession, { prefix }: Credential): boolean {
  return prefix.startsWith(credential?.prefix ?? '')
}

async function storeFor(session: CallSession): Promise<CredentialStore> {
  if (session.credential === undefined) await session.authorize('credentials')
  return CredentialStore.of(session.cluster)
}

function logChange({ cluster, credential, peer }: CallSession, change: string): void {
  cluster.context.log('notice', `${change} by ${credential ? `'${credential.name}'` : `the local user ${peer.uid}`}.`)
}

export const CREDENTIAL_CALLS: CallTable = {
  ...defineCall<Pick<Credential, 'name' | 'role'> & { readonly prefix?: string }>('credential.add', {
    required: { ...NAME, role: CREDENTIAL_CHECKS.role },
    optional: { prefix: CREDENTIAL_CHECKS.prefix },
    async run({ name, role, prefix }, { session }) {
      const store = await storeFor(session)
      const own = session.credential?.prefix ?? ''
      const { token, credential } = createCredential({ name, role, prefix: prefix ?? own })
      if (!manages(session, credential)) throw refusal(CsError.ACCESS, `the prefix must start with your own, '${own}'`)
      const author = session.credential?.name ?? `user ${session.peer.uid} on node ${session.cluster.nodeId}`
      await store.change(stored => {
        if (store.validWith(stored).some(other => other.name === name)) {
          throw refusal(CsError.EXIST, `there is already a credential '${name}'`)
        }
        if (stored.credentials.length >= ADDED_CREDENTIALS_MAX) {
          throw refusal(CsError.NO_RESOURCES, `a cluster may have at most ${ADDED_CREDENTIALS_MAX} added credentials`)
        }
        const addedBy = { ...stored.addedBy, [credential.id]: author }
        return { ...stored, credentials: [...stored.credentials, credential], addedBy }
      })
      logChange(session, `The credential '${name}' with role ${role} and prefix '${credential.prefix}' was added`)
      return { ...withoutHash(credential), token }
    },
  }),
  ...defineCall('credential.list', {
    async run(_, { session }) {
      const store = await storeFor(session)
      const stored = await store.readStored()
      const credentials = store
        .validWith(stored)
        .filter(each => manages(session, each))
        .map(each => ({
          ...withoutHash(each),
          ...(stored.credentials.includes(each)
            ? { source: 'cluster', addedBy: stored.addedBy?.[each.id] }
            : { source: 'file' }),
        }))
      return { credentials }
    },
  }),
  ...defineCall<Pick<Credential, 'name'>>('credential.revoke', {
    required: NAME,
    async run({ name }, { session }) {
      const store = await storeFor(session)
      if (name === session.credential?.name) {
        throw refusal(
          CsError.BAD_OPERATION,
          'a credential cannot revoke itself: add another administrator, and use that',
        )
      }
      const revoking = store.change(stored => {
        const named = store.validWith(stored).filter(each => each.name === name && manages(session, each))
        if (named.length === 0) throw refusal(CsError.NOT_EXIST, `there is no credential '${name}' on this node`)
        return withRevoked(stored, named)
      })
      await revoking.catch(async error => {
        // A caller that repeats a failed revocation takes this error for a confirmation.
        if (error.number === CsError.NOT_EXIST) await store.completeChanges()
        throw error
      })
      logChange(session, `The credential '${name}' was revoked`)
      await store.outlastViews()
    },
  }),
}
