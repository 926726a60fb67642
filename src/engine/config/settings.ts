// Combines the configuration map with the defaults of one corosync version, to give each key's effective value and
// origin. All code after the parser reads values through this class, so defaults exist only in the schema.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { addressCorrection } from './address-text.js'
import { ExitCode } from './exit-codes.js'
import { defaultOf, schemaOf } from './keys.js'
import type { ConfigMap, MapValue } from './map.js'
import type { ReadState } from './read.js'
import { helpFor } from './stray-text.js'
import {
  type ConfigProblem,
  type ConfigWarning,
  type DefaultsGeneration,
  type EffectiveValue,
  InvalidConfiguration,
  type Place,
  type ProblemStage,
  type ValueOrigin,
} from './types.js'

/** The prefix of most validation error messages (spec: config 12.1). */
export const PARSE_ERROR = 'parse error in config: '
/** The error message for a host that is not in the nodelist. */
export const NO_LOCAL_NODE = 'No valid name found for local host'

export class Settings {
  readonly map: ConfigMap
  readonly origins: Map<string, Place>
  readonly warnings: ConfigWarning[]
  readonly effective: EffectiveValue[] = []
  readonly legacy: boolean
  readonly generation: DefaultsGeneration
  readonly file: string
  readonly wording: Wording

  constructor(state: ReadState, file: string, generation: DefaultsGeneration, wording: Wording = LIBRARY_WORDING) {
    this.map = state.map
    this.origins = state.origins
    this.warnings = state.warnings
    this.legacy = state.legacy
    this.generation = generation
    this.file = file
    this.wording = wording
  }

  /** Returns the key's text from the file, or undefined if it is not set. */
  given(key: string): string | undefined {
    return this.map.getString(key)
  }

  /** Returns the key's text from the file, or its default. */
  text(key: string): string {
    return this.map.getString(key) ?? this.default(key)
  }

  default(key: string): string {
    return defaultOf(schemaOf(key), this.generation)
  }

  /**
   * Returns the key's number from the file. Returns undefined if it is not set, or if it is 0 and 0 selects the
   * default.
   */
  givenNumber(key: string, path = key): number | undefined {
    const schema = schemaOf(path)
    if (schema.type === 'str' || schema.type === 'u64') return undefined
    const value = this.map.getNumber(key, schema.type)
    return value === 0 && schema.zeroIsDefault ? undefined : value
  }

  /** Returns the key's number from the file, or its default. Throws if the default is computed rather than a number. */
  number(key: string, path = key): number {
    const value = this.givenNumber(key, path) ?? Number(this.default(path))
    if (Number.isNaN(value)) throw new Error(`the default of ${path} is computed, not a number`)
    return value
  }

  /** The current values of the keys that the files set. */
  written(): Map<string, MapValue> {
    const keys = this.map.keys().filter(key => this.origins.has(key))
    return new Map(keys.map(key => [key, this.map.get(key)!]))
  }

  origin(key: string): ValueOrigin {
    const place = this.origins.get(key)
    return place === undefined ? { kind: 'default' } : { kind: 'file', place }
  }

  /** Returns the origin of a numeric value, treating a 0 that selects the default as not set. */
  numberOrigin(key: string, path = key): ValueOrigin {
    return this.givenNumber(key, path) === undefined ? { kind: 'default' } : this.origin(key)
  }

  place(key: string | undefined): Place {
    const place = key === undefined ? undefined : this.origins.get(key)
    return place ?? { file: this.file, line: 0, column: 0 }
  }

  /** Adds a row to the table that `-t -v` prints. */
  note(key: string, value: string | number, origin: ValueOrigin = this.origin(key)): void {
    this.effective.push({ key, value: String(value), origin })
  }

  warn(message: string, key?: string, facts?: Pick<ConfigWarning, 'rejection' | 'isForResourceManagers'>): void {
    const place = key === undefined ? undefined : this.origins.get(key)
    this.warnings.push({
      ...facts,
      message,
      ...(key === undefined ? {} : { key }),
      ...(place === undefined ? {} : { place }),
    })
  }

  problem(key: string | undefined, message: string, help: string, stage: ProblemStage = 'validation'): ConfigProblem {
    const value = key === undefined ? undefined : this.map.getString(key)
    const correction = addressCorrection(key ?? '', value ?? '') ?? helpFor(value, help)
    return { stage, ...this.place(key), ...(key === undefined ? {} : { key }), message, help: correction }
  }

  /** Reports a problem and stops the validation. */
  fail(
    key: string | undefined,
    message: string,
    help: string,
    exitCode: number = ExitCode.CONFIGURATION,
    stage: ProblemStage = 'validation',
  ): never {
    throw new InvalidConfiguration([this.problem(key, message, help, stage)], exitCode)
  }

  /** Like `fail`, with facts on which callers act. */
  failWith(
    facts: Pick<ConfigProblem, 'code' | 'isTemporary'>,
    key: string | undefined,
    message: string,
    help: string,
  ): never {
    throw new InvalidConfiguration([{ ...this.problem(key, message, help), ...facts }], ExitCode.CONFIGURATION)
  }

  /** Adds a derived value to the map. */
  write(key: string, value: MapValue): void {
    const result = this.map.set(key, value)
    if (result === 'bad name' || result === 'bad value') throw new Error(`${result}: ${key}`)
  }
}
