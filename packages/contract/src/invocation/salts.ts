// A block has the hash of each private record. Without a salt, any member of the channel could find a price by hashing one after another.
// All endorsers must write the same bytes, so a salt cannot be random. It derives from what only the endorsers know:
//
// - The signature of the proposal. No block contains it, and nobody can compute it without the client's key, even if the scheme is
//   deterministic. A batched signature shares its root with public ones, but has random bytes of its own. The signature reaches only the
//   peers that get the proposal's transient data.
// - The private values that the transaction has read, with their salts. They protect a record that is computed from them, in a proposal
//   that has no transient data and so may reach anyone. The peer tells a contract what untyped callers and callees have read.

import { canonicalText } from '../values/json.ts'
import { sha256 } from '../values/sha256.ts'
import { untypedReads } from './peer.ts'
import type { Stub } from './stub.ts'

/** 128 bits, in hex. */
const SALT_CHARS = 32

const digestOf = (parts: readonly string[]): string => sha256(JSON.stringify(parts))

/** Derives the salts of one call. */
export class Salts {
  private readonly stub: Stub
  private readonly unhashed: string[] = []
  private hashed = ''
  private hex: string | undefined
  /** Whether other chaincode has run in this transaction since the peer was last asked what it has read. */
  hasMetOthers = false

  constructor(stub: Stub) {
    this.stub = stub
  }

  /** Makes later salts depend on a value that may be private. Every endorser must add the same values in the same order. */
  add(text: string): void {
    if (text !== '') this.unhashed.push(text)
  }

  /** The digest of the added values, which goes with each argument and result between contracts. */
  get digest(): string {
    if (this.unhashed.length > 0) this.hashed = digestOf([this.hashed, ...this.unhashed.splice(0).map(canonicalText)])
    return this.hashed
  }

  /** A replay has a single byte in place of the signature. */
  get isReplay(): boolean {
    return this.signature.length <= 2
  }

  /** @param write what tells this write from the others of the transaction */
  async derive(write: readonly string[]): Promise<string> {
    // Fabric's peers cannot answer, so asking without need would make them disagree with Heddle's.
    if (this.hasMetOthers && this.stub.getTransient().size === 0) this.add(await untypedReads(this.stub))
    this.hasMetOthers = false
    return digestOf([this.signature, this.digest, ...write]).slice(0, SALT_CHARS)
  }

  private get signature(): string {
    this.hex ??= Buffer.from(this.stub.getSignedProposal().signature).toString('hex')
    return this.hex
  }
}
