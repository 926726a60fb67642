// Loads a model from an object, the text of an amf.conf, or a file. Out: the model, or an error that lists all
// problems.

import { fileURLToPath } from 'node:url'
import { CsError } from '../../base/cs-errors.js'
import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import { ClusterError } from '../../connection/core/errors.js'
import { structureError } from '../../connection/core/validation/values.js'
import { checkAmfModel } from '../../engine/config/amf/check-model.js'
import type { AmfModel } from '../../engine/config/amf/model.js'
import type { AmfProblem } from '../../engine/config/amf/object-reader.js'
import { type AmfReading, readAmfModel } from '../../engine/config/amf/read-model.js'
import { describeModel, type ModelDescription } from '../manager/model/describe-model.js'
import { describeServices, type ServicesDescription } from '../manager/model/describe-services.js'

export type ModelSource = ModelDescription | ServicesDescription | string | URL

/** Loads and validates a model. `warn` is called for each setting that is valid but probably unintended. */
export function loadAmfModel(source: ModelSource, warn: (line: string) => void = () => {}): AmfModel {
  const { reading, place } = read(source)
  if ('problems' in reading) throw new ClusterError(CsError.INVALID_PARAM, linesOf(reading.problems, place).join('\n'))
  for (const line of linesOf(reading.warnings, place)) warn(line)
  return reading.model
}

function read(source: ModelSource): { readonly reading: AmfReading; readonly place: string } {
  if (typeof source === 'object' && !(source instanceof URL)) {
    const reading = readDescription(source)
    const problems = 'model' in reading ? checkAmfModel(reading.model) : []
    return { reading: problems.length > 0 ? { problems } : reading, place: 'the model' }
  }
  const path = source instanceof URL ? fileURLToPath(source) : source
  // A string with a brace or a newline is configuration text, not a path.
  const isText = /[{\n]/.test(path)
  return { reading: readAmfModel(withPlainBlanks(isText ? path : textOf(path))), place: isText ? 'the model' : path }
}

function readDescription(source: ModelDescription | ServicesDescription): AmfReading {
  try {
    return source !== null && 'services' in source ? describeServices(source) : describeModel(source)
  } catch (error) {
    throw structureError(error, 'the model') ?? error
  }
}

function textOf(path: string): string {
  try {
    return textFileText(readLimitedFileSync(path))
  } catch (cause) {
    const { message } = cause as Error
    throw new ClusterError(CsError.INVALID_PARAM, `the model cannot be read: ${message}`, { cause })
  }
}

function linesOf(problems: readonly AmfProblem[], place: string): readonly string[] {
  return problems.map(({ line, message, help }) => `${place}${line > 0 ? `:${line}` : ''}: ${message} (${help})`)
}
