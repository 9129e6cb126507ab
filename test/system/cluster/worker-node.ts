import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { BASE_IMAGE } from './base-image.ts'
import { CONTAINERD_SOCKET, startContainerd } from './containerd.ts'
import type { ControlPlane } from './control-plane.ts'
import type { Image } from './images.ts'
import { HOST_ADDRESS, type IsolatedHost } from './isolated-host.ts'

const NODE_NAME = 'node'
const POD_RANGE = '10.244.0.0/16'
const DOMAIN = 'cluster.local'
/** A volume serves one claim, and is not reused. */
const VOLUME_COUNT = 100

/** Starts the container runtime for a kubelet, and loads images into it. */
export async function startRuntime(host: IsolatedHost, images: readonly Image[]): Promise<void> {
  // `ptp` routes between pods. Across a bridge, replies from a Service would bypass the firewall unless the kernel has br_netfilter.
  const network = host.write('cni/pods.conflist', {
    cniVersion: '0.4.0',
    name: 'pods',
    plugins: [{ type: 'ptp', ipam: { type: 'host-local', subnet: POD_RANGE, routes: [{ dst: '0.0.0.0/0' }] } }],
  })
  // In a sandbox, even root may lack cgroup controllers and the right to lower OOM scores.
  const ctr = await startContainerd(
    host,
    `[plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${BASE_IMAGE}"
    restrict_oom_score_adj = true
    disable_cgroup = true
    disable_apparmor = true
    [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "${join(host.packages, 'usr/lib/cni')}"
    conf_dir = "${dirname(network)}"`,
  )
  for (const { archive } of images) await ctr(['--namespace=k8s.io', 'images', 'import', archive])
}

/** Makes the host the cluster's only node, and resolves once pods can run on it. The runtime must be running. */
export async function joinNode(host: IsolatedHost, { kubeconfig, kubectl }: ControlPlane): Promise<void> {
  startKubelet(host, kubeconfig)
  startProxy(host, kubeconfig)
  startDns(host, kubeconfig)
  await kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items: createStorage(host) }))
  await host.waitUntil('the node is ready', () => kubectl(['wait', `node/${NODE_NAME}`, '--for=condition=Ready', '--timeout=5s']))
  await host.waitUntil('the controllers run', () => kubectl(['get', 'serviceaccount', 'default']))
  await host.waitUntil('a Service answers at its name', () =>
    kubectl(['get', '--raw=/readyz', '--server=https://kubernetes.default.svc', '--request-timeout=2s']),
  )
}

function startKubelet(host: IsolatedHost, kubeconfig: string): void {
  const config = host.write('kubelet.json', {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${CONTAINERD_SOCKET}`,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDNS: [HOST_ADDRESS],
    clusterDomain: DOMAIN,
    // Like the runtime, it asks for no controller, no lower OOM score and no higher limit.
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    oomScoreAdj: 0,
    maxOpenFiles: 20_000,
    failSwapOn: false,
    // What else fills the machine's disk must not evict pods, or delete images that cannot be pulled again.
    evictionHard: { 'nodefs.available': '0%', 'imagefs.available': '0%' },
    imageGCHighThresholdPercent: 100,
    // By default, a changed Secret takes a minute to reach its pods.
    syncFrequency: '5s',
  })
  host.startDaemon('kubelet', { kubeconfig, config, 'hostname-override': NODE_NAME, 'node-ip': HOST_ADDRESS })
}

function startProxy(host: IsolatedHost, kubeconfig: string): void {
  host.startDaemon('kube-proxy', {
    kubeconfig,
    'hostname-override': NODE_NAME,
    'proxy-mode': 'iptables',
    // With 0, it leaves these settings of the machine alone.
    'conntrack-max-per-core': 0,
    'conntrack-tcp-timeout-established': 0,
    'conntrack-tcp-timeout-close-wait': 0,
    'oom-score-adj': 0,
  })
}

function startDns(host: IsolatedHost, kubeconfig: string): void {
  const corefile = `${DOMAIN} {
      errors
      kubernetes {
        kubeconfig "${kubeconfig}"
      }
    }
    . {
      template ANY ANY {
        rcode NXDOMAIN
      }
    }`
  host.startDaemon('coredns', { conf: host.write('Corefile', corefile) })
  host.setSearchDomains(`svc.${DOMAIN}`, DOMAIN)
}

/** Creates folders, and returns the default storage class and its volumes. Kubelet applies `fsGroup` to `local` ones, but not to `hostPath`. */
function createStorage(host: IsolatedHost): object[] {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
  }
  const onNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [NODE_NAME] }] }
  const volumes = Array.from({ length: VOLUME_COUNT }, (_, index) => {
    const path = `/var/lib/volumes/${index}`
    mkdirSync(join(host.folder, path), { recursive: true })
    return {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `local-${index}` },
      spec: {
        storageClassName: storageClass.metadata.name,
        capacity: { storage: '100Gi' },
        accessModes: ['ReadWriteOnce'],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [onNode] } },
      },
    }
  })
  return [storageClass, ...volumes]
}
