// Reads and writes scenario files, for `--scenario` and `shrink --out`. This module only checks that a file is readable
// JSON; sim/ validates the scenario.

import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { decodeText } from '../../base/wire/decode-text.js'
import { withPlainBlanks } from '../../base/wire/text-file.js'
import { DataError } from '../../sim/plain-data.js'
import type { Scenario } from '../../sim/scenario.js'
import { readScenario } from '../../sim/scenario-file.js'
import { replaceFile } from '../replace-file.js'

/** The file cannot be read or written, or holds no scenario; the message says which, and names the field. */
export class ScenarioFileError extends Error {}

export function loadScenario(file: string): Scenario {
  try {
    return readScenario(parseJson(decodeText(readLimitedFileSync(file), { file })))
  } catch (error) {
    if (error instanceof DataError) throw new ScenarioFileError(`${file} is not a scenario: ${error.message}`)
    if (error instanceof SyntaxError) throw new ScenarioFileError(`${file} is not JSON: ${error.message}`)
    throw new ScenarioFileError(error instanceof Error ? error.message : String(error))
  }
}

/** Retries with plain spaces, because editors and web pages insert Unicode spaces that JSON does not allow. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return JSON.parse(withPlainBlanks(text))
  }
}

export function saveScenario(file: string, scenario: Scenario): void {
  try {
    // Shrinking is synchronous, and Ctrl-C must still end it.
    replaceFile(file, `${JSON.stringify(scenario, null, 1)}\n`, { defersSignals: false })
  } catch (error) {
    throw new ScenarioFileError(error instanceof Error ? error.message : String(error))
  }
}
