import { formatAddress } from '@heddle/sdk/host'
import { Document, type Scalar, visit, type YAMLMap } from 'yaml'

/** What `heddle org init` writes. Nodes are given without the organization's suffix, as `peer0`. */
export interface OrganizationAnswers {
  readonly name: string
  readonly mspId: string | undefined
  readonly keyType?: string | undefined
  /** Returns the host that a node advertises, and the local address on which it listens. */
  readonly hostsOf: (node: string) => { readonly host: string; readonly listen: string }
  readonly port: number
  readonly peers: readonly string[]
  readonly orderers: readonly string[]
  /** Undefined for the default client. */
  readonly clients: readonly string[] | undefined
  /** Whether the organization runs a CA service. */
  readonly hasCa: boolean
  readonly ordering: unknown
  readonly identity: unknown
}

const COMMENTS: Readonly<Record<string, string>> = {
  consortium: 'This file lists one organization. The other members come from the channels that `heddle channel join` stores.',
  nodes: 'Where nodes reach each other. After a change, run `heddle node prepare` and `heddle channel update --addresses ORG`.',
  services: "Where clients reach the nodes. An orderer's admin listener joins it to channels while it runs.",
}

/** Returns the commented network.yaml of one organization. */
export function organizationText(answers: OrganizationAnswers): string {
  const { name, mspId, keyType, hostsOf, peers, orderers, clients, ordering, identity } = answers
  const isByName = (label: string): boolean => hostsOf(label).host.includes('*')
  // The advertised port is then the proxy's.
  let port = isByName('') ? (answers.port < 1024 ? 7050 : answers.port + 1) : answers.port
  /** With a wildcard, the listeners differ in their hosts and all advertise the first port. */
  const next = (label: string, suffix = '') => {
    const { host, listen } = hostsOf(label)
    const at = port++
    const address = formatAddress({ host: host.replace('*', label + suffix), port: isByName(label) ? answers.port : at })
    return listen === host ? { address } : { address, listen: formatAddress({ host: listen, port: at }) }
  }
  const short = <T extends { address: string }>(listener: T) => (Object.keys(listener).length === 1 ? listener.address : listener)
  const nodes: Record<string, unknown> = {}
  const services: Record<string, unknown> = {}
  for (const [index, label] of [...orderers, ...peers].entries()) {
    const node = `${label}.${name.toLowerCase()}`
    const first = next(label)
    const isPeer = index >= orderers.length
    const aliases = isPeer && isByName(label) && { aliases: [hostsOf(label).host.replace('*', 'gateway')] }
    nodes[node] = isByName(label) ? first.address : short(first)
    services[node] = short({
      ...(isByName(label) ? first : next(label)),
      ...aliases,
      ...(!isPeer && { admin: short(next(label, '-admin')) }),
    })
  }
  const hasOrderers = orderers.length > 0
  const isOrdererOnly = hasOrderers && peers.length === 0
  const ca = answers.hasCa ? short(next('ca')) : undefined
  const document = new Document({
    name: name.toLowerCase(),
    consortium: true,
    organizations: isOrdererOnly ? [] : [{ name, mspId, keyType, peers: peers.length === 0 ? 0 : peers, clients, ca }],
    orderers: hasOrderers
      ? { organization: name, mspId, keyType, nodes: orderers, ca: isOrdererOnly ? ca : undefined }
      : undefined,
    ordering: hasOrderers ? ordering : undefined,
    identity,
    nodes,
    services,
  })
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every((item) => 'value' in (item as object))
    },
  })
  for (const { key } of (document.contents as YAMLMap<Scalar<string>>).items) {
    const comment = COMMENTS[key.value]
    if (comment !== undefined) Object.assign(key, { commentBefore: ` ${comment}`, spaceBefore: true })
  }
  return document.toString({ lineWidth: 0, flowCollectionPadding: false })
}
