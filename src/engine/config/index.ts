// The exports of engine/config/ for the rest of the program.

export { amfFilePath } from './availability.js'
export { unusedKeyWarnings } from './crypto.js'
export { mainFilePath } from './default-files.js'
export { asSystemError, errorNumber, errorText } from './errors.js'
export { isReadOnly } from './keys.js'
export { findStateDirectory, type LoadOptions, loadConfiguration } from './load.js'
export { type HostInfo, type HostInterface, matchInterface, namesToResolve } from './localnode.js'
export { ConfigMap, isKeyName, type MapType, type MapValue, type SetResult, sameValue } from './map.js'
export { problemLines } from './problem-lines.js'
export { readPriority } from './refusals.js'
export {
  amfProblemLines,
  effectiveTable,
  failureLines,
  type ReportLine,
  successLines,
} from './report.js'
export { type KeySchema, SCHEMA } from './schema.js'
export { followingNotice, sharedStateSetup } from './shared-state.js'
export type { TranslationNote } from './translation/draft.js'
export { translateConfiguration } from './translation/translate.js'
export type {
  AddressFamily,
  AvailabilityConfiguration,
  ConfigProblem,
  Configuration,
  ConfiguredMember,
  ConfigWarning,
  CryptoConfiguration,
  IpVersion,
  LinkConfiguration,
  LoadResult,
  LoggingConfiguration,
  Place,
  SchedulingConfiguration,
  ServiceDeclaration,
  StartRefusal,
  SubsystemLogging,
  Transport,
  WireName,
} from './types.js'
