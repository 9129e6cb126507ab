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

async function read(name) {
  const { metadata, spec, status } = await call('GET', 'apis/apps/v1', `statefulsets/${name}`)
  if (status.observedGeneration !== metadata.generation) throw new Error(`Kubernetes has not seen the change of ${name} yet`)
  const pod = await call('GET', 'api/v1', `pods/${name}-0`)
  const isDeleted = pod.metadata.deletionTimestamp !== undefined
  return {
    name,
    role: metadata.labels['app.kubernetes.io/component'],
    isDeleted,
    isStopped: spec.template.spec.containers[0].command?.[0] === 'sleep',
    isRunning: pod.status.phase === 'Running' && !isDeleted,
    isCurrent: pod.metadata.labels['controller-revision-hash'] === status.updateRevision,
    isReady: !isDeleted && pod.status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true,
    // A node that is merely unready may still hold up the quorum of another channel.
    isDown: pod.status.containerStatuses?.[0].started !== true || pod.spec.containers[0].command !== undefined,
  }
}

/** The nodes that were ready before they were replaced, and must be so again. */
const awaited = new Set()

/** Deletes one pod, and returns false if none is left. Throws what it has to wait for. */
async function step() {
  const nodes = await Promise.all(names.map(read))
  const outdated = nodes.filter(({ isCurrent, isDeleted }) => !isCurrent && !isDeleted)
  const next =
    outdated.find(({ isDown, isStopped }) => isDown || isStopped) ?? outdated.find(({ isReady }) => !isReady) ?? outdated[0]
  const blocks = (node) => {
    if (node.isStopped) return !node.isRunning || (next?.isReady === true && node.role === 'orderer' && next.role === 'orderer')
    return (
      node.isDown ||
      node.isDeleted ||
      (!node.isReady && (awaited.has(node.name) || (next?.isReady === true && node.role === next.role)))
    )
  }
  const late = next?.isDown || next?.isStopped ? undefined : nodes.find(blocks)
  if (late !== undefined) throw new Error(`${late.name} is not ready; see its log and its /readyz`)
  if (next === undefined) return false
  console.log(`replacing ${next.name}`)
  if (next.isReady) awaited.add(next.name)
  await call('DELETE', 'api/v1', `pods/${next.name}-0`)
  return true
}

for (let since = Date.now(); ; await sleep(1_000)) {
  try {
    if (!(await step())) break
    since = Date.now()
  } catch (error) {
    if (Date.now() - since < timeout * 1_000) continue
    console.error(`the rollout has stopped, and \`helm upgrade\` continues it: ${error.message} ${error.cause ?? ''}`)
    process.exit(1)
  }
}
