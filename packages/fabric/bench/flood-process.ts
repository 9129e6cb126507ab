// The flooding client of `bench flood`. It repeats one signed proposal, so that it needs less CPU time than the peer.
import process from 'node:process'
import { Http2Client } from './http2-client.ts'
import type { LoadPlan } from './load-process.ts'
import { memberOf, proposalMaker } from './transaction-bytes.ts'

/** Starts endorsing at the first peer without end, or asks how many proposals it has endorsed. */
export type FloodRequest =
  | { readonly plan: LoadPlan; readonly connections: number; readonly inFlight: number; readonly isForged?: boolean }
  | { readonly count: true }

let endorsed = 0

process.on('message', async (request: FloodRequest) => {
  if ('plan' in request) {
    const { plan, connections, inFlight, isForged = false } = request
    const { bytes } = proposalMaker(plan.channel, plan.chaincode, memberOf(plan))(Buffer.from('get'), Buffer.from('key'))
    // The signature is the last field.
    if (isForged) bytes[bytes.length - 1]! ^= 1
    const { host, port, ...tls } = plan.peers[0]!
    for (let i = 0; i < connections; i++) {
      const peer = await Http2Client.connect(host, port, tls)
      const send = (): void =>
        peer.call('/protos.Endorser/ProcessProposal', bytes, (answer) => {
          if (answer !== undefined) endorsed++
          send()
        })
      for (let sent = 0; sent < inFlight; sent++) send()
    }
  }
  process.send!({ endorsed })
})
