// The checks of relations between options, which the schema cannot express.

import type { Problem } from '@heddle/api/internal/config/check-shape'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { formatAddress, isLoopbackAddress, parseAddress } from '@heddle/api/internal/model/address'
import { plainTextProblem } from '@heddle/api/internal/model/plain-text'
import { isElementName } from '@heddle/core/internal/channel/config/names'
import type {
  Address,
  ChaincodeConfig,
  ChaincodeServerConfig,
  NetworkConfig,
  OrganizationConfig,
} from '@heddle/core/internal/config/definition'
import { channelRuleProblems } from './channel-rules.ts'
import { knownMspIds, unknownMspProblems } from './endorsement-policy.ts'
import { listenerProblems, sharesPort } from './listeners.ts'

/** Returns the problems with node addresses. */
function addressProblems(config: NetworkConfig): Problem[] {
  const { nodes, services, authorities, organizations, seed } = config
  const orderers = [...config.orderers, ...(config.previousOrdering?.orderers ?? [])]
  const names = [...new Set([...orderers.flatMap((each) => each.nodes), ...organizations.flatMap((each) => each.peers)])]
  const problems: Problem[] = []
  const owners = new Map<string, string>()
  /** @param minPort 0 (any free port) is allowed only for services */
  const claim = (path: Problem['path'], owner: string, minPort: 0 | 1, address: Address, listen = address): void => {
    if (Math.min(address.port, listen.port) < minPort) problems.push({ path, message: 'has the invalid port 0' })
    const place = formatAddress(address)
    const other = owners.get(place)
    if (other !== undefined && address.port > 0) problems.push({ path, message: `has the same address as ${other}, ${place}` })
    owners.set(place, owner)
  }
  for (const { name, address, admin, mutualTls, clientAuthorities } of services) {
    const path = ['services', name]
    if (!names.includes(name)) problems.push({ path, message: `is not a node of the network${suggestion(name, names)}` })
    if (!sharesPort(config, name)) claim(path, `the services of ${name}`, 0, address)
    if (clientAuthorities.length > 0 && !mutualTls)
      problems.push({ path: [...path, 'clientAuthorities'], message: "requires 'mutualTls: true'" })
    if (admin === undefined) continue
    if (!orderers.some((each) => each.nodes.includes(name)))
      problems.push({ path: [...path, 'admin'], message: 'is for orderers only' })
    claim([...path, 'admin'], `the administrators of ${name}`, 0, admin.address)
  }
  for (const { name, address, listen } of authorities) {
    claim([name], name, 1, address, listen)
    if (authorities.find((each) => each.name === name)?.address !== address)
      problems.push({ path: [name], message: "is set under both 'organizations' and 'orderers'; set it once" })
    if (names.includes(name)) problems.push({ path: [name], message: 'is also the name of a node; rename the node' })
  }
  if (nodes.length === 0) return problems
  for (const { name, address, listen } of nodes) {
    const path = ['nodes', name]
    if (!names.includes(name)) problems.push({ path, message: `is not a node of the network${suggestion(name, names)}` })
    claim(path, name, 1, address, listen)
  }
  for (const name of names)
    if (!nodes.some((node) => node.name === name))
      problems.push({ path: ['nodes'], message: `has no address for ${name}; give every node an address, or none` })
  if (seed !== undefined)
    problems.push({ path: ['seed'], message: 'produces keys that anyone can compute; use it only for networks in one process' })
  return problems
}

export function sourceProblems(each: ChaincodeConfig): Problem[] {
  const path = ['chaincodes', each.name]
  const given = [each.chaincode, each.module, each.project, each.server].filter((source) => source !== undefined)
  if (given.length !== 1) return [{ path, message: "needs either 'module', 'project', 'server' or, in code, 'chaincode'" }]
  if (each.server !== undefined) return serverProblems(each.server, [...path, 'server'])
  if (each.export !== undefined && each.module === undefined) return [{ path: [...path, 'export'], message: "requires 'module'" }]
  return []
}

function serverProblems({ address, listen, tls }: ChaincodeServerConfig, path: readonly string[]): Problem[] {
  if ((address === undefined) === (listen === undefined))
    return [{ path: [...path], message: "needs either 'address', to connect to the server, or 'listen', to wait for it" }]
  const exposed = tls ? undefined : Object.values(listen ?? {}).find((each) => !isLoopbackAddress(parseAddress(each).host))
  if (exposed !== undefined)
    return [
      {
        path: [...path, 'listen'],
        message: `lets anyone register chaincode at ${exposed} in plain text; set 'tls' or use a loopback address`,
      },
    ]
  if (!tls)
    return (typeof address === 'string' ? [address] : Object.values(address ?? {})).flatMap((each) => {
      const allow = typeof address === 'string' ? `server: { address: '${each}', tls: false }` : undefined
      const problem = plainTextProblem(parseAddress(each).host, tls, 'set tls.rootCertificate', allow)
      return problem === undefined ? [] : { path: [...path], message: `has no tls: ${problem}` }
    })
  const at = [...path, 'tls']
  if ((tls.key === undefined) !== (tls.certificate === undefined))
    return [{ path: at, message: "needs 'key' and 'certificate' together" }]
  if (listen !== undefined && tls.key === undefined)
    return [{ path: at, message: "needs the peer's 'key' and 'certificate' when 'listen' is set" }]
  return []
}

