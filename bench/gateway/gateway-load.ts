// The load generator of `bench gateway`: a typical `@hyperledger/fabric-gateway` application, controlled by IPC
// messages.
import { createPrivateKey, randomBytes } from 'node:crypto'
import process from 'node:process'
import * as grpc from '@grpc/grpc-js'
import { type Contract, connect, signers } from '@hyperledger/fabric-gateway'
import type { LoadPlan, LoadResult, Target } from './load-process.ts'

export interface GatewayCommand {
  readonly call: 'submit' | 'evaluate'
  readonly count: number
  readonly concurrency: number
  readonly prefix: string
}

const VALUE_BYTES = 256
const value = randomBytes(VALUE_BYTES)
const contracts = new Map<string, Contract>()

/** Opens one connection to the given server. */
function contractAt(name: string, { host, port, ca, servername }: Target, plan: LoadPlan): void {
  const client = new grpc.Client(`${host}:${port}`, grpc.credentials.createSsl(Buffer.from(ca)), {
    'grpc.ssl_target_name_override': servername,
  })
  const gateway = connect({
    client,
    identity: { mspId: plan.mspId, credentials: Buffer.from(plan.certificate) },
    signer: signers.newPrivateKeySigner(createPrivateKey(plan.privateKey)),
  })
  contracts.set(name, gateway.getNetwork(plan.channel).getContract(plan.chaincode))
}

async function run(contract: Contract, { call, count, concurrency, prefix }: GatewayCommand): Promise<LoadResult> {
  const latencies = new Array<number>(count)
  const started = performance.now()
  let next = 0
  const client = async (): Promise<void> => {
    while (next < count) {
      const index = next++
      const from = performance.now()
      if (call === 'submit') await contract.submitTransaction('put', `${prefix}${index}`, value)
      else await contract.evaluateTransaction('get', `${prefix}${index}`)
      latencies[index] = performance.now() - from
    }
  }
  await Promise.all(Array.from({ length: concurrency }, client))
  return { milliseconds: performance.now() - started, latencies }
}

interface Request {
  readonly connect?: { readonly name: string; readonly target: Target; readonly plan: LoadPlan }
  readonly to?: string
  readonly order?: GatewayCommand
}

process.on('message', async ({ connect: server, to, order }: Request) => {
  try {
    if (server !== undefined) {
      contractAt(server.name, server.target, server.plan)
      process.send!({ ready: true })
    } else if (order !== undefined) process.send!({ result: await run(contracts.get(to!)!, order) })
  } catch (error) {
    process.send!({ error: (error as Error).message })
  }
})
process.channel?.ref()
