// Turns a tree into bytes, and completes them as a member would: with a fresh nonce, the right hashes, and valid signatures.
import { createHash, createPrivateKey, type KeyObject, randomBytes, randomInt } from 'node:crypto'
import { KVRWSet, type KVWrite, SerializedIdentity, varint } from '@heddle/api/model'
import type { WriteSetId } from '@heddle/core/internal/private-data/distribution/transient-store'
import { type Mint, signAs } from './certificates.ts'
import { find, isFragment, type Node } from './tree.ts'

const NONE = Buffer.alloc(0)
const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/** Signing hashes the whole message, so the member gives up after this many bytes, and repeats its last signature. */
const MAX_SIGNED_BYTES = 2 ** 28

const sha256 = (...parts: readonly Uint8Array[]): Buffer =>
  parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest()
const field = (tag: number, content: Uint8Array): Buffer => Buffer.concat([varint(tag), varint(content.length), content])

/** Several times what an orderer accepts by default. */
const MAX_LIST_BYTES = 2 ** 26

/** A tree is far larger than its estimate, which cannot know the size of computed fields. */
export class TooLargeToBuild extends Error {}

/** Encodes one request. Its methods throw TooLargeToBuild. */
export class Signing {
  /** The private data behind the hashes in the request. */
  readonly writeSets: (WriteSetId & { readonly rwset: Uint8Array })[] = []
  private readonly privateWrites: KVWrite[] = []
  /** The content of the last occurrence of each field, from which later fields are computed. */
  private readonly last = new Map<string, Uint8Array>()
  private readonly nonce = randomBytes(24)
  private readonly mint: Mint
  private readonly keys: ReadonlyMap<string, string>
  private readonly configUpdate: Uint8Array
  /** The key of the certificate that was encoded last. */
  private key: KeyObject | undefined
  private creator: { readonly node: Node; readonly bytes: Uint8Array; readonly key: KeyObject | undefined } | undefined
  private salt = randomInt(2 ** 24)
  /** The position of the current occurrence among all those of its distinct list, in this request and in earlier rounds. */
  private position = 0
  /** Its position in the innermost such list alone. */
  private index = 0
  private signedBytes = 0
  /** Set while the first string of a distinct occurrence is still to be varied. */
  private mustVary = false

  /** @param keys the member's private keys by certificate, both in PEM */
  constructor(mint: Mint, keys: ReadonlyMap<string, string>, configUpdate: Uint8Array = NONE) {
    this.mint = mint
    this.keys = keys
    this.configUpdate = configUpdate
  }

  /** Returns an Envelope or a SignedProposal, which have the same layout, with the tree as its payload. */
  request(root: Node): Buffer {
    const node = find(root, 'SignatureHeader.creator')
    if (node !== undefined) this.creator = { node, bytes: this.content(node, false), key: this.key }
    const payload = this.content(root, false)
    return Buffer.concat([field(0x0a, payload), field(0x12, signAs(this.creator?.key, payload))])
  }

  /** Like `request`, for a step of a sequence. The same position in a distinct list gives the same key in every step. */
  step(root: Node, round: number): Buffer {
    this.salt = 0
    this.position = round
    return this.request(root)
  }

  /** Returns the content of one occurrence of a field. */
  content(node: Node, isVaried: boolean): Uint8Array {
    if (node === this.creator?.node) return this.creator.bytes
    if (node.fields !== undefined) return Buffer.concat(node.fields.map((each) => this.occurrences(each, isVaried)))
    if (node.certificate !== undefined) return this.certificate(node, isVaried)
    if (node.text === undefined) return this.computed(node.name)
    const suffix = this.mustVary ? this.suffix() : ''
    this.mustVary = false
    return Buffer.from('x'.repeat(node.padding ?? 0) + node.text + suffix, 'latin1')
  }

  private occurrence(node: Node, isVaried: boolean): Uint8Array {
    // A rule of a policy has no string, and differs from the others by the principal that it refers to.
    const offset = this.mustVary && node.name.endsWith('.signedBy') ? this.index : 0
    if (node.number !== undefined) return Buffer.concat([varint(node.tag), varint(node.number + offset)])
    const content = this.content(node, isVaried)
    this.last.set(node.name, content)
    if (node.name.endsWith('.hashedWrites') && node.fields?.[0]?.isHashed === true) {
      const value = find(node, '.valueHash')?.isHashed === true ? this.last.get('kvrwset.KVWriteHash.valueHash')! : NONE
      this.privateWrites.push({ key: this.lastText('kvrwset.KVWriteHash.keyHash'), value, isDelete: value === NONE })
    }
    return isFragment(node) ? content : field(node.tag, node.isHashed === true ? sha256(content) : content)
  }