export type Organizations = Pick<NetworkConfig, 'organizations' | 'orderers'>

/** Returns the problems with duplicate or invalid organization and node names. */
export function organizationProblems({ organizations, orderers }: Organizations): Problem[] {
  const problems: Problem[] = []
  const reportDuplicates = (path: string, what: string, list: readonly string[]) => {
    for (const name of new Set(list.filter((each, index) => list.indexOf(each) !== index)))
      problems.push({ path: [path], message: `has the ${what} '${name}' twice` })
  }
  // An organization that runs both peers and orderers is listed twice.
  const isSame = (a: Pick<OrganizationConfig, 'name' | 'mspId' | 'group'>, b: typeof a): boolean =>
    a.name === b.name && a.mspId === b.mspId && a.group === b.group
  const all = [...organizations, ...orderers.filter((each) => !organizations.some((other) => isSame(each, other)))]
  for (const { name, group } of all)
    if (!isElementName(group))
      problems.push({
        path: ['organizations'],
        message: `has '${name}', whose group name '${group}' is invalid; set 'group' to letters, digits, '.' and '-'`,
      })
  reportDuplicates(
    'organizations',
    'name',
    all.map((each) => each.name.toLowerCase()),
  )
  reportDuplicates(
    'organizations',
    'MSP id',
    all.map((each) => each.mspId),
  )
  reportDuplicates(
    'organizations',
    'peer',
    organizations.flatMap((each) => each.peers),
  )
  reportDuplicates(
    'orderers',
    'node',
    orderers.flatMap((each) => each.nodes),
  )
  return problems
}

/** Returns the problems that involve more than one option. */
export function contradictions(config: NetworkConfig): Problem[] {
  const problems: Problem[] = []
  const report = (path: (string | number)[], message: string) => problems.push({ path, message })
  const names = config.organizations.map((each) => each.name)
  const channelNames = config.channels.map((each) => each.name)

  problems.push(...organizationProblems(config))
  if (channelNames.length === 0 && !config.consortium) report(['channels'], 'needs at least one channel')
  for (const channel of config.channels) {
    const path = ['channels', channel.name]
    channel.organizations.forEach((name, index) => {
      if (!names.includes(name))
        report(
          [...path, 'organizations', index],
          `names the organization '${name}', which is not defined${suggestion(name, names)}`,
        )
    })
    const { preferredMaxBytes, absoluteMaxBytes } = channel.batch
    if (preferredMaxBytes > absoluteMaxBytes)
      report([...path, 'batch', 'preferredMaxBytes'], `is ${preferredMaxBytes}, more than absoluteMaxBytes, ${absoluteMaxBytes}`)
    problems.push(...channelRuleProblems(channel, config))
  }
  for (const each of config.chaincodes) {
    problems.push(...sourceProblems(each))
    const path = ['chaincodes', each.name]
    each.channels.forEach((name, index) => {
      if (!channelNames.includes(name))
        report([...path, 'channels', index], `names the channel '${name}', which is not defined${suggestion(name, channelNames)}`)
    })
    // The policies of a consortium name organizations that only the ledger knows, so they are checked when they are deployed.
    if (!config.consortium) problems.push(...unknownMspProblems(each, knownMspIds(config), path, 'is not defined'))
    each.organizations?.forEach((name, index) => {
      if (!names.includes(name))
        report(
          [...path, 'organizations', index],
          `names the organization '${name}', which is not defined${suggestion(name, names)}`,
        )
    })
  }
  const peerNames = config.organizations.flatMap(({ peers }) => peers)
  for (const { name, peers = [] } of config.peerServices)
    for (const peer of peers.filter((each) => !peerNames.includes(each)))
      report(['peerServices', name, 'peers'], `names the peer '${peer}', which is not defined${suggestion(peer, peerNames)}`)
  for (const peer of Object.keys(config.stateDbByPeer).filter((each) => !peerNames.includes(each)))
    report(['stateDbByPeer', peer], `is not a peer of the network${suggestion(peer, peerNames)}`)
  problems.push(...addressProblems(config), ...listenerProblems(config))
  if (config.seed !== undefined && config.folder !== undefined)
    report(['seed'], 'produces keys that anyone can compute; use it only with in-memory storage, not with a data folder')
  return problems
}
