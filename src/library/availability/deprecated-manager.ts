// The type that the deprecated `Availability.manager()` returns. It names the released members of the manager and of
// its state, so that members added later stay private. Do not extend it. The model's types are public as `AmfModel`.

import type { PlannedAssignment } from './manager/assignment.js'
import type { AmfAnswer, AmfManager, AmfOrder } from './manager/manager.js'
import type { Catalog, CatalogComponent, CatalogGroup, CatalogInstance, CatalogUnit } from './manager/model/catalog.js'
import type {
  AmfEvent,
  AmfFact,
  AmfNodeState,
  AmfOwner,
  AmfState,
  ComponentState,
  InstanceState,
  PartState,
  TimerState,
  UnitState,
} from './manager/state.js'

type Component = Pick<CatalogComponent, 'dn' | 'component' | 'unitDn' | 'isPreinstantiable'>
type Instance = Pick<CatalogInstance, 'dn' | 'instance' | 'groupDn' | 'needed'>

interface Unit extends Pick<CatalogUnit, 'dn' | 'unit' | 'groupDn' | 'nodeDn' | 'around'> {
  readonly components: readonly Component[]
}

interface Group extends Pick<CatalogGroup, 'dn' | 'group'> {
  readonly units: readonly Unit[]
  readonly instances: readonly Instance[]
}

interface ReleasedCatalog extends Pick<Catalog, 'clusterDn' | 'nodes' | 'lockable'> {
  readonly groups: ReadonlyMap<string, Group>
  readonly units: ReadonlyMap<string, Unit>
  readonly components: ReadonlyMap<string, Component>
  readonly instances: ReadonlyMap<string, Instance>
}

type NodeField =
  | 'owner'
  | 'lastNodeId'
  | 'lastGuard'
  | 'endsWithinMs'
  | 'isEnabled'
  | 'isLeaving'
  | 'isRepairing'
  | 'unitFailovers'
  | 'quorum'
  | 'hasWatchdog'
  | 'bootId'
  | 'isUnconfirmed'
  | 'isConfirmed'
  | 'fencer'
  | 'fenceFailure'
type UnitField = 'isEnabled' | 'isRepairing' | 'componentRestarts' | 'unitRestarts' | 'isRestartedWhole' | 'failovers'
type PartField = 'unit' | 'component' | 'instance' | 'part' | 'state' | 'order' | 'mayBeActive'
type Plan = Pick<PlannedAssignment, 'unit' | 'instance' | 'role' | 'standbyRank' | 'parts'>
type Timer = Pick<TimerState, 'number' | 'ms'>

interface ReleasedState
  extends Pick<AmfState, 'model' | 'next' | 'isStarted' | 'awaitsModel' | 'lastNumber' | 'admin'> {
  readonly nodes: Map<string, Pick<AmfNodeState, NodeField>>
  readonly units: Map<string, Pick<UnitState, UnitField>>
  readonly components: Map<string, Pick<ComponentState, 'presence' | 'order' | 'attempts' | 'isDelayed' | 'isStray'>>
  readonly instances: Map<string, Pick<InstanceState, 'isSuspended' | 'lastUnit'>>
  readonly parts: Map<string, Pick<PartState, PartField>>
  readonly plans: Map<string, readonly Plan[]>
  readonly timers: Map<string, Timer>
  readonly facts: Map<string, Pick<AmfFact, 'state' | 'since'>>
  readonly events: Pick<AmfEvent, 'number' | 'at' | 'what' | 'name' | 'instance' | 'reason'>[]
}

type OrderField = 'number' | 'component' | 'kind'
type Order =
  | Pick<Exclude<AmfOrder, { kind: 'assign' }>, OrderField | 'work' | 'isRetry'>
  | Pick<Extract<AmfOrder, { kind: 'assign' }>, OrderField | 'instance' | 'part' | 'to' | 'isGraceful'>

type Method =
  | 'attributesOf'
  | 'componentOf'
  | 'featureLevelChanged'
  | 'hasEnded'
  | 'hasJoined'
  | 'isBookkeeping'
  | 'left'
  | 'prepareRestore'
  | 'restarted'
  | 'restore'
  | 'snapshot'

export interface DeprecatedManager extends Pick<AmfManager, Method> {
  readonly legacy: Pick<AmfManager['legacy'], 'level' | 'effect'> & {
    snapshot: () => Uint8Array
    substitute: () => Uint8Array | undefined
  }
  readonly state: ReleasedState | undefined
  readonly catalog: ReleasedCatalog | undefined
  readonly timers: readonly Timer[]
  apply(bytes: Uint8Array, owner: AmfOwner): Pick<AmfAnswer, 'isDone' | 'reason' | 'refusal' | 'claim'>
  ordersOf(owner: AmfOwner): readonly Order[]
}
