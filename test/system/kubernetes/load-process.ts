// Writes each key of its input with Fabric's client, which retries nothing, and prints the error or an empty line.
// The arguments are an address and an organization.

import { createPrivateKey } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { Client, credentials } from '@grpc/grpc-js'
import { connect, type GatewayError, signers } from '@hyperledger/fabric-gateway'

const [address = '', organization] = process.argv.slice(2)
const file = (pattern: string) => readFileSync(globSync(`data/organizations/*/*/users/Admin@*/${pattern}`)[0]!)
const limit = () => ({ deadline: Date.now() + 60_000 })
const store = connect({
  client: new Client(address, credentials.createSsl(file('tls/ca.crt')), {
    'grpc.enable_http_proxy': 0,
    'grpc.max_reconnect_backoff_ms': 1_000,
  }),
  identity: { mspId: `${organization}MSP`, credentials: file('msp/signcerts/*') },
  signer: signers.newPrivateKeySigner(createPrivateKey(file('msp/keystore/*'))),
  endorseOptions: limit,
  submitOptions: limit,
  commitStatusOptions: limit,
})
  .getNetwork('main')
  .getContract('store')

for await (const key of createInterface(process.stdin)) {
  const error = await store.submitTransaction('put', key).then(
    () => '',
    (failure: GatewayError) => `${new Date().toISOString()} ${failure} ${JSON.stringify(failure.details)}`,
  )
  process.stdout.write(`${error.replaceAll('\n', ' ')}\n`)
}
process.exit()
