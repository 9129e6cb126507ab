import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Client, credentials } from '@grpc/grpc-js'
import { Block } from '@heddle/api/ledger'
import { BlockchainInfo, ProposalResponse, SerializedIdentity, sha256 } from '@heddle/api/model'
import { type Contract, connect, type Gateway, type Network, type Signer, signers } from '@hyperledger/fabric-gateway'
import { gateway } from '@hyperledger/fabric-protos'
import { CHANNEL } from './layout.ts'

const CALL_TIMEOUT_MS = 30_000

/** In place of a codec. */
export const same = (bytes: Buffer) => bytes

/** Fabric's gateway client on one peer. */
export class StockClient {
  readonly mspId: string
  /** Serialized. */
  readonly identity: Uint8Array
  readonly certificateHash: Uint8Array
  readonly grpc: Client
  readonly signer: Signer
  readonly gateway: Gateway
  readonly channel: Network
  readonly records: Contract

  /** @param user the folder with a user's `msp` and `tls` */
  constructor(address: string, mspId: string, user: string, tlsRoot: string) {
    const first = (folder: string) => readFileSync(join(user, 'msp', folder, readdirSync(join(user, 'msp', folder))[0]!))
    const [key, certificate] = ['client.key', 'client.crt'].map((file) => readFileSync(join(user, 'tls', file)))
    const options = {
      'grpc.max_reconnect_backoff_ms': 1_000,
      'grpc.ssl_target_name_override': 'localhost',
      'grpc.enable_http_proxy': 0,
    }
    const limit = () => ({ deadline: Date.now() + CALL_TIMEOUT_MS })
    this.mspId = mspId
    this.certificateHash = sha256(new X509Certificate(certificate!).raw)
    this.identity = SerializedIdentity.encode({ mspid: mspId, idBytes: first('signcerts') })
    this.grpc = new Client(address, credentials.createSsl(readFileSync(tlsRoot), key, certificate), options)
    this.signer = signers.newPrivateKeySigner(createPrivateKey(first('keystore')))
    this.gateway = connect({
      client: this.grpc,
      identity: { mspId, credentials: first('signcerts') },
      signer: this.signer,
      evaluateOptions: limit,
      endorseOptions: limit,
      submitOptions: limit,
      commitStatusOptions: limit,
    })
    this.channel = this.gateway.getNetwork(CHANNEL)
    this.records = this.channel.getContract('records')
  }

  sign(message: Uint8Array): Promise<Uint8Array> {
    return this.signer(sha256(message))
  }

  call(method: string, request: Uint8Array): Promise<Buffer> {
    return new Promise((resolve, reject) =>
      this.grpc.makeUnaryRequest(method, same, same, Buffer.from(request), (error, response) =>
        error ? reject(error) : resolve(response!),
      ),
    )
  }

  /** Asks this very peer. Its gateway might ask another. */
  async propose(channel: string, chaincode: string, name: string, ...args: (string | Uint8Array)[]): Promise<ProposalResponse> {
    const proposal = this.gateway.getNetwork(channel).getContract(chaincode).newProposal(name, { arguments: args })
    const signed = gateway.ProposedTransaction.deserializeBinary(proposal.getBytes()).getProposal()!
    signed.setSignature(await this.signer(proposal.getDigest()))
    return ProposalResponse.decode(await this.call('/protos.Endorser/ProcessProposal', signed.serializeBinary()))
  }

  async query(chaincode: string, name: string, ...args: string[]): Promise<Buffer> {
    const { response } = await this.propose(CHANNEL, chaincode, name, ...args)
    if (response?.status !== 200) throw new Error(response?.message)
    return Buffer.from(response.payload)
  }

  async height(): Promise<number> {
    return Number(BlockchainInfo.decode(await this.query('qscc', 'GetChainInfo', CHANNEL)).height)
  }

  async block(number: number): Promise<Block> {
    return Block.decode(await this.query('qscc', 'GetBlockByNumber', CHANNEL, `${number}`))
  }
}
