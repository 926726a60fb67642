// The application of examples/containers as a StatefulSet, in namespaces with a DNS server.

import { it } from 'node:test'
import { playLifeCycle } from '../support/statefulset/life-cycle.js'
import { interopSkip } from '../support/testbed/testbed.js'

it('the example Kubernetes StatefulSet keeps every acknowledged write throughout its life cycle', {
  skip: interopSkip(),
  timeout: 600_000,
}, async t => {
  await playLifeCycle(line => t.diagnostic(line))
})
