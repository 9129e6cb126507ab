import { SerializedIdentity } from '@heddle/core/model'
import type { GenesisNode } from '@heddle/core/plugin/ordering'

/** Returns ordering nodes with the testkit's keyed-hash identities. */
export function genesisNodes(names: readonly string[]): GenesisNode[] {
  return names.map((name) => ({
    name,
    mspId: 'OrdererMSP',
    identity: SerializedIdentity.encode({ mspid: 'OrdererMSP', idBytes: Buffer.from(`orderer:${name}`) }),
  }))
}
