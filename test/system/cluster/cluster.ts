import { helm, kubernetesPrograms } from '../support/install.ts'
import { type Command, command, type Spawn, spawnLocally } from './command.ts'
import { clientEnvironment, startControlPlane } from './control-plane.ts'
import { currentImage, previousImage } from './images.ts'
import { IsolatedHost } from './isolated-host.ts'
import { joinNode, startRuntime } from './worker-node.ts'

export interface Cluster {
  readonly kubectl: Command
  readonly helm: Command
  /** Starts a local process that resolves the cluster's names and reaches its Services. For an existing cluster, the machine must provide both. */
  readonly spawn: Spawn
  /** The images of this checkout and of the last release, for the pull policy `IfNotPresent`. */
  readonly images: { readonly current: string; readonly previous: string }
  /** Ends an isolated cluster and the processes from `spawn`. An existing cluster keeps what a test has created. */
  close(): Promise<void>
}

/** Opens the cluster that HEDDLE_TEST_KUBE_CONTEXT names, or else starts an isolated one. It never falls back to the user's current context. */
export async function openCluster(): Promise<Cluster> {
  const context = process.env.HEDDLE_TEST_KUBE_CONTEXT
  return context ? openExistingCluster(context) : startIsolatedCluster()
}

/** Starts a cluster of one node, which ends with this process. It enforces neither resource limits nor network policies. */
async function startIsolatedCluster(): Promise<Cluster> {
  const current = await currentImage()
  const previous = await previousImage()
  const host = await IsolatedHost.start(kubernetesPrograms())
  return host.setUp(async () => {
    await startRuntime(host, [current, previous])
    const controlPlane = await startControlPlane(host)
    await joinNode(host, controlPlane)
    const spawn = host.clients(clientEnvironment(host, controlPlane.kubeconfig))
    return {
      kubectl: controlPlane.kubectl,
      helm: command(spawn, helm()),
      spawn,
      images: { current: current.reference, previous: previous.reference },
      close: () => host.close(),
    }
  })
}

async function openExistingCluster(context: string): Promise<Cluster> {
  const images = { current: imageIn('HEDDLE_TEST_IMAGE'), previous: imageIn('HEDDLE_TEST_PREVIOUS_IMAGE') }
  const children = new AsyncDisposableStack()
  const spawn: Spawn = (...args) => children.use(spawnLocally(...args))
  const kubectl = command(spawn, 'kubectl', `--context=${context}`)
  await kubectl(['get', '--raw=/readyz'])
  return {
    kubectl,
    helm: command(spawn, helm(), `--kube-context=${context}`),
    spawn,
    images,
    close: () => children.disposeAsync(),
  }
}

function imageIn(variable: string): string {
  const image = process.env[variable]
  if (!image) throw new Error(`with HEDDLE_TEST_KUBE_CONTEXT, set ${variable} to an image that the cluster can pull`)
  return image
}
