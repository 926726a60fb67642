import assert from 'node:assert/strict'
import { it } from 'node:test'
import { otherFoldersText } from '../../../../src/coordination/storage/other-folders.js'

it('the error about a second folder names the primary component, which needs no line in the file', () => {
  assert.match(otherFoldersText('/s/services-a-2', ['/s/services-a-1'], 2), /and the primary component allows only one/)
})
