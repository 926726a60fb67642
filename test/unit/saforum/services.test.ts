// What all services of the SA Forum do alike: they are initialized, dispatched and finalized.

import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import {
  saCkptCheckpointUnlink,
  saCkptDispatch,
  saCkptFinalize,
  saCkptInitialize,
  saCkptSelectionObjectGet,
} from '../../../src/saforum/ckpt/api.js'
import {
  SA_CLM_LOCAL_NODE_ID,
  saClmClusterNodeGet,
  saClmDispatch,
  saClmFinalize,
  saClmInitialize,
  saClmSelectionObjectGet,
} from '../../../src/saforum/clm/api.js'
import * as ais from '../../../src/saforum/common/ais.js'
import { saUseCluster } from '../../../src/saforum/common/cluster.js'
import {
  saEvtChannelUnlink,
  saEvtDispatch,
  saEvtFinalize,
  saEvtInitialize,
  saEvtSelectionObjectGet,
} from '../../../src/saforum/evt/api.js'
import {
  saLckDispatch,
  saLckFinalize,
  saLckInitialize,
  saLckResourceOpen,
  saLckSelectionObjectGet,
} from '../../../src/saforum/lck/api.js'
import {
  saMsgDispatch,
  saMsgFinalize,
  saMsgInitialize,
  saMsgQueueStatusGet,
  saMsgSelectionObjectGet,
} from '../../../src/saforum/msg/api.js'
import { threePrograms } from '../../support/coordination/fake-programs.js'

interface Service {
  open(version?: ais.SaVersionT): Promise<{ rc: number; handle?: bigint | undefined }>
  dispatch(handle: bigint, flags: number): Promise<{ rc: number }>
  select(handle: bigint): { rc: number } | Promise<{ rc: number }>
  /** Asks for something that needs the node. */
  use(handle: bigint): Promise<{ rc: number }>
  close(handle: bigint): Promise<{ rc: number }>
}

const VERSION = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
const NEVER_OPENED = 999_999_999n

const SERVICES: Readonly<Record<string, Service>> = {
  membership: {
    open: async (version = VERSION) => {
      const { rc, clmHandle: handle } = await saClmInitialize({}, version)
      return { rc, handle }
    },
    dispatch: saClmDispatch,
    select: saClmSelectionObjectGet,
    use: handle => saClmClusterNodeGet(handle, SA_CLM_LOCAL_NODE_ID),
    close: saClmFinalize,
  },
  checkpoints: {
    open: async (version = VERSION) => {
      const { rc, ckptHandle: handle } = await saCkptInitialize({}, version)
      return { rc, handle }
    },
    dispatch: saCkptDispatch,
    select: saCkptSelectionObjectGet,
    use: handle => saCkptCheckpointUnlink(handle, 'a'),
    close: saCkptFinalize,
  },
  events: {
    open: async (version = VERSION) => {
      const { rc, evtHandle: handle } = await saEvtInitialize({}, version)
      return { rc, handle }
    },
    dispatch: saEvtDispatch,
    select: saEvtSelectionObjectGet,
    use: handle => saEvtChannelUnlink(handle, 'a'),
    close: saEvtFinalize,
  },
  locks: {
    open: async (version = VERSION) => {
      const { rc, lckHandle: handle } = await saLckInitialize({}, version)
      return { rc, handle }
    },
    dispatch: saLckDispatch,
    select: saLckSelectionObjectGet,
    use: handle => saLckResourceOpen(handle, 'a', 0),
    close: saLckFinalize,
  },
  messages: {
    open: async (version = VERSION) => {
      const { rc, msgHandle: handle } = await saMsgInitialize({}, version)
      return { rc, handle }
    },
    dispatch: saMsgDispatch,
    select: saMsgSelectionObjectGet,
    use: handle => saMsgQueueStatusGet(handle, 'a'),
    close: saMsgFinalize,
  },
}

afterEach(() => saUseCluster(undefined))

for (const [name, { open, dispatch, select, use, close }] of Object.entries(SERVICES)) {
  describe(`the SA Forum service for ${name}`, () => {
    it('can be initialized twice, and each handle is finalized once', async () => {
      const { a, run } = await threePrograms(async () => {})
      saUseCluster(a)
      const [one, two] = [await run(open()), await run(open())]
      assert.deepEqual([one.rc, two.rc], [ais.SA_AIS_OK, ais.SA_AIS_OK])
      assert.notEqual(one.handle, two.handle)
      assert.equal((await run(close(one.handle!))).rc, ais.SA_AIS_OK)
      assert.equal((await dispatch(two.handle!, ais.SA_DISPATCH_ALL)).rc, ais.SA_AIS_OK)
      assert.equal((await run(close(two.handle!))).rc, ais.SA_AIS_OK)
      for (const handle of [one.handle!, NEVER_OPENED]) {
        assert.equal((await close(handle)).rc, ais.SA_AIS_ERR_BAD_HANDLE)
        assert.equal((await dispatch(handle, ais.SA_DISPATCH_ALL)).rc, ais.SA_AIS_ERR_BAD_HANDLE)
        assert.equal((await select(handle)).rc, ais.SA_AIS_ERR_BAD_HANDLE)
      }
    })

    it('refuses versions and flags that it does not know', async () => {
      const { a, run } = await threePrograms(async () => {})
      saUseCluster(a)
      const unknown = { releaseCode: '\0', majorVersion: 0, minorVersion: 0 }
      assert.equal((await open(unknown)).rc, ais.SA_AIS_ERR_VERSION)
      const { handle } = await run(open())
      for (const each of [handle!, NEVER_OPENED]) {
        assert.equal((await dispatch(each, 99)).rc, ais.SA_AIS_ERR_INVALID_PARAM)
      }
      assert.equal((await run(close(handle!))).rc, ais.SA_AIS_OK)
    })

    it('notifies a client when the local node has shut down, and can still be finalized', async () => {
      const { a, run } = await threePrograms(async () => {})
      saUseCluster(a)
      const { handle } = await run(open())
      const dispatching = dispatch(handle!, ais.SA_DISPATCH_BLOCKING)
      await run(a.close())
      assert.equal((await run(dispatching)).rc, ais.SA_AIS_ERR_LIBRARY)
      assert.equal((await run(use(handle!))).rc, ais.SA_AIS_ERR_LIBRARY)
      assert.equal((await run(close(handle!))).rc, ais.SA_AIS_OK)
    })
  })
}
