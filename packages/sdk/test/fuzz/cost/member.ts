// Turns a tree into bytes, and completes them as a member would: with a fresh nonce, the right hashes, and valid signatures.
import { createHash, createPrivateKey, type KeyObject, randomBytes, randomInt } from 'node:crypto'
import { SerializedIdentity, varint } from '@heddle/api/model'
import { type Mint, signAs } from './certificates.ts'
import { find, type Node } from './tree.ts'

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
  /** The content of the last occurrence of each field, from which later fields are computed. */
  private readonly last = new Map<string, Uint8Array>()
  private readonly nonce = randomBytes(24)
  private readonly mint: Mint
  private readonly keys: ReadonlyMap<string, string>
  private readonly configUpdate: Uint8Array
  /** The key of the certificate that was encoded last. */
  private key: KeyObject | undefined
  private creator: { readonly node: Node; readonly bytes: Uint8Array; readonly key: KeyObject | undefined } | undefined
  private serial = randomInt(2 ** 24)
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

  /** Returns the content of one occurrence of a field. */
  content(node: Node, isVaried: boolean): Uint8Array {
    if (node === this.creator?.node) return this.creator.bytes
    if (node.fields !== undefined) return Buffer.concat(node.fields.map((each) => this.occurrences(each, isVaried)))
    if (node.certificate !== undefined) return this.certificate(node, isVaried)
    if (node.text === undefined) return this.computed(node.name)
    const suffix = this.mustVary ? this.nextSuffix() : ''
    this.mustVary = false
    return Buffer.from('x'.repeat(node.padding ?? 0) + node.text + suffix, 'latin1')
  }

  private occurrences(node: Node, isVaried: boolean): Uint8Array {
    const once = (): Uint8Array => {
      if (node.number !== undefined) return Buffer.concat([varint(node.tag), varint(node.number)])
      const content = this.content(node, isVaried || (node.isDistinct && node.count > 1))
      this.last.set(node.name, content)
      return field(node.tag, content)
    }
    if (node.count === 1) return once()
    if (!node.isDistinct) {
      const bytes = once()
      if (bytes.length * node.count > MAX_LIST_BYTES) throw new TooLargeToBuild()
      return Buffer.alloc(bytes.length * node.count, bytes)
    }
    // The first occurrence stays as it is, so that a list keeps the element that makes it valid.
    const first = this.occurrences({ ...node, count: 1 }, isVaried)
    if (first.length * node.count > MAX_LIST_BYTES) throw new TooLargeToBuild()
    const rest = Array.from({ length: node.count - 1 }, () => {
      this.mustVary = node.certificate === undefined && find(node, 'idBytes') === undefined
      return once()
    })
    this.mustVary = false
    return Buffer.concat([first, Buffer.concat(rest)])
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
  private nextSuffix(): string {
    const value = Math.imul(this.serial++, 0x9e3779b1)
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
