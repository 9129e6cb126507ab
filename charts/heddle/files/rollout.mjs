// Replaces the outdated pods of StatefulSets that have one pod each. The arguments are the timeout of one step in seconds, and their names.

import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const [timeout, ...names] = process.argv.slice(1)
const account = (file) => readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${file}`, 'utf8')

async function call(method, group, path) {
  const response = await fetch(`https://kubernetes.default.svc/${group}/namespaces/${account('namespace')}/${path}`, {
    method,
    headers: { authorization: `Bearer ${account('token')}` },
    signal: AbortSignal.timeout(30_000),
  })
  const body = await response.json()
  if (!response.ok) throw new Error(body.message)
  return body
}

/**
 * The channels, by role, for which some node has been seen ready. Only they count: a new channel may not get its quorum until all pods
 * are replaced, and one that is down anyway must not hide the state of the others.
 */
const served = new Set()
const replaced = new Set()

/** Returns the channels for which a pod is not ready. Undefined stands for the whole node. */
async function failuresOf({ spec, status }, role) {
  const host = status.podIP?.includes(':') ? `[${status.podIP}]` : status.podIP
  const get = async (path) => (await fetch(`http://${host}:9443${path}`, { signal: AbortSignal.timeout(10_000) })).text()
  const metrics = await get('/metrics')
  const { failed_checks: checks = [] } = JSON.parse(
    await get(spec.containers[0].readinessProbe.httpGet.path.replace('partial&', '')),
  )
  const failures = checks.map(({ component }) => component.split('/')[1])
  if (!failures.includes(undefined))
    for (const [, channel] of metrics.matchAll(/\bchannel="([^"]+)"/g))
      if (!failures.includes(channel)) served.add(`${role} ${channel}`)
  return failures
}

async function read(name) {
  const { metadata, spec, status } = await call('GET', 'apis/apps/v1', `statefulsets/${name}`)
  if (status.observedGeneration !== metadata.generation) throw new Error(`Kubernetes has not seen the change of ${name} yet`)
  const pod = await call('GET', 'api/v1', `pods/${name}-0`)
  const role = metadata.labels['app.kubernetes.io/component']
  const isDeleted = pod.metadata.deletionTimestamp !== undefined
  const isStarted = !isDeleted && pod.status.containerStatuses?.[0].started === true
  const isUp = isStarted && pod.spec.containers[0].command === undefined
  const failures = isUp ? await failuresOf(pod, role).catch(() => [undefined]) : [undefined]
  return {
    name,
    role,
    isStarted,
    isUp,
    isToStop: spec.template.spec.containers[0].command !== undefined,
    isOutdated: !isDeleted && pod.metadata.labels['controller-revision-hash'] !== status.updateRevision,
    // Clients reach a node only once Kubernetes has found it ready too.
    isReady: () =>
      failures.length === 0
        ? pod.status.containerStatuses[0].ready
        : failures.every((channel) => channel !== undefined && !served.has(`${role} ${channel}`)),
  }
}

/** Deletes one pod, and returns false if none is left. Throws what it has to wait for. */
async function step() {
  const nodes = await Promise.all(names.map(read))
  const outdated = nodes.filter(({ isOutdated }) => isOutdated)
  const urgent = outdated.find(({ isUp, isToStop }) => !isUp || isToStop)
  const next = urgent ?? outdated.find((node) => !node.isReady()) ?? outdated[0]
  const isLate = (node) => {
    if (node.role === next?.role) return node !== next && !node.isReady()
    return node.isToStop ? !node.isStarted : (replaced.has(node.name) || next === undefined) && !node.isReady()
  }
  const late = urgent === undefined ? nodes.find(isLate) : undefined
  if (late !== undefined) throw new Error(`${late.name} is not ready; see its log and its /readyz`)
  if (next === undefined) return false
  console.log(`replacing ${next.name}`)
  replaced.add(next.name)
  await call('DELETE', 'api/v1', `pods/${next.name}-0`)
  return true
}

let lastReason
for (let since = Date.now(); ; await sleep(1_000)) {
  try {
    if (!(await step())) break
    since = Date.now()
  } catch (error) {
    // Helm may give up first, and then shows this log.
    if (error.message !== lastReason) console.log(`waiting: ${error.message}`)
    lastReason = error.message
    if (Date.now() - since < timeout * 1_000) continue
    console.error(`the rollout has stopped, and \`helm upgrade\` continues it: ${error.message} ${error.cause ?? ''}`)
    process.exit(1)
  }
}
