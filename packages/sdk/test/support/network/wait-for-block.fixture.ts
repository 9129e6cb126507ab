import assert from 'node:assert/strict'
import process from 'node:process'
import { createNetwork, defineChaincode } from '@heddle/sdk'

// A program that only waits for peers, which found no orderer and retry after a second or two.
const notes = defineChaincode({ note: async (stub, text) => void (await stub.putState(text!, Buffer.from(text!))) })
const network = await createNetwork({
  organizations: ['Org1', 'Org2'],
  chaincodes: { notes: { chaincode: notes, endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer')" } },
  dissemination: { use: 'deliver', options: { minBackOff: 2_000 } },
  log: { level: 'silent' },
})
const [one, two] = network.peers
const [orderer] = network.orderers
await two!.stop()
await network.gateway('Org1').contract('notes').submit('note', 'one')
const height = one!.height('main')
await orderer!.stop()
await two!.start()
await orderer!.start()
assert.equal(two!.height('main'), height - 1)
await two!.reach('main', height)

await orderer!.stop()
await orderer!.start()
// The update is ordered immediately, and resolves once a peer has committed it.
const { blockNumber } = await network.channel('main').setBatchTimeout(500)
process.stdout.write(`${height}, ${blockNumber}`)
await network.stop()
