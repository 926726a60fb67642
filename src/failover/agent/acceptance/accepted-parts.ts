// Removes from a model everything that could run a command which this node has not accepted. In: the model in force,
// and the accepted ones, the preferred first. Out: a model with the same entities, so that the manager's state fits it.

import { isDeepStrictEqual } from 'node:util'
import type {
  AmfApplication,
  AmfModel,
  AmfNode,
  Component,
  ServiceGroup,
  ServiceInstance,
} from '../../../engine/config/amf/model.js'

/** Each command, variable, address and device comes from the accepted entity of the same name, or is absent. */
export function withAcceptedParts(model: AmfModel, accepted: readonly AmfModel[]): AmfModel {
  const { notify, ...rest } = model
  const own = preferred(
    { notify },
    accepted.map(each => ({ notify: each.notify })),
  )
  return {
    ...rest,
    ...(own?.notify && { notify: own.notify }),
    nodes: model.nodes.map(
      node =>
        preferred(
          node,
          namesakes(node, accepted, each => each.nodes),
        ) ?? withoutFencing(node),
    ),
    applications: model.applications.map(application =>
      applicationOf(
        application,
        preferred(
          application,
          namesakes(application, accepted, each => each.applications),
        ),
      ),
    ),
  }
}

/** True if an accepted model has the same application, and places that node on the same host. */
export function hasAcceptedApplication(
  application: AmfApplication,
  { name, clusterNode }: AmfNode,
  accepted: readonly AmfModel[],
): boolean {
  return accepted.some(
    ({ applications, nodes }) =>
      applications.some(each => isDeepStrictEqual(each, application)) &&
      nodes.some(each => each.name === name && each.clusterNode === clusterNode),
  )
}

function preferred<Part>(part: Part, candidates: readonly Part[]): Part | undefined {
  return candidates.find(each => isDeepStrictEqual(each, part)) ?? candidates[0]
}

interface Named {
  readonly name: string
}

function namesakes<Part extends Named>(
  { name }: Named,
  models: readonly AmfModel[],
  partsOf: (model: AmfModel) => readonly Part[],
): readonly Part[] {
  return models.flatMap(partsOf).filter(each => each.name === name)
}

function namesake<Part extends Named>({ name }: Named, parts: readonly Part[] = []): Part | undefined {
  return parts.find(each => each.name === name)
}

function withoutFencing({ fence, watchdog, ...node }: AmfNode): AmfNode {
  return node
}

function applicationOf(application: AmfApplication, own: AmfApplication | undefined): AmfApplication {
  return {
    ...application,
    groups: application.groups.map(group => groupOf(group, namesake(group, own?.groups))),
    instances: application.instances.map(instance => instanceOf(instance, namesake(instance, own?.instances))),
  }
}

function groupOf({ standbyCheck, ...group }: ServiceGroup, own: ServiceGroup | undefined): ServiceGroup {
  const units = group.units.map(unit => {
    const { components } = namesake(unit, own?.units) ?? {}
    return { ...unit, components: unit.components.map(each => namesake(each, components) ?? withoutCommands(each)) }
  })
  return { ...group, ...(own?.standbyCheck && { standbyCheck: own.standbyCheck }), units }
}

function withoutCommands({ address, monitor, user, ...component }: Component): Component {
  return { ...component, commands: {}, environment: {} }
}

/** Attributes become the variables of a start command. */
function instanceOf(instance: ServiceInstance, own: ServiceInstance | undefined): ServiceInstance {
  const parts = instance.parts.map(part => ({ ...part, attributes: namesake(part, own?.parts)?.attributes ?? {} }))
  return { ...instance, parts }
}
