// Raft's metadata names each consenter by a certificate: Heddle writes the enrollment certificate there, and Fabric the TLS certificate.

import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto'
import { ETCDRAFT } from '@heddle/api/internal/channel/consensus-metadata'
import type { Address } from '@heddle/api/internal/model/address'
import { readCertificate } from '@heddle/api/internal/model/pem'
import { decoded, EtcdRaftConfigMetadata, SerializedIdentity, sha256Hex } from '@heddle/api/model'
import type { OrderingConfig } from '@heddle/api/ordering-service'

/** An entry of Raft's metadata. */
export interface RaftEntry {
  readonly address: Address
  /** PEM. */
  readonly certificate: string
  /** See `keyFingerprint`. */
  readonly key: string | undefined
}

const lists = new WeakMap<OrderingConfig, readonly RaftEntry[]>()
/** Plugins cache what they parse by the identity's array, so each must stay the same object. */
const identities = new WeakMap<RaftEntry, Uint8Array>()

/** Returns the consenters of a Raft channel; none for another consensus type or malformed metadata. */
export function raftConsenters(ordering: OrderingConfig): readonly RaftEntry[] {
  if (!lists.has(ordering)) {
    const isRaft = ordering.consensusType === ETCDRAFT
    const metadata = isRaft ? decoded(() => EtcdRaftConfigMetadata.decode(ordering.consensusMetadata)) : undefined
    const consenters = metadata?.consenters.map(({ host, port, clientTlsCert }) => {
      const certificate = Buffer.from(clientTlsCert).toString()
      return { address: { host, port }, certificate, key: keyFingerprint(certificate) }
    })
    lists.set(ordering, consenters ?? [])
  }
  return lists.get(ordering)!
}

/**
 * Returns the SerializedIdentity by which consensus knows an orderer: one with its TLS certificate if the channel names it by that, and
 * otherwise its own.
 *
 * @param tlsKey the fingerprint of a key that the orderer has proved to hold
 */
export function consensusIdentity(ordering: OrderingConfig, identity: Uint8Array, tlsKey: string | undefined): Uint8Array {
  const consenter = tlsKey === undefined ? undefined : raftConsenters(ordering).find(({ key }) => key === tlsKey)
  if (consenter === undefined) return identity
  if (!identities.has(consenter)) {
    const { mspid } = SerializedIdentity.decode(identity)
    identities.set(consenter, SerializedIdentity.encode({ mspid, idBytes: Buffer.from(consenter.certificate) }))
  }
  return identities.get(consenter)!
}

/** Returns the SHA-256, in hex, of the SubjectPublicKeyInfo of a certificate; undefined if it is not a certificate. */
export function keyFingerprint(certificate: string | Uint8Array): string | undefined {
  return fingerprint(() => readCertificate(certificate).publicKey)
}

/** Returns the {@link keyFingerprint} of the certificates for a private key in PEM; undefined if it is not a private key. */
export function privateKeyFingerprint(pem: string): string | undefined {
  return fingerprint(() => createPublicKey(createPrivateKey(pem)))
}

function fingerprint(readKey: () => KeyObject): string | undefined {
  try {
    return sha256Hex(readKey().export({ type: 'spki', format: 'der' }))
  } catch {
    return undefined
  }
}
