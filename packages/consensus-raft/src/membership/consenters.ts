import { EtcdRaftBlockMetadata, type EtcdRaftConfigMetadata, SerializedIdentity } from '@heddle/api/model'
import { OrderError, type OrderingConfig, readEtcdraftMetadata, type Tip } from '@heddle/consensus-kit'
import { presentedCertificate } from '@heddle/identity-x509'
import type { ConsenterIds } from '../ordering/entry-payload.ts'

/** The id of a consenter that the configuration still lists, but that a recovery has declared lost. It does not participate. */
export const EXCLUDED = 0

/** A consenter of the channel configuration with its id. */
export interface RaftMember {
  readonly id: number
  /** The host in the configuration: an address, or the node's name if no address was known. */
  readonly host: string
  /** See {@link certificateKey}. */
  readonly certificate: string
}

/** The consenters of a channel as of some block. */
export interface ConsenterSet {
  readonly consenters: readonly RaftMember[]
  readonly ids: ConsenterIds
}

/**
 * Returns the key that identifies an ordering node: its certificate's public key, so that renewal with the same key needs no
 * config update. Bytes that are not a certificate are compared as they are, ignoring whitespace inside a PEM block.
 *
 * Source of the rule: CertificatesWithSamePublicKey of Hyperledger Fabric (common/crypto/expiration.go).
 */
export function certificateKey(certificate: Uint8Array): string {
  const text = Buffer.from(certificate.buffer, certificate.byteOffset, certificate.byteLength).toString('latin1')
  const pem = /-----BEGIN CERTIFICATE-----([\s\S]*?)-----END CERTIFICATE-----/.exec(text)
  if (pem === null) return text
  try {
    return presentedCertificate(pem[0]).publicKey
  } catch {
    return pem[1]!.replace(/\s+/g, '')
  }
}

/** Cached, because a connection presents the same identity with every message. */
const keys = new WeakMap<Uint8Array, string>()

/** Returns the {@link certificateKey} of a SerializedIdentity, or an empty string if it is malformed. */
export function certificateOf(identity: Uint8Array): string {
  let key = keys.get(identity)
  if (key === undefined) {
    key = readCertificate(identity)
    keys.set(identity, key)
  }
  return key
}

function readCertificate(identity: Uint8Array): string {
  try {
    return certificateKey(SerializedIdentity.decode(identity).idBytes)
  } catch {
    return ''
  }
}

/**
 * Decodes a channel's consensus metadata.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED if it is malformed
 */
export function metadataOf(config: OrderingConfig): EtcdRaftConfigMetadata {
  try {
    return readEtcdraftMetadata(config.consensusMetadata)
  } catch (cause) {
    throw new OrderError('ORDER_CONFIG_REFUSED', 'the consensus metadata is not valid etcdraft metadata', {}, { cause })
  }
}

/** Returns the ids of the initial consenters: 1 to n in configuration order, as in Fabric. */
export function initialConsenterIds(config: OrderingConfig): ConsenterIds {
  const { length } = metadataOf(config).consenters
  return { ids: Array.from({ length }, (_, i) => i + 1), next: length + 1 }
}

/** Returns the consenter ids and Raft index of the last block, or undefined if this plugin did not order it. */
export function readBlockMetadata(
  tip: Pick<Tip, 'consenterMetadata'>,
): { readonly ids: ConsenterIds; readonly raftIndex: number } | undefined {
  if (tip.consenterMetadata.length === 0) return undefined
  const { consenterIds, nextConsenterId, raftIndex } = EtcdRaftBlockMetadata.decode(tip.consenterMetadata)
  return { ids: { ids: consenterIds.map(Number), next: Number(nextConsenterId) }, raftIndex: Number(raftIndex) }
}

/** Encodes the metadata of the block created from an entry. */
export function blockMetadata({ ids, next }: ConsenterIds, raftIndex: number): Uint8Array {
  return EtcdRaftBlockMetadata.encode({ consenterIds: [...ids], nextConsenterId: next, raftIndex })
}

/** Pairs the consenters of a configuration with the ids from the last block. */
export function consenterSet(config: OrderingConfig, ids: ConsenterIds): ConsenterSet {
  const { consenters } = metadataOf(config)
  if (consenters.length !== ids.ids.length)
    throw new OrderError(
      'ORDER_BAD_DECISION',
      `the configuration has ${consenters.length} consenters, but the block has ${ids.ids.length}`,
    )
  return {
    ids,
    consenters: consenters.map(({ host, clientTlsCert }, i) => ({
      id: ids.ids[i]!,
      host,
      certificate: certificateKey(clientTlsCert),
    })),
  }
}

/** Returns the consenter that has the key of a SerializedIdentity. */
export function consenterWith({ consenters }: ConsenterSet, identity: Uint8Array): RaftMember | undefined {
  const certificate = certificateOf(identity)
  return certificate === '' ? undefined : consenters.find((each) => each.certificate === certificate)
}
