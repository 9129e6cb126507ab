// Checks what other tests assume about the cluster, so that a fault of the cluster is not taken for one of Heddle.
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { LAST_RELEASE } from '../support/last-release.ts'
import { type Cluster, openCluster } from './cluster.ts'

const NAMESPACE = `heddle-environment-${randomUUID().slice(0, 8)}`
const FS_GROUP = 2000
const SERVER = `require('http').createServer((request, response) => response.end('hello')).listen(8080)`
const CLIENT = 'fetch(process.argv[1]).then((response) => response.text()).then(console.log)'
const LABELS = { app: 'web' }
const POLLING = { interval: 500 }

let cluster: Cluster
const kubectl = (...args: string[]) => cluster.kubectl(['-n', NAMESPACE, ...args])
const create = (apiVersion: string, kind: string, name: string, spec: object) =>
  cluster.kubectl(['-n', NAMESPACE, 'create', '-f', '-'], JSON.stringify({ apiVersion, kind, metadata: { name }, spec }))

function restrictedPod(container: object): object {
  const securityContext = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } }
  return {
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsNonRoot: true, fsGroup: FS_GROUP, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [{ name: 'main', imagePullPolicy: 'IfNotPresent', securityContext, ...container }],
  }
}

beforeAll(async () => {
  cluster = await openCluster()
  await kubectl('create', 'namespace', NAMESPACE)
  await kubectl('label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/enforce=restricted')
  const service = { selector: LABELS, ports: [{ port: 8080 }] }
  await create('v1', 'Service', 'web', service)
  await create('v1', 'Service', 'pods', { ...service, clusterIP: 'None', publishNotReadyAddresses: true })
  await create('apps/v1', 'StatefulSet', 'web', {
    serviceName: 'pods',
    replicas: 2,
    selector: { matchLabels: LABELS },
    template: {
      metadata: { labels: LABELS },
      spec: restrictedPod({
        image: cluster.images.current,
        command: ['node', '-e', SERVER],
        // The second pod never becomes ready.
        readinessProbe: { exec: { command: ['grep', 'web-0', '/etc/hostname'] }, periodSeconds: 1 },
        volumeMounts: [{ name: 'data', mountPath: '/data' }],
      }),
    },
    volumeClaimTemplates: [
      { metadata: { name: 'data' }, spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } } },
    ],
  })
  await kubectl('wait', 'statefulset/web', '--for=jsonpath={.status.readyReplicas}=1', '--timeout=2m')
})

afterAll(async () => {
  await cluster?.kubectl(['delete', 'namespace', NAMESPACE, '--wait=false']).finally(cluster.close)
})

it.each(['web.NAMESPACE.svc', 'web.NAMESPACE.svc.cluster.local', 'pods.NAMESPACE.svc', 'web-1.pods.NAMESPACE.svc'])(
  'pods and local processes reach %s',
  async (name) => {
    const args = ['-e', CLIENT, `http://${name.replace('NAMESPACE', NAMESPACE)}:8080`]
    await expect.poll(() => cluster.spawn(process.execPath, args).output(), POLLING).toBe('hello')
    for (const pod of ['web-0', 'web-1'])
      await expect.poll(() => kubectl('exec', pod, '--', 'node', ...args), POLLING).toBe('hello\n')
  },
)

it('refuses a pod that breaks the security level', async () => {
  await expect(kubectl('run', 'unrestricted', `--image=${cluster.images.current}`)).rejects.toThrow('violates PodSecurity')
})

it("runs a CronJob's job from the previous image", async () => {
  const spec = { ...restrictedPod({ image: cluster.images.previous, args: ['--version'] }), restartPolicy: 'Never' }
  await create('batch/v1', 'CronJob', 'version', { schedule: '@yearly', jobTemplate: { spec: { template: { spec } } } })
  await kubectl('create', 'job', 'version', '--from=cronjob/version')
  await kubectl('wait', 'job/version', '--for=condition=Complete', '--timeout=2m')
  expect(await kubectl('logs', 'job/version')).toContain(`heddle ${LAST_RELEASE.version} `)
})

it('evicts a pod only within its disruption budget, and gives the next one its volume', async () => {
  const eviction = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'web-0' } })
  const evict = () =>
    cluster.kubectl(['create', `--raw=/api/v1/namespaces/${NAMESPACE}/pods/web-0/eviction`, '-f', '-'], eviction)
  await kubectl('exec', 'web-0', '--', 'touch', '/data/kept', '/tmp/lost')
  await create('policy/v1', 'PodDisruptionBudget', 'web', { minAvailable: 1, selector: { matchLabels: LABELS } })
  await kubectl('wait', 'pdb/web', '--for=jsonpath={.status.currentHealthy}=1')
  await expect(evict()).rejects.toThrow('disruption budget')
  await kubectl('delete', 'pdb/web')
  await evict()
  const groupInNewPod = () => kubectl('exec', 'web-0', '--', 'sh', '-c', 'test ! -e /tmp/lost && stat --printf=%g /data/kept')
  await expect.poll(groupInNewPod, POLLING).toBe(String(FS_GROUP))
})

it('connects Helm to the cluster', async () => {
  expect(JSON.parse(await cluster.helm(['list', '-n', NAMESPACE, '-o', 'json']))).toEqual([])
})
