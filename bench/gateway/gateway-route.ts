import type { Http2Client } from './http2-client.ts'
import { firstField, gatewayRequest, type Member, type SignedProposal, signed } from './transaction-bytes.ts'

/** The Gateway service of one peer: Endorse, Submit and CommitStatus, as Fabric's client libraries call them. */
export class GatewayRoute {
  private readonly peer: Http2Client
  private readonly channel: string
  private readonly member: Member

  constructor(channel: string, member: Member, peer: Http2Client) {
    this.peer = peer
    this.channel = channel
    this.member = member
  }

  /** Calls `done` with the transaction's validation code, or with the description of a failed call. */
  submit({ txId, bytes }: SignedProposal, done: (outcome: number | string) => void): void {
    const { channel } = this
    const { key, creator } = this.member
    const call = (path: string, request: Uint8Array, answered: (answer: Buffer) => void): void =>
      this.peer.call(path, request, (answer, trailers) => {
        if (answer === undefined) done(`${path} failed: ${trailers?.toString('latin1')}`)
        else answered(answer)
      })
    call('/gateway.Gateway/Endorse', gatewayRequest(txId, channel, bytes), (endorsed) => {
      const payload = firstField(firstField(endorsed) as Buffer) as Buffer
      call('/gateway.Gateway/Submit', gatewayRequest(txId, channel, signed(payload, key)), () =>
        call('/gateway.Gateway/CommitStatus', signed(gatewayRequest(txId, channel, creator), key), (status) =>
          done(Number(firstField(status) ?? 0)),
        ),
      )
    })
  }
}
