import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { kubectl as kubectlPath } from '../support/install.ts'
import { type Command, command, unset } from './command.ts'
import { HOST_ADDRESS, type IsolatedHost } from './isolated-host.ts'

const ISOLATED_CONTEXT = 'heddle-isolated'

const SERVICE_RANGE = '10.96.0.0/16'
const ETCD_URL = 'http://127.0.0.1:2379'

export interface ControlPlane {
  /** The path of the administrator's credentials, which every component uses. */
  readonly kubeconfig: string
  readonly kubectl: Command
}

/** Starts etcd, the API server, the controllers and the scheduler. The default admission plugins include PodSecurity. */
export async function startControlPlane(host: IsolatedHost): Promise<ControlPlane> {
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const serviceAccountKey = host.write('service-account.key', privateKey.export({ type: 'sec1', format: 'pem' }).toString())
  const certificates = join(host.folder, 'certificates')
  const rootCertificate = join(certificates, 'apiserver.crt')
  const name = ISOLATED_CONTEXT
  const kubeconfig = host.write('kubeconfig', {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name, cluster: { server: `https://${HOST_ADDRESS}:6443`, 'certificate-authority': rootCertificate } }],
    users: [{ name, user: { token } }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    'current-context': name,
  })

  // Its data is in memory, so that the API stays responsive while ledgers keep the disk busy.
  host.startDaemon('etcd', { 'data-dir': '/run/etcd', 'listen-client-urls': ETCD_URL, 'advertise-client-urls': ETCD_URL })
  host.startDaemon('kube-apiserver', {
    'etcd-servers': ETCD_URL,
    'advertise-address': HOST_ADDRESS,
    'cert-dir': certificates,
    'token-auth-file': host.write('tokens.csv', `${token},admin,admin,system:masters\n`),
    'authorization-mode': 'RBAC',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': serviceAccountKey,
    'service-account-signing-key-file': serviceAccountKey,
    'service-cluster-ip-range': SERVICE_RANGE,
    'kubelet-preferred-address-types': 'InternalIP',
  })
  const kubectl = command(host.clients(clientEnvironment(host, kubeconfig)), kubectlPath())
  await host.waitUntil('the API server is ready', () => kubectl(['get', '--raw=/readyz']))

  const singleInstance = { kubeconfig, 'leader-elect': false, 'secure-port': 0 }
  host.startDaemon('kube-scheduler', singleInstance)
  host.startDaemon('kube-controller-manager', {
    ...singleInstance,
    'root-ca-file': rootCertificate,
    'service-account-private-key-file': serviceAccountKey,
  })
  return { kubeconfig, kubectl }
}

/** Returns the variables that keep kubectl and Helm away from the user's clusters and caches. */
export function clientEnvironment(host: IsolatedHost, kubeconfig: string): NodeJS.ProcessEnv {
  return { ...unset(/^HELM_/), KUBECONFIG: kubeconfig, KUBECACHEDIR: join(host.folder, 'kubectl-cache') }
}
