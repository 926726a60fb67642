// Finds keys in amf.conf that are valid but have no effect in their context. In: an object of the file and its parsed
// value. Out: warnings.

import { COMPONENT_TYPES } from './component-types.js'
import type { AmfNode, Component, ServiceGroup, ServiceInstance } from './model.js'
import type { ObjectReader } from './object-reader.js'

interface Things {
  readonly node: Pick<AmfNode, 'fence' | 'watchdog'>
  readonly group: ServiceGroup
  readonly unit: { readonly isExternal: boolean }
  readonly component: Component
  readonly instance: ServiceInstance & { readonly redundancy: ServiceGroup['redundancy'] | undefined }
}

/** A key pattern, a predicate that is true when those keys have no effect, and the reason to print. */
type Rule<Thing> = readonly [keys: RegExp, isUnused: (thing: Thing, reader: ObjectReader) => boolean, reason: string]

const COMMAND_KEYS = ['Instantiate', 'Terminate', 'Cleanup', 'AmStart', 'AmStop']

const isPlain = ({ category }: Component): boolean => category === 'local'
const isAware = ({ category, capability }: Component): boolean =>
  (category === 'sa_aware' || category === 'proxy') && capability !== 'non_preinstantiable'

const RULES: { readonly [Kind in keyof Things]: readonly Rule<Things[Kind]>[] } = {
  node: [
    [/^fence_(timeout|test_interval)$/, ({ fence }) => fence === undefined, 'without fence'],
    [/^watchdog_timeout$/, ({ watchdog }) => watchdog === undefined, 'without watchdog'],
  ],
  group: [
    [/^standby_check_(interval|timeout)$/, ({ standbyCheck }) => standbyCheck === undefined, 'without standby_check'],
    [/^saAmfSGAutoAdjustProb$/, ({ isAdjusted }) => !isAdjusted, 'without saAmfSGAutoAdjust'],
    [/^saAmfSGNumPrefAssignedSUs$/, group => group.assignedUnits < group.inServiceUnits, 'in this release'],
    [/^saAmfSGNumPrefActiveSUs$/, group => group.redundancy !== 'nplusm' && group.activeUnits > 1, 'except in nplusm'],
    [
      /^saAmfSGNumPrefStandbySUs$/,
      ({ redundancy, standbyUnits }) => redundancy !== 'nplusm' && standbyUnits > 1,
      'above 1 except in nplusm',
    ],
    [/^saAmfSGMax(Active|Standby)SIsperSUs$/, ({ redundancy }) => redundancy === '2n', 'in 2n'],
  ],
  unit: [[/^saAmfSUIsExternal$/, ({ isExternal }) => isExternal, 'in this release']],
  component: [
    [/^interface$/, ({ address }) => address === undefined, 'without address'],
    [/^(env|start_timeout)$/, ({ address }) => address !== undefined, 'on an address'],
    [
      /^saAmfCompInstantiationLevel$/,
      component => isPlain(component) && component.level > 0,
      'on a local component, which starts in the order of saAmfCsiDependencies',
    ],
    [/^(safHealthcheckKey|saAmfComp.*(Callback|Quiescing).*)$/, isPlain, 'on a local component, which needs a monitor'],
    [/^saAmfCompTerminateCmd$/, isAware, 'on a component that is stopped by its terminate callback'],
    [/^saAmfCompProxyCsi$/, ({ category }) => category !== 'proxied', 'on a component that is not proxied'],
    [/^saAmfCompAmStopCmd$/, ({ commands }) => commands.startMonitor === undefined, 'without saAmfCompAmStartCmd'],
    [
      /^saAmfCompDelayBetweenInstantiateAttempts$/,
      ({ attempts }) => attempts.delayed === 0 && attempts.delayMs > 0,
      'without saAmfCompNumMaxInstantiateWithDelay',
    ],
    [
      /^monitor_(interval|timeout)$/,
      ({ monitor, category }, reader) =>
        monitor === undefined && !(category === 'sa_aware' && reader.has('hot_standby')),
      'without monitor',
    ],
    [
      /^(start|stop)_timeout$/,
      (_, reader) => ![...COMPONENT_TYPES, 'cleanup'].some(key => reader.has(key)),
      `without ${COMPONENT_TYPES.join(', ')}`,
    ],
    ...COMMAND_KEYS.map(
      (word): Rule<Component> => [
        new RegExp(`^saAmfComp${word}(CmdArgv|Timeout)$`),
        ({ category }, reader) => category !== 'proxied' && !reader.has(`saAmfComp${word}Cmd`),
        `without saAmfComp${word}Cmd`,
      ],
    ),
  ],
  instance: [
    [
      /^saAmfSIPrefActiveAssignments$/,
      ({ redundancy, activeAssignments }) => redundancy !== 'nwayactive' && activeAssignments > 1,
      'except in nwayactive',
    ],
    [
      /^saAmfSIPrefStandbyAssignments$/,
      ({ redundancy, standbyAssignments }) => redundancy !== 'nway' && standbyAssignments !== 1,
      'except in nway',
    ],
    [/^safRankedSu$/, ({ redundancy }) => redundancy === '2n' || redundancy === 'nplusm', 'in 2n and nplusm'],
  ],
}

export function warnOfUnusedKeys<Kind extends keyof Things>(
  reader: ObjectReader,
  kind: Kind,
  thing: Things[Kind],
): void {
  const { attributes, objects } = reader.object
  const given = [
    ...attributes.filter(({ value }) => value !== ''),
    ...objects.map(each => ({ ...each, key: each.class })),
  ]
  for (const [keys, isUnused, reason] of RULES[kind]) {
    if (!isUnused(thing, reader)) continue
    for (const { key, line } of given)
      if (keys.test(key)) reader.warn(`${key} has no effect ${reason}`, 'remove it', line)
  }
}
