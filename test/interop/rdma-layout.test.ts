// The numbers of the RDMA binding, against the installed headers and libraries.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'
import { rdma } from '../../src/base/sys/rdma.js'
import { CM_EVENTS, RDMA_CONSTANTS, RDMA_LAYOUT } from '../../src/base/sys/rdma-layout.js'
import { interopSkip } from '../support/testbed/testbed.js'

describe('the RDMA binding', { skip: interopSkip() }, () => {
  it('matches the struct offsets, sizes and constants of the C headers', () => {
    const claims = [
      ...Object.entries(RDMA_LAYOUT).flatMap(([name, members]) =>
        Object.entries(members).map(([member, value]) =>
          member === 'size' ? `sizeof(struct ${name}) == ${value}` : `offsetof(struct ${name}, ${member}) == ${value}`,
        ),
      ),
      ...Object.entries(RDMA_CONSTANTS).map(([name, value]) => `${name} == ${value}`),
      ...CM_EVENTS.map((name, value) => `RDMA_CM_EVENT_${name} == ${value}`),
      'sizeof(struct ibv_port_attr) <= 128',
      '128 << IBV_MTU_4096 == 4096',
    ]
    const input = `#include <rdma/rdma_cma.h>\n${claims.map(claim => `_Static_assert(${claim}, "${claim}");`).join('\n')}`
    const { status, stderr } = spawnSync('cc', ['-fsyntax-only', '-xc', '-'], { input, encoding: 'utf8' })
    assert.equal(status, 0, stderr)
  })

  it('resolves its functions in the installed libraries', () => {
    assert.notEqual(rdma().ibv_wc_status_str(0), 0)
  })
})
