// Compares the private values of each organization with the model, once reconciliation has had time to fill gaps.
import { setTimeout as pause } from 'node:timers/promises'
import type { Network } from '@heddle/sdk'
import { type ChannelModel, privateScope } from './model.ts'
import { COLLECTIONS, show } from './script.ts'
import { ORGANIZATIONS } from './test-network.ts'
import { CHAINCODES } from './workload.ts'

/** This only detects a gap that is never filled. Rounds of reconciliation can be a minute apart. */
const RECONCILE_TIMEOUT_MS = 150_000

/** Returns the differences. No organization may have a wrong value, and one that is not a member may have none. */
export async function checkPrivateData(network: Network, channel: string, model: ChannelModel): Promise<string[]> {
  const complaints: string[] = []
  const deadline = performance.now() + RECONCILE_TIMEOUT_MS
  for (const organization of ORGANIZATIONS)
    for (const chaincode of CHAINCODES)
      for (const [collection, { members, blockToLive }] of Object.entries(COLLECTIONS)) {
        const mspId = `${organization}MSP`
        const entries = members.includes(mspId) ? model.range(privateScope(chaincode, collection), '\u0001', '') : []
        const expected = entries.map(([key, { value }]) => JSON.stringify([key, show(value)]))
        // Every endorser of such a collection is a member and retains its writes, so no value can be lost.
        const mustBeComplete = blockToLive === 0 && members.length === ORGANIZATIONS.length
        const contract = network
          .gateway(organization, { timeouts: { evaluate: 60_000 } })
          .channel(channel)
          .contract(chaincode)
        const height = network.channel(channel).height
        for (;;) {
          const response = await contract.evaluate('run', JSON.stringify([['private range', collection]]), {
            endorsingOrganizations: [mspId],
          })
          const seen = (JSON.parse(Buffer.from(response).toString()) as unknown[][])[0]!.map((entry) => JSON.stringify(entry))
          const isRight = seen.every((entry) => expected.includes(entry))
          if (isRight && (!mustBeComplete || seen.length === expected.length)) break
          // The caller repeats its examination if the chain has grown.
          if (!isRight || performance.now() > deadline || network.channel(channel).height !== height) {
            complaints.push(`${channel}: ${organization} has ${seen} in ${chaincode}/${collection}, not ${expected}`)
            break
          }
          await pause(50)
        }
      }
  return complaints
}
