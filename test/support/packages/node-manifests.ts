// What a container engine would do with the manifests of corosync-node. In: the manifests as JSON, from the Kubernetes
// API server or from Compose. Out: a plan for node-replay.ts.

import assert from 'node:assert/strict'
import { restartCheckOf } from '../statefulset/restart-check.js'

type Variables = Record<string, string>
/** A command in the container, or a request from outside it. */
export type Probe = { readonly command: readonly string[] } | { readonly url: (address: string) => string }

export interface NodePlan {
  readonly hostname: string
  /** DNS names while the container exists, and while it is ready. */
  readonly names: readonly string[]
  readonly readyNames: readonly string[]
  readonly environment: Variables
  readonly memory: string
  readonly statePath: string
  readonly secrets: { readonly path: string; readonly owner: string; readonly mode: number }
  /** The startup, liveness and readiness probes. */
  readonly probes: readonly Probe[]
  /** The command that must succeed in the container before an update stops it. */
  readonly restartCheck: readonly string[]
  readonly preStop: readonly string[] | undefined
  readonly graceMs: number
  readonly minReadyMs: number
}

interface PodContainer extends Record<`${'startup' | 'liveness' | 'readiness'}Probe`, { httpGet: Variables }> {
  env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[]
  ports: { name: string; containerPort: number }[]
  volumeMounts: { name: string; mountPath: string }[]
  resources: { limits: { memory: string } }
  lifecycle: { preStop: { exec: { command: string[] } } }
}

/** The fields of a StatefulSet and of a Service that the replay reads. */
interface Resource {
  kind: string
  metadata: { name: string; namespace: string }
  spec: {
    clusterIP: string
    selector: object
    publishNotReadyAddresses?: boolean
    serviceName: string
    replicas: number
    ordinals: { start: number }
    podManagementPolicy: string
    minReadySeconds: number
    volumeClaimTemplates: [{ metadata: { name: string } }]
    template: {
      metadata: { labels: object }
      spec: {
        containers: [PodContainer]
        volumes: [{ name: string; secret: { defaultMode: number } }]
        securityContext: { fsGroup: number }
        terminationGracePeriodSeconds: number
      }
    }
  }
}

function environmentOf({ env }: PodContainer, fields: Variables): Variables {
  const variables: Variables = {}
  for (const { name, value, valueFrom } of env) {
    const expanded = value?.replace(/\$\((\w+)\)/g, (reference, other) => variables[other] ?? reference)
    variables[name] = expanded ?? fields[valueFrom!.fieldRef.fieldPath] ?? assert.fail(`no value for ${name}`)
  }
  return variables
}

/** In the order of update.sh. */
export function statefulSetPlans(resources: readonly Resource[]): NodePlan[] {
  const { metadata, spec } = resources.find(({ kind }) => kind === 'StatefulSet')!
  const services = resources.filter(({ kind }) => kind === 'Service')
  assert.equal(spec.podManagementPolicy, 'Parallel')
  for (const service of services)
    assert.deepEqual([service.spec.clusterIP, service.spec.selector], ['None', spec.template.metadata.labels])
  const pod = spec.template.spec
  const [container] = pod.containers
  const [secrets] = pod.volumes
  const pathOf = (volume: string): string => container.volumeMounts.find(({ name }) => name === volume)!.mountPath
  const probes = [container.startupProbe, container.livenessProbe, container.readinessProbe].map(({ httpGet }) => {
    const { containerPort } = container.ports.find(({ name }) => name === httpGet.port)!
    return { url: (address: string) => `${httpGet.scheme}://${address}:${containerPort}${httpGet.path}` }
  })
  return Array.from({ length: spec.replicas }, (_, index) => {
    const ordinal = spec.ordinals.start + index
    const hostname = `${metadata.name}-${ordinal}`
    const namesOf = ({ metadata: { name, namespace } }: Resource): string[] =>
      [name, ...(name === spec.serviceName ? [`${hostname}.${name}`] : [])].map(
        each => `${each}.${namespace}.svc.cluster.local`,
      )
    return {
      hostname,
      names: services.filter(service => service.spec.publishNotReadyAddresses).flatMap(namesOf),
      readyNames: services.flatMap(namesOf),
      environment: environmentOf(container, {
        'metadata.namespace': metadata.namespace,
        "metadata.labels['apps.kubernetes.io/pod-index']": `${ordinal}`,
      }),
      memory: container.resources.limits.memory,
      statePath: pathOf(spec.volumeClaimTemplates[0].metadata.name),
      secrets: {
        path: pathOf(secrets.name),
        owner: `0:${pod.securityContext.fsGroup}`,
        mode: secrets.secret.defaultMode,
      },
      probes,
      restartCheck: restartCheckOf('statefulset.node.yaml'),
      preStop: container.lifecycle.preStop.exec.command,
      graceMs: pod.terminationGracePeriodSeconds * 1000,
      minReadyMs: spec.minReadySeconds * 1000,
    }
  }).reverse()
}

interface ComposeService {
  build: { target: string }
  environment: Variables
  mem_limit: string
  stop_grace_period: string
  networks: { default: { aliases: string[] } }
  volumes: { type: string; target: string }[]
  healthcheck: { test: string[] }
}

export function composePlans(services: Record<string, ComposeService>): NodePlan[] {
  return Object.entries(services).map(([hostname, service]) => {
    assert.equal(service.build.target, 'standalone')
    const names = [hostname, ...service.networks.default.aliases]
    const pathOf = (kind: string): string => service.volumes.find(({ type }) => type === kind)!.target
    const [, minutes = 0, seconds] = /^(?:(\d+)m)?(\d+)s$/.exec(service.stop_grace_period)!
    return {
      hostname,
      names,
      readyNames: names,
      environment: service.environment,
      memory: service.mem_limit,
      statePath: pathOf('volume'),
      secrets: { path: pathOf('bind'), owner: '1000:0', mode: 0o400 },
      probes: [{ command: service.healthcheck.test.slice(1) }],
      restartCheck: ['corosync-services', '--ready'],
      preStop: undefined,
      graceMs: (Number(minutes) * 60 + Number(seconds)) * 1000,
      minReadyMs: 0,
    }
  })
}
