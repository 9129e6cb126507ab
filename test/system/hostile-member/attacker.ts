// The keys and connections of the hostile organization. It records every byte that it receives.
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type Settings } from 'node:http2'
import { type AddressInfo, createServer } from 'node:net'
import { type Signer } from '@heddle/api/identity'
import { ProposedTransaction, SignedProposal } from '@heddle/api/model'
import { noMetrics, silentLogger } from '@heddle/api/utilities'
import { serializeIdentity, systemClock } from '@heddle/sdk'
import { signedEnvelope } from '@heddle/sdk/host'
import { MspAdmission } from '@heddle/sdk/testing'
import type { UserIdentity } from '@heddle/sdk/types'
import type { Rng } from '@heddle/testkit/simulator'
import { TcpTransport } from '@heddle/transport-tcp'
import type { Consortium, Member } from './consortium.ts'

export const ROLES = ['admin', 'client', 'peer', 'orderer'] as const
export type Role = (typeof ROLES)[number]

/** A certificate with its key, and the MSP that its holder claims. */
export interface Key extends Signer {
  readonly user: UserIdentity
}

/** What an attack works with. */
export interface Arena extends Consortium {
  readonly attacker: Attacker
  readonly rng: Rng
  count(what: string): void
  violation(checker: string, message: string): void
}

export type Attack = (arena: Arena) => Promise<void>

export function keyOf(user: UserIdentity, mspId = user.mspId): Key {
  return {
    user,
    mspId,
    identity: serializeIdentity(mspId, user.certificate),
    sign: async (message) => user.signer!.sign(message),
  }
}

export class Attacker {
  readonly received: Uint8Array[] = []
  /** A client key that Buyer, which runs orderers, has lost to the attacker. It may read what any of Buyer's clients may. */
  readonly stolen: Key
  private readonly consortium: Consortium
  private readonly rng: Rng
  private readonly open: { close(): unknown }[] = []

  constructor(consortium: Consortium, rng: Rng) {
    this.consortium = consortium
    this.rng = rng
    this.stolen = keyOf(consortium.honest[0].network.organization('Buyer').identity('stolen'))
  }

  get admin(): Key {
    return keyOf(this.consortium.mallory.network.organization('Mallory').identity('admin'))
  }

  /** Returns the key of one of Mallory's nodes or users in a role. */
  async key(role: Role): Promise<Key> {
    const { nodes, network } = this.consortium.mallory
    const name = [...nodes.keys()].find((node) => node.startsWith(role)) ?? role
    return keyOf(await network.organization('Mallory').enroll(name, { role }))
  }

  /** Issues a certificate with any name and role from Mallory's CA. */
  forge(name: string, role: Role): { readonly certificate: string; readonly privateKey: string } {
    const { authority } = this.consortium.mallory.network.organization('Mallory')
    const { certificate, privateKey } = authority.issue({ enrollmentId: name, role })
    return { certificate, privateKey: privateKey! }
  }

  envelope(type: number, channel: string, data: Uint8Array, key: Key): Promise<Uint8Array> {
    return signedEnvelope(type, channel, data, key, { timestamp: Date.now(), nonce: this.rng.bytes(24) })
  }

  async proposal(key: Key, channel: string, chaincode: string, name: string, ...args: string[]): Promise<Uint8Array> {
    const contract = this.consortium.mallory.network.gateway(key.user).channel(channel).contract(chaincode)
    const { proposalBytes } = ProposedTransaction.decode(contract.newProposal(name, ...args).getBytes()).proposal!
    return SignedProposal.encode({ proposalBytes, signature: await key.sign(proposalBytes) })
  }

  /** Returns a transport to the honest nodes that presents a certificate and claims an MSP. */
  async transport(
    { certificate, privateKey }: { certificate: string; privateKey: string },
    mspId: string,
  ): Promise<TcpTransport> {
    const { honest } = this.consortium
    const nodes = honest.flatMap((member) => [...member.nodes].map(([name, address]) => ({ name, address, mspId: member.mspId })))
    const transport = new TcpTransport({
      self: 'attacker',
      identity: serializeIdentity(mspId, certificate),
      credentials: { certificates: certificate, privateKey },
      addressesOf: (name) => nodes.flatMap((node) => (node.name === name ? node.address : [])),
      admission: new MspAdmission({
        clock: systemClock,
        base: honest[0].network.channel('private').config.membership,
        nodes: (name) => nodes.flatMap((node) => (node.name === name ? { ...node, role: roleOf(name) } : [])),
      }),
      clock: systemClock,
      random: this.rng.fork('transport'),
      metrics: noMetrics,
      logger: silentLogger,
    })
    this.open.push({ close: () => transport.stop() })
    await transport.start()
    return transport
  }

  /** Starts a listener that accepts connections and ignores them. It lasts as long as the process. */
  async silentListener(): Promise<{ readonly host: string; readonly port: number }> {
    const server = createServer((socket) => socket.on('error', () => {}).resume())
    await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
    return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  }

  session(member: Member, node: string, settings: Settings = {}): ClientHttp2Session {
    const session = connect(`http://${member.services.address(node)}`, { maxSessionMemory: 500, settings }).on('error', () => {})
    this.open.push({ close: () => session.destroy() })
    return session
  }

  /** Starts a gRPC call, and leaves the response unread. */
  start(session: ClientHttp2Session, path: string, message: Uint8Array): ClientHttp2Stream {
    const prefix = Buffer.alloc(5)
    prefix.writeUInt32BE(message.length, 1)
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' })
    return stream.on('error', () => {}).end(Buffer.concat([prefix, message]))
  }

  /** Makes a gRPC call on a new connection, and returns the bytes of all responses. */
  async call(member: Member, node: string, path: string, message: Uint8Array): Promise<Buffer> {
    const chunks: Buffer[] = await this.start(this.session(member, node), path, message)
      .toArray()
      .catch(() => [])
    const response = Buffer.concat(chunks)
    this.received.push(response)
    return response
  }

  async disconnect(): Promise<void> {
    for (const each of this.open.splice(0)) await each.close()
  }
}

export function roleOf(node: string): 'peer' | 'orderer' {
  return node.startsWith('peer') ? 'peer' : 'orderer'
}
