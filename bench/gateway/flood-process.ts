// The flooding client of `bench flood`. It repeats one signed proposal, so that it needs less CPU time than the peer.
import process from 'node:process'
import { Http2Client } from './http2-client.ts'
import type { LoadPlan } from './load-process.ts'
import { memberOf, proposalMaker } from './transaction-bytes.ts'

/** Starts endorsing at the first peer, asks how many proposals it has endorsed, or stops once all are answered. */
export type FloodRequest =
  | {
      readonly plan: LoadPlan
      readonly connections: number
      readonly inFlight: number
      readonly isForged?: boolean
      /** The chaincode does about 10 ms of work before it reads the key `compute` or `read`. */
      readonly key?: string
    }
  | { readonly count: true }
  | { readonly stop: true }

let endorsed = 0
let isStopping = false
const loops: Promise<void>[] = []

process.on('message', async (request: FloodRequest) => {
  if ('plan' in request) {
    const { plan, connections, inFlight, isForged = false, key = 'key' } = request
    const { bytes } = proposalMaker(plan.channel, plan.chaincode, memberOf(plan))(Buffer.from('get'), Buffer.from(key))
    // The signature is the last field.
    if (isForged) bytes[bytes.length - 1]! ^= 1
    const { host, port, ...tls } = plan.peers[0]!
    for (let i = 0; i < connections; i++) {
      const peer = await Http2Client.connect(host, port, tls)
      const loop = (end: () => void): void =>
        peer.call('/protos.Endorser/ProcessProposal', bytes, (answer) => {
          if (answer !== undefined) endorsed++
          if (isStopping) end()
          else loop(end)
        })
      for (let sent = 0; sent < inFlight; sent++) loops.push(new Promise(loop))
    }
  } else if ('stop' in request) {
    isStopping = true
    await Promise.all(loops)
  }
  process.send!({ endorsed })
})
