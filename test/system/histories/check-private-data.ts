// Compares the private values of each organization with the model, once reconciliation has had time to fill gaps.
import { setTimeout as pause } from 'node:timers/promises'
import type { Network } from '@heddle/sdk'
import { type ChannelModel, privateScope } from './model.ts'
import { COLLECTIONS, show } from './script.ts'
import { ORGANIZATIONS } from './test-network.ts'
import { CHAINCODES } from './workload.ts'

/** This only detects a gap that is never filled. Rounds of reconciliation can be a minute apart. */
const RECONCILE_TIMEOUT_MS = 150_000

const entriesIn = (response: Uint8Array): string[] =>
  (JSON.parse(Buffer.from(response).toString()) as unknown[][])[0]!.map((entry) => JSON.stringify(entry))

function unlessIncomplete(error: Error): undefined {
  if (!error.message.includes('the results could be incomplete')) throw error
}

/** Returns the differences. A peer gives all values of a collection, or says that it lacks some. One that is not a member has none. */
export async function checkPrivateData(network: Network, channel: string, model: ChannelModel): Promise<string[]> {
  const complaints: string[] = []
  const deadline = performance.now() + RECONCILE_TIMEOUT_MS
  for (const organization of ORGANIZATIONS)
    for (const chaincode of CHAINCODES)
      for (const [collection, { members, blockToLive }] of Object.entries(COLLECTIONS)) {
        const mspId = `${organization}MSP`
        const entries = model.range(privateScope(chaincode, collection), '\u0001', '')
        const expected = entries.map(([key, { value }]) => JSON.stringify([key, show(value)]))
        // Every endorser of such a collection is a member and retains its writes, so no value can be lost.
        const mustBeComplete = blockToLive === 0 && members.length === ORGANIZATIONS.length
        const contract = network
          .gateway(organization, { timeouts: { evaluate: 60_000 } })
          .channel(channel)
          .contract(chaincode)
        const height = network.channel(channel).height
        for (;;) {
          const seen = await contract
            .evaluate('run', JSON.stringify([['private range', collection]]), { endorsingOrganizations: [mspId] })
            .then(entriesIn, unlessIncomplete)
          const mayHave = members.includes(mspId) || expected.length === 0
          if (seen === undefined ? !mustBeComplete : mayHave && String(seen) === String(expected)) break
          // The caller repeats its examination if the chain has grown.
          if (seen !== undefined || performance.now() > deadline || network.channel(channel).height !== height) {
            complaints.push(`${channel}: ${organization} has ${seen ?? 'gaps'} in ${chaincode}/${collection}, not ${expected}`)
            break
          }
          await pause(50)
        }
      }
  return complaints
}
