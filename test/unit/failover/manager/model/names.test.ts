// The names that users may type for the entities of a model.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Catalog } from '../../../../../src/failover/manager/model/catalog.js'
import { AmfNames } from '../../../../../src/failover/manager/model/names.js'
import { amfModel } from '../../../../support/availability/amf-models.js'

describe('the entity names of an availability model', () => {
  const catalog = new Catalog(amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1', 'n2'], work: ['w', 'u2'] }))
  const names = new AmfNames(catalog)

  it('may be abbreviated', () => {
    assert.deepEqual(names.match('w'), ['safSi=w,safApp=a'])
    assert.deepEqual(names.match('safSi=w'), ['safSi=w,safApp=a'])
    assert.deepEqual(names.match(' safsi = w , a'), ['safSi=w,safApp=a'])
    assert.deepEqual(names.match('c,u1'), ['safComp=c,safSu=u1,safSg=g,safApp=a'])
    assert.deepEqual(names.match('safSu=u1,safSg=g,safApp=a'), ['safSu=u1,safSg=g,safApp=a'])
    for (const text of ['', 'x', 'c,u3', 'u1,c', 'safSu=w', 'w,w']) assert.deepEqual(names.match(text), [], text)
  })

  it('may match several entities when abbreviated', () => {
    assert.deepEqual(names.match('u2'), ['safSu=u2,safSg=g,safApp=a', 'safSi=u2,safApp=a'])
    assert.equal(names.match('safComp=c').length, 2)
  })

  it('are displayed in their shortest unambiguous form', () => {
    const all = [...catalog.lockable, ...catalog.components.keys()]
    assert.deepEqual(
      all.map(dn => names.shortOf(dn)),
      // The cluster is c, too.
      ['safAmfCluster=c', 'a', 'n1', 'n2', 'g', 'u1', 'safSu=u2', 'w', 'safSi=u2', 'c,u1', 'c,u2'],
    )
  })
})
