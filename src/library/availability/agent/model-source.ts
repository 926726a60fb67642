// Where a model comes from: an object of the program, the text of an amf.conf, or a file. Out: the model, or an error
// with all that is wrong.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { CsError } from '../../../base/cs-errors.js'
import { textFileText, withPlainBlanks } from '../../../base/wire/text-file.js'
import { checkAmfModel } from '../../../engine/config/amf/check-model.js'
import type { AmfModel } from '../../../engine/config/amf/model.js'
import type { AmfProblem } from '../../../engine/config/amf/object-reader.js'
import { readAmfModel } from '../../../engine/config/amf/read-model.js'
import { ClusterError } from '../../core/errors.js'
import { describeModel, type ModelDescription } from '../manager/describe-model.js'

export function loadAmfModel(source: ModelDescription | string | URL): AmfModel {
  if (typeof source === 'object' && !(source instanceof URL)) {
    const description = describeModel(source)
    const problems = 'model' in description ? checkAmfModel(description.model) : description.problems
    if ('model' in description && problems.length === 0) return description.model
    throw modelError(problems, 'the model')
  }
  const path = source instanceof URL ? fileURLToPath(source) : source
  // No path has braces or several lines.
  const isText = /[{\n]/.test(path)
  const reading = readAmfModel(withPlainBlanks(isText ? path : textOf(path)))
  if ('problems' in reading) throw modelError(reading.problems, isText ? 'the model' : path)
  return reading.model
}

function textOf(path: string): string {
  try {
    return textFileText(readFileSync(path))
  } catch (cause) {
    const { message } = cause as Error
    throw new ClusterError(CsError.INVALID_PARAM, `the model cannot be read: ${message}`, { cause })
  }
}

function modelError(problems: readonly AmfProblem[], place: string): ClusterError {
  const lines = problems.map(({ line, message, help }) => `${place}${line > 0 ? `:${line}` : ''}: ${message} (${help})`)
  return new ClusterError(CsError.INVALID_PARAM, lines.join('\n'))
}
