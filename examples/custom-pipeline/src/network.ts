import { createNetwork, defineChaincode, Tokens } from '@heddle/sdk'
import { rejectArguments } from './argument-check.ts'
import { type AuditRecord, AuditService, AuditTrail } from './audit-service.ts'
import { meterWrites } from './metered-state.ts'

const CARD_NUMBER = /\b\d{4}([ -]?\d{4}){3}\b/

const notes = defineChaincode({
  put: (stub, key = '', text = '') => stub.putState(key, Buffer.from(text)),
})

/** Starts a network of two organizations. All peers check arguments; Org1's peer also meters writes and keeps an audit trail. */
export async function startCustomNetwork() {
  const trail: AuditRecord[] = []
  const bytesWritten = new Map<string, number>()
  const network = await createNetwork({
    base: import.meta.url,
    organizations: ['Org1', 'Org2'],
    chaincodes: { notes: { chaincode: notes } },
    overrides: {
      network: (container) => container.registerInstance(AuditTrail, trail),
      node: (container) =>
        container.wrap(Tokens.Endorser, rejectArguments(CARD_NUMBER, 'card numbers must not be stored on the ledger')),
      channel(container, { node }) {
        if (node.name !== 'peer0.org1') return
        container.wrap(Tokens.StateDB, meterWrites(bytesWritten))
        container.addService(AuditService)
      },
    },
  })
  return { network, trail, bytesWritten }
}
