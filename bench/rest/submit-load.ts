// The client process of the `rest` benchmark. It answers each message with the milliseconds that the submits took.
import { createPrivateKey } from 'node:crypto'
import { Agent, request } from 'node:http'
import * as grpc from '@grpc/grpc-js'
import { connect, signers } from '@hyperledger/fabric-gateway'

export interface Load {
  /** The URL of the REST gateway, or the address of the gRPC services. */
  readonly target: string
  readonly user: { readonly mspId: string; readonly certificate: string; readonly privateKey: string }
  readonly count: number
}

const CONCURRENCY = 50
const VALUE = 'x'.repeat(256)

function overRest({ target }: Load): (key: string) => Promise<unknown> {
  const options = { method: 'POST', agent: new Agent({ keepAlive: true }), headers: { 'content-type': 'application/json' } }
  return (key) =>
    new Promise((resolve, reject) => {
      request(`${target}/channels/main/chaincodes/kv/submit/put`, options, (response) =>
        response.statusCode === 200 ? response.resume().on('end', resolve) : reject(new Error(`status ${response.statusCode}`)),
      )
        .on('error', reject)
        .end(JSON.stringify({ args: [key, VALUE] }))
    })
}

function overGrpc({ target, user: { mspId, certificate, privateKey } }: Load): (key: string) => Promise<unknown> {
  const client = new grpc.Client(target, grpc.credentials.createInsecure())
  const signer = signers.newPrivateKeySigner(createPrivateKey(privateKey))
  const contract = connect({ client, identity: { mspId, credentials: Buffer.from(certificate) }, signer })
    .getNetwork('main')
    .getContract('kv')
  return (key) => contract.submitTransaction('put', key, VALUE)
}

const clients = new Map<string, (key: string) => Promise<unknown>>()
let keys = 0

async function run(load: Load): Promise<number> {
  const submit = clients.get(load.target) ?? (load.target.startsWith('http') ? overRest(load) : overGrpc(load))
  clients.set(load.target, submit)
  const end = keys + load.count
  const started = performance.now()
  await Promise.all(
    Array.from({ length: CONCURRENCY }, async () => {
      while (keys < end) await submit(`key${keys++}`)
    }),
  )
  return performance.now() - started
}

process.on('message', (load: Load) => void run(load).then((milliseconds) => process.send!(milliseconds)))
process.on('disconnect', () => process.exit())
