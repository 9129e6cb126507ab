import { type Config, ConsensusType, EtcdRaftConfigMetadata, SerializedIdentity } from '@heddle/api/model'
import { addBlockSigners, type GenesisNode, OrderError, setConsensusMetadata } from '@heddle/consensus-kit'
import { certificateKey } from './consenters.ts'

/** The port used when a node has no address, as in Fabric's tools. */
const DEFAULT_PORT = 7050

/** Returns a node's consenter entry: its address (or its name if it has none) and its certificate. */
export function consenterOf({ name, identity, address }: GenesisNode): EtcdRaftConfigMetadata['consenters'][number] {
  const certificate = SerializedIdentity.decode(identity).idBytes
  const { host, port } = address ?? { host: name, port: DEFAULT_PORT }
  return { host, port, clientTlsCert: certificate, serverTlsCert: certificate }
}

/**
 * Returns the configuration with a consenter added, for `channel.update`. The node follows the chain up to this block,
 * joins as a learner, and becomes a voter once it has caught up. The BlockValidation policy is extended to it if necessary.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED if the channel is not ordered by Raft
 */
export function addConsenter(config: Config, node: GenesisNode): Config {
  const edited = editConsenters(config, (consenters) => [...consenters, consenterOf(node)])
  return addBlockSigners(edited, [node.identity])
}

/**
 * Returns the configuration with a consenter removed, for `channel.update`. A consenter that is added again gets a new
 * id, which is how a node recovers from a lost disk.
 *
 * @param host the consenter's host or name in the configuration; add `:port` if several consenters share a host
 * @param identity the node's SerializedIdentity, if known; it identifies a node whose address has changed
 * @throws OrderError ORDER_CONFIG_REFUSED unless exactly one consenter matches
 */
export function removeConsenter(config: Config, host: string, identity?: Uint8Array): Config {
  const key = identity && certificateKey(SerializedIdentity.decode(identity).idBytes)
  return editConsenters(config, (consenters) => {
    const isKnown = key !== undefined && consenters.some(({ clientTlsCert }) => certificateKey(clientTlsCert) === key)
    const matches = (each: Consenters[number]): boolean =>
      isKnown ? certificateKey(each.clientTlsCert) === key : each.host === host || `${each.host}:${each.port}` === host
    const found = consenters.filter(matches).length
    if (found === 1) return consenters.filter((each) => !matches(each))
    const names = consenters.map((each) => `${each.host}:${each.port}`)
    throw new OrderError('ORDER_CONFIG_REFUSED', `${found} consenters match ${host}; the consenters are ${names.join(', ')}`, {
      names,
    })
  })
}

/**
 * Returns the configuration with a consenter's certificate replaced, for `channel.update`. The consenter keeps its id
 * and its log. Restart the node with the new identity afterward.
 */
export function replaceCertificate(config: Config, host: string, node: GenesisNode): Config {
  return addConsenter(removeConsenter(config, host), node)
}

type Consenters = EtcdRaftConfigMetadata['consenters']

function editConsenters(config: Config, edit: (consenters: Consenters) => Consenters): Config {
  const value = config.channelGroup?.groups.get('Orderer')?.values.get('ConsensusType')
  const { type, metadata } = ConsensusType.decode(value?.value ?? new Uint8Array(0))
  if (type !== 'etcdraft') throw new OrderError('ORDER_CONFIG_REFUSED', `the channel is ordered by '${type}', not by etcdraft`)
  const { consenters, options } = EtcdRaftConfigMetadata.decode(metadata)
  return setConsensusMetadata(config, EtcdRaftConfigMetadata.encode({ consenters: edit(consenters), options }))
}
