import { join, relative } from 'node:path'
import type { NetworkConfig } from '@heddle/sdk'
import { resolveConfig } from '@heddle/sdk'
import { DataFolder, organizationPath } from '@heddle/sdk/host'
import { stringify } from 'yaml'
import { CommandError } from '../errors.ts'
import { assignAddresses, hasRoutableNodes } from './addresses.ts'
import { addInputs } from './inputs.ts'
import { newService, PRIVATE_FOLDER, type Project, type Service, WORKING_FOLDER } from './project.ts'
import { addDatabases, addKafka } from './servers.ts'

export interface ComposeSettings {
  readonly image: string
  /** `UID:GID` */
  readonly user: string
  /** The name of the containers' network file. */
  readonly networkFile: string
}

/**
 * Fills in a project: a service for each node, CA and server, and the network file that they read.
 *
 * @returns that file, resolved
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_PORT_TAKEN; ConfigError
 */
export function planProject(project: Project, { image, user, networkFile }: ComposeSettings): NetworkConfig {
  const { source, definition, services } = project
  chooseDataFolder(project)
  const data = (definition.storage as { folder: string }).folder
  const add = (name: string, command: string[], more: Partial<Service>): void => {
    if (Object.hasOwn(services, name))
      throw new CommandError('COMMAND_BAD_ARGUMENT', `the project needs the name ${name} for a service; rename that node`, {
        name,
      })
    services[name] = newService(image, 'default', {
      ...{ command, user, working_dir: WORKING_FOLDER, init: true },
      ...{ read_only: true, cap_drop: ['ALL'], security_opt: ['no-new-privileges:true'] },
      ...more,
      // Only the mounts below the data folder are persistent.
      tmpfs: ['/tmp:mode=1777', `${project.target(data)}:mode=1777`],
      environment: { HOME: '/tmp' },
    })
    project.mount(name, networkFile, 'read', `${WORKING_FOLDER}/network.yaml`)
    project.mount(name, new DataFolder(data).public, 'read')
  }
  const nodes = [...project.orderers, ...project.peers]
  for (const name of [...nodes, ...source.authorities.map((each) => each.name)]) {
    add(name, ['node', 'start', '--node', name], { restart: 'unless-stopped', stop_grace_period: '30s' })
    project.mount(name, new DataFolder(data).node(name), 'write')
  }
  // A member of a consortium decides for itself when to approve, and its own machine reaches the nodes.
  const approvers = source.consortium || source.chaincodes.length === 0 ? [] : approversOf(source)
  const deployers = approvers.map((organization) => `deploy.${organization.toLowerCase()}`)
  for (const name of deployers) {
    const depends_on = Object.fromEntries(nodes.map((node) => [node, { condition: 'service_healthy' } as const]))
    add(name, ['chaincode', 'deploy'], { restart: 'on-failure:3', depends_on, healthcheck: { disable: true } })
  }
  assignAddresses(project)
  addDatabases(project)
  addKafka(project)

  const config = resolveConfig(definition, { base: source.base, from: 'file' })
  const folderOf = (kind: 'peer' | 'orderer', organization: string): string =>
    join(data, relative(config.folder!, organizationPath(config.folder!, kind, organization)))
  for (const { name, kind, organization } of config.authorities) {
    const hasPeers = config.organizations.some((each) => each.name === organization)
    project.mount(name, folderOf(hasPeers ? 'peer' : kind, organization), 'write')
  }
  for (const [index, name] of deployers.entries()) project.mount(name, folderOf('peer', approvers[index]!), 'read')
  addInputs(project, config, deployers)
  return config
}

/** Genesis blocks record the addresses of the nodes, so nodes at other addresses are another network with its own data. */
function chooseDataFolder({ source, definition, notes }: Project): void {
  if (source.seed !== undefined)
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      "containers do not listen on loopback; remove 'seed', whose keys anyone can compute",
    )
  if (hasRoutableNodes(source) && source.folder !== undefined) {
    definition.storage ??= { folder: './data' }
    return
  }
  if (source.consortium) {
    const message =
      "a container cannot reach a node at a loopback address; give each one under 'nodes' an address of this machine, and publish them with `heddle channel update --addresses ORG`"
    throw new CommandError('COMMAND_BAD_ARGUMENT', message)
  }
  definition.storage = { folder: `./${PRIVATE_FOLDER}/data` }
  notes.add(
    `the containers form a separate network in ${PRIVATE_FOLDER}/data, because the file gives its nodes no addresses that they can reach`,
  )
}

/** Returns the organizations that approve a configured chaincode: the members of its channels that have peers. */
function approversOf({ organizations, channels, chaincodes }: NetworkConfig): string[] {
  const used = channels.filter(({ name }) => chaincodes.some((each) => each.channels.includes(name)))
  return organizations.flatMap(({ name, peers }) =>
    peers.length > 0 && used.some((each) => each.organizations.includes(name)) ? name : [],
  )
}

/** Returns the text of the Compose file. */
export function composeText({ source, services }: Project): string {
  const all = Object.values(services)
  const networks = all.flatMap((each) => Object.keys(each.networks)).filter((name) => name !== 'default')
  const volumes = all.flatMap((each) => each.volumes).filter(({ type }) => type === 'volume')
  const document = {
    name: source.name.toLowerCase().replaceAll('.', '-'),
    services,
    ...(networks.length > 0 && { networks: Object.fromEntries(networks.map((name) => [name, { internal: true }])) }),
    ...(volumes.length > 0 && { volumes: Object.fromEntries(volumes.map(({ source: name }) => [name, {}])) }),
  }
  const replacer = (_: unknown, value: unknown): unknown => {
    if (Array.isArray(value) && value.length === 0) return undefined
    // Compose would take `$` for the start of a variable.
    return typeof value === 'string' ? value.split('$').join('$$') : value
  }
  return stringify(document, replacer, { lineWidth: 0, aliasDuplicateObjects: false })
}
