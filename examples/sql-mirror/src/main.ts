// Runs a network and its mirror in one process, changes the ledger, and reads the change back with SQL.
import { createNetwork } from '@heddle/sdk'
import custody from './contract.ts'
import { follow, openMirror, reached } from './mirror.ts'

await using network = await createNetwork({ organizations: ['Farm'], chaincodes: { custody: { chaincode: custody } } })
const client = network.gateway('Farm').contract(custody)
using db = openMirror(':memory:')
const stop = new AbortController()
const following = follow(db, client, stop.signal).finally(() => stop.abort())

await client.submit.register([600, 900, 250].map((kilos, i) => ({ id: `L${i + 1}`, kilos, holder: 'farm' })))
const { blockNumber } = await (await client.submitAsync.hand({ id: 'L2', to: 'mill' })).getStatus()
await reached(db, blockNumber, stop.signal)
for (const { holder, kilos } of db.prepare('SELECT holder, sum(kilos) AS kilos FROM lots GROUP BY holder').all())
  console.log(`${holder} holds ${kilos} kg`)

stop.abort()
await following
