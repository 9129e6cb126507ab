import { ETCDRAFT, setConsensusMetadata } from '@heddle/api/internal/channel/consensus-metadata'
import { addBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { type Config } from '@heddle/api/internal/model/messages/configtx'
import { EtcdRaftConfigMetadata } from '@heddle/api/internal/model/messages/etcdraft'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { ConsensusType } from '@heddle/api/internal/model/messages/orderer-configuration'
import { OrderError } from '@heddle/api/internal/ordering/errors'
import { type GenesisNode } from '@heddle/api/internal/ports/plugin'

/** The port used when a node has no address, as in Fabric's tools. */
const DEFAULT_PORT = 7050

/** Returns a node's consenter entry: its address (or its name if it has none) and its certificate. */
export function raftConsenterOf({ name, identity, address }: GenesisNode): EtcdRaftConfigMetadata['consenters'][number] {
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
export function addRaftConsenter(config: Config, node: GenesisNode): Config {
  const edited = editConsenters(config, (consenters) => [...consenters, raftConsenterOf(node)])
  return addBlockSigners(edited, [node.identity])
}

/**
 * Returns the configuration without the consenter whose certificate has a node's key or, if none has, the one at `host` or `host:port`.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED unless exactly one consenter matches
 */
export function removeRaftConsenter(config: Config, host: string, hasKey: (certificate: Uint8Array) => boolean): Config {
  return editConsenters(config, (consenters) => {
    const isKnown = consenters.some(({ clientTlsCert }) => hasKey(clientTlsCert))
    const matches = (each: Consenters[number]): boolean =>
      isKnown ? hasKey(each.clientTlsCert) : each.host === host || `${each.host}:${each.port}` === host
    const found = consenters.filter(matches).length
    if (found === 1) return consenters.filter((each) => !matches(each))
    const names = consenters.map((each) => `${each.host}:${each.port}`)
    throw new OrderError('ORDER_CONFIG_REFUSED', `${found} consenters match ${host}; the consenters are ${names.join(', ')}`, {
      names,
    })
  })
}

type Consenters = EtcdRaftConfigMetadata['consenters']

function editConsenters(config: Config, edit: (consenters: Consenters) => Consenters): Config {
  const value = config.channelGroup?.groups.get('Orderer')?.values.get('ConsensusType')
  const { type, metadata } = ConsensusType.decode(value?.value ?? new Uint8Array(0))
  if (type !== ETCDRAFT) throw new OrderError('ORDER_CONFIG_REFUSED', `the channel is ordered by '${type}', not by etcdraft`)
  const { consenters, options } = EtcdRaftConfigMetadata.decode(metadata)
  return setConsensusMetadata(config, EtcdRaftConfigMetadata.encode({ consenters: edit(consenters), options }))
}
