import inline from '@heddle/chaincode-node/inline'
import solo from '@heddle/consensus-solo'
import x509 from '@heddle/identity-x509'
import { createNetwork } from '@heddle/sdk'
import memory from '@heddle/storage/memory'

/** Starts a network that names a plugin for each of the four main interfaces, and so uses the default of none. */
export function startChosenNetwork() {
  return createNetwork({
    ordering: solo,
    stateDb: memory,
    identity: x509,
    chaincodeRuntime: inline,
    organizations: ['Org1', 'Org2'],
    chaincodes: { notes: { module: './notes.ts' } },
    base: import.meta.url,
  })
}