  private occurrences(node: Node, isVaried: boolean): Uint8Array {
    const checked = (bytes: Uint8Array): Uint8Array => {
      if (bytes.length * node.count > MAX_LIST_BYTES) throw new TooLargeToBuild()
      return bytes
    }
    if (!node.isDistinct) {
      const bytes = checked(this.occurrence(node, isVaried))
      return node.count === 1 || bytes.length === 0 ? bytes : Buffer.alloc(bytes.length * node.count, bytes)
    }
    const outer = this.position
    const isSigner = node.certificate !== undefined || find(node, 'idBytes') !== undefined
    const all = Array.from({ length: node.count }, (_, i) => {
      this.index = i
      this.position = outer * node.count + i
      // The first occurrence stays as it is, so that a list keeps the element that makes it valid.
      this.mustVary = this.position > 0 && !isSigner
      return checked(this.occurrence(node, isVaried || i > 0))
    })
    this.position = outer
    this.mustVary = false
    return Buffer.concat(all)
  }

  private lastText(name: string): string {
    return Buffer.from(this.last.get(name) ?? NONE).toString()
  }

  /** Ends the private writes to one collection, and returns their hash. */
  private writeSet(): Uint8Array {
    const rwset = KVRWSet.encode({ writes: this.privateWrites.splice(0) })
    const hash = sha256(rwset)
    this.writeSets.push({
      txId: this.lastText('common.ChannelHeader.txId'),
      namespace: this.lastText('rwset.NsReadWriteSet.namespace'),
      collection: this.lastText('rwset.CollectionHashedReadWriteSet.collectionName'),
      hash,
      rwset,
    })
    return hash
  }

  private certificate({ text, certificate: plan, padding = 0 }: Node, isVaried: boolean): Uint8Array {
    const original = Buffer.from(text!, 'latin1')
    const isOriginal = plan!.key === 'original' && !plan!.isForged && !isVaried
    const known = this.keys.get(text!)
    const { pem, privateKey } = isOriginal
      ? { pem: original, privateKey: known === undefined ? undefined : createPrivateKey(known) }
      : this.mint.mint(original, plan!)
    this.key = privateKey
    return Buffer.concat([Buffer.alloc(padding, '\n'), pem])
  }

  /** Scatters the keys, because sorted ones are cheaper to store. */
  private suffix(): string {
    const value = Math.imul(this.salt + this.position, 0x9e3779b1)
    return [0, 6, 12, 18].map((shift) => ALPHABET[(value >>> shift) & 63]).join('')
  }

  private computed(name: string): Uint8Array {
    const last = (ending: string): Uint8Array => this.last.get(ending) ?? NONE
    switch (name) {
      case 'common.SignatureHeader.nonce':
        return this.nonce
      case 'common.ChannelHeader.timestamp':
        return Buffer.concat([Buffer.of(8), varint(Math.floor(Date.now() / 1000))])
      case 'protos.TransactionAction.header':
        return last('common.Header.signatureHeader')
      case 'protos.ProposalResponsePayload.proposalHash':
        return sha256(
          last('common.Header.channelHeader'),
          last('common.Header.signatureHeader'),
          last('protos.ChaincodeActionPayload.chaincodeProposalPayload'),
        )
      case 'rwset.CollectionHashedReadWriteSet.pvtRwsetHash':
        return this.writeSet()
      case 'protos.Endorsement.signature':
        return this.signature(
          name,
          last('protos.ChaincodeEndorsedAction.proposalResponsePayload'),
          last('protos.Endorsement.endorser'),
        )
      case 'common.ConfigUpdateEnvelope.configUpdate':
        return this.configUpdate
      case 'common.ConfigSignature.signature':
        return this.signature(name, last('common.ConfigSignature.signatureHeader'), this.configUpdate)
      default:
        return Buffer.from(sha256(this.nonce, this.creator?.bytes ?? SerializedIdentity.encode({})).toString('hex'))
    }
  }

  private signature(name: string, first: Uint8Array, second: Uint8Array): Uint8Array {
    this.signedBytes += first.length + second.length
    const previous = this.last.get(name)
    return previous !== undefined && this.signedBytes > MAX_SIGNED_BYTES
      ? previous
      : signAs(this.key, Buffer.concat([first, second]))
  }
}
