import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { NetworkConfig } from '@heddle/sdk'
import { DataFolder, nodesOf, storedConfigBlock, validateConfigBlock } from '@heddle/sdk/host'
import { addInputs } from '../compose/inputs.ts'
import { newService, type Project } from '../compose/project.ts'
import { CommandError } from '../errors.ts'
import { openIdentityOf } from '../network/identity.ts'
import { inCluster, type PodListener, resourceName } from './listeners.ts'
import { type Files, filesBelow, inputFiles, inputVariables, keyFolders, POD_DATA } from './secrets.ts'

/** Kubernetes' limit for a Secret. */
const MAX_SECRET_BYTES = 1024 * 1024

/** The keys of a Secret are flat. The escape of `_` keeps two paths from having one key. */
const keyOf = (path: string): string =>
  path.replace(/[^A-Za-z0-9.-]/g, (char) => (char === '/' ? '_' : `__${char.codePointAt(0)}_`))
const inBase64 = (files: Files, nameOf = (path: string) => path) =>
  Object.fromEntries([...files].map(([path, bytes]) => [nameOf(path), bytes.toString('base64')]))

/** Returns the roles of an organization's nodes by their names. */
export function rolesOf({ orderers, organizations, authorities }: NetworkConfig, mspId: string): Map<string, string> {
  const all = [
    ...orderers.map((each) => ({ ...each, role: 'orderer' })),
    ...organizations.map((each) => ({ ...each, nodes: each.peers, role: 'peer' })),
    ...authorities.map((each) => ({ ...each, nodes: [each.name], role: 'ca' })),
  ]
  return new Map(all.flatMap(({ nodes, role, mspId: owner }) => (owner === mspId ? nodes.map((node) => [node, role]) : [])))
}

/**
 * Returns the namespace that the hosts name, or else the given one.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function namespaceOf(listeners: readonly PodListener[], given: string | undefined): string | undefined {
  const names = new Set([given, ...listeners.map(({ host }) => inCluster(host).namespace)].filter((name) => name !== undefined))
  if (names.size <= 1) return [...names][0]
  throw new CommandError('COMMAND_BAD_ARGUMENT', `the hosts and --namespace name several namespaces: ${[...names].join(', ')}`)
}

/** Returns the chart's values for one organization of a prepared folder, and the Secrets that they name. */
export async function planRelease(
  project: Project,
  mspId: string,
  namespace: string,
  listeners: ReadonlyMap<string, readonly PodListener[]>,
) {
  const { source, definition, notes } = project
  const data = new DataFolder(source.folder!)
  const roles = rolesOf(source, mspId)
  for (const name of [...project.orderers, ...project.peers, ...source.authorities.map((each) => each.name)])
    project.services[name] = newService('', '', {})
  addInputs(project, source, [])
  const secrets: object[] = []
  const nodes: Record<string, object> = {}
  for (const [node, role] of roles) {
    const secret = (purpose: string, files: Files, nameOf = keyOf) => {
      if (files.size === 0) return undefined
      const name = `${resourceName(node)}-${purpose}`
      if (Buffer.concat([...files.values()]).length > MAX_SECRET_BYTES)
        throw new CommandError(
          'COMMAND_BAD_ARGUMENT',
          `the Secret ${name} would exceed 1 MiB; name large files by absolute paths, and mount them with pod.volumes`,
          { node },
        )
      secrets.push({ apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace }, data: inBase64(files, nameOf) })
      return { secret: name, items: Object.fromEntries(files.keys().map((path) => [path, nameOf(path)])) }
    }
    const folders = Object.entries(await keyFolders(project, node)).filter(([, { files }]) => files.size > 0)
    nodes[node] = {
      role,
      listeners: listeners.get(node),
      keys: Object.fromEntries(folders.map(([purpose, { path, files }]) => [purpose, { path, ...secret(purpose, files) }])),
      files: secret('files', inputFiles(project, node)),
      variables: secret('variables', inputVariables(project, node), (name) => name)?.secret,
    }
    if (existsSync(join(data.node(node), 'ledgers')))
      notes.add(`${node} has a ledger here, but a new volume is empty; stop it, back it up, and restore it in the cluster`)
  }
  if (![...roles.values()].includes('ca'))
    notes.add(
      "without a CA service the nodes cannot renew their certificates; add 'ca', or repeat this command before they expire",
    )
  const values = {
    network: { ...definition, storage: { ...(definition.storage as object), folder: POD_DATA } },
    nodes,
    disruptionBudget: { orderers: await spareOrderers(source, mspId) },
    public: inBase64(filesBelow(data.public)),
  }
  return { values, secrets }
}

/** Returns 0 if a channel cannot order without one of the organization's consenters, according to the stored configs, and otherwise 1. */
async function spareOrderers(network: NetworkConfig, mspId: string): Promise<number> {
  using identity = await openIdentityOf(network)
  for (const { name } of network.channels) {
    const config = validateConfigBlock((await storedConfigBlock(network, name))!, identity.provider)
    const orderers = nodesOf(config).filter(({ role }) => role === 'orderer')
    const consenters = orderers.filter(({ isConsenter }) => isConsenter)
    // To lose one, BFT needs four and Raft three. Orderers without a quorum only need each other to serve.
    const [members, needed] =
      consenters.length === 0 ? [orderers, 2] : [consenters, config.ordering.consenters.length > 0 ? 4 : 3]
    if (members.length < needed && members.some((each) => each.mspId === mspId)) return 0
  }
  return 1
}
