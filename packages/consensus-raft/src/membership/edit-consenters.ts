import { type Config, SerializedIdentity } from '@heddle/api/model'
import { addRaftConsenter, type GenesisNode, removeRaftConsenter } from '@heddle/consensus-kit'
import { certificateKey } from './consenters.ts'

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
  return removeRaftConsenter(config, host, (certificate) => certificateKey(certificate) === key)
}

/**
 * Returns the configuration with a consenter's certificate replaced, for `channel.update`. The consenter keeps its id
 * and its log. Restart the node with the new identity afterward.
 */
export function replaceCertificate(config: Config, host: string, node: GenesisNode): Config {
  return addRaftConsenter(removeConsenter(config, host), node)
}
