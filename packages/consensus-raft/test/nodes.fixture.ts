import { SerializedIdentity } from '@heddle/api/model'
import type { GenesisNode } from '@heddle/consensus-kit'

/** Returns ordering nodes with the testkit's keyed-hash identities. */
export function genesisNodes(names: readonly string[]): GenesisNode[] {
  return names.map((name) => ({
    name,
    mspId: 'OrdererMSP',
    identity: SerializedIdentity.encode({ mspid: 'OrdererMSP', idBytes: Buffer.from(`orderer:${name}`) }),
  }))
}
