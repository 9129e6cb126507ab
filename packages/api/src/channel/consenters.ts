import type { Consenter } from '../model/messages/configuration.ts'
import { SerializedIdentity } from '../model/messages/identities.ts'
import { MSPPrincipalClassification } from '../model/messages/msp-principal.ts'
import { type Policy, PolicyType, SignaturePolicyEnvelope } from '../model/messages/policies.ts'
import { readCertificate } from '../model/pem.ts'
import { decoded } from '../model/protobuf/errors.ts'
import { sha256Hex } from '../model/sha256.ts'
import type { ConsenterInfo, OrderingConfig } from '../ports/ordering-service.ts'
import type { GenesisNode } from '../ports/plugin.ts'

/** The channel capability that lets a block signature name its signer by consenter id. */
export const BFT_CAPABILITY = 'V3_0'

/** The port of a node that has no address, as in Fabric's tools. */
const DEFAULT_PORT = 7050

/**
 * Returns the number of faulty consenters that `n` consenters tolerate, and the size of a quorum. Any two quorums share
 * an honest consenter. The quorum is 2f+1 only if n is 3f+1: it is 3 of 4, 4 of 5, 4 of 6 and 5 of 7.
 *
 * Fabric: common/policies/bft.go, ComputeBFTQuorum.
 */
export function bftQuorum(n: number): { readonly faults: number; readonly quorum: number } {
  const faults = Math.floor((n - 1) / 3)
  return { faults, quorum: Math.ceil((n + faults + 1) / 2) }
}

/**
 * The version of the votes of `orderingFromQuorum`, which each node reports. Release 0.5 reads it, and counts a BFT consenter that reports
 * another version, or none, as unable to vote with it.
 */
export const VOTE_VERSION = 1

/**
 * Returns the consenter mapping for a list of orderers, with consecutive ids. As in Raft's metadata, a node's signing
 * certificate is also its TLS certificate, because nodes authenticate to each other with it.
 */
export function consenterMapping(nodes: readonly GenesisNode[], firstId = 1): Consenter[] {
  return nodes.map(({ name, identity, address = { host: name, port: DEFAULT_PORT } }, i) => {
    const { mspid, idBytes } = SerializedIdentity.decode(identity)
    const { host, port } = address
    return { id: firstId + i, host, port, mspId: mspid, identity: idBytes, clientTlsCert: idBytes, serverTlsCert: idBytes }
  })
}

/** Returns the SerializedIdentity of an entry in the consenter mapping. */
export function consenterIdentity({ mspId, identity }: Consenter): Uint8Array {
  return SerializedIdentity.encode({ mspid: mspId, idBytes: identity })
}

/**
 * Returns the BlockValidation policy of a BFT channel: a quorum of the consenters' identities, in mapping order. Fabric's
 * orderers require exactly these bytes (orderer/consensus/smartbft/configverifier.go).
 */
export function quorumPolicy(mapping: readonly Consenter[]): Policy {
  const value = SignaturePolicyEnvelope.encode({
    rule: { nOutOf: { n: bftQuorum(mapping.length).quorum, rules: mapping.map((_, signedBy) => ({ signedBy })) } },
    identities: mapping.map((each) => ({
      principalClassification: MSPPrincipalClassification.IDENTITY,
      principal: consenterIdentity(each),
    })),
  })
  return { type: PolicyType.SIGNATURE, value }
}

/** Returns the consenters and the quorum if a config has the BFT form, and otherwise no consenters and a quorum of 0. */
export function readConsenters(
  mapping: readonly Consenter[],
  blockValidation: Policy | undefined,
  channelCapabilities: ReadonlySet<string>,
): Pick<OrderingConfig, 'consenters' | 'quorum'> {
  const isBft =
    mapping.length > 0 &&
    channelCapabilities.has(BFT_CAPABILITY) &&
    blockValidation?.type === PolicyType.SIGNATURE &&
    Buffer.compare(blockValidation.value, quorumPolicy(mapping).value) === 0
  if (!isBft) return { consenters: [], quorum: 0 }
  const consenters = mapping.map((each) => {
    const { id, mspId, host, port } = each
    return Object.freeze({ id, mspId, host, port, identity: consenterIdentity(each) })
  })
  return { consenters, quorum: bftQuorum(mapping.length).quorum }
}

/**
 * Returns the consenter that has the MSP and the public key of a SerializedIdentity. A node therefore remains the same
 * consenter when its certificate is renewed for the same key.
 */
export function findConsenter(config: Pick<OrderingConfig, 'consenters'>, identity: Uint8Array): ConsenterInfo | undefined {
  const { consenters } = config
  if (!indexes.has(consenters))
    indexes.set(consenters, new Map(consenters.toReversed().map((each) => [consenterKey(each.identity), each])))
  return indexes.get(consenters)!.get(consenterKey(identity))
}

/** Each message needs a lookup, and the number of messages grows with the number of consenters. */
const indexes = new WeakMap<readonly ConsenterInfo[], ReadonlyMap<string, ConsenterInfo>>()

/** Identifies a SerializedIdentity by its MSP and public key, or by all of its bytes if it is not an X.509 identity. */
export function consenterKey(identity: Uint8Array): string {
  return parsed(identity).key
}

/**
 * Returns the node that a consenter runs on: the one with its key, or else with the name in its certificate, under which the
 * transport knows a node. The certificate of a node in another process may be unknown here. A node without an address has its
 * name as its host.
 */
export function consenterNode(
  { identity, host }: ConsenterInfo,
  nodes: readonly string[],
  identityOf: (node: string) => Uint8Array | undefined,
): string | undefined {
  const { key, commonName } = parsed(identity)
  const hasKey = (node: string): boolean => {
    const known = identityOf(node)
    return known !== undefined && consenterKey(known) === key
  }
  const named = [commonName, host].filter((name) => name !== undefined).filter((name) => nodes.includes(name))
  return named.find(hasKey) ?? nodes.find(hasKey) ?? named[0]
}

interface ParsedIdentity {
  readonly key: string
  readonly commonName: string | undefined
}

/** Parsing a certificate costs about as much as verifying a signature, and a transport passes the same array with each message. */
const cache = new WeakMap<Uint8Array, ParsedIdentity>()

function parsed(identity: Uint8Array): ParsedIdentity {
  let result = cache.get(identity)
  if (result !== undefined) return result
  const { mspid = '', idBytes = identity } = decoded(() => SerializedIdentity.decode(identity)) ?? {}
  try {
    const { publicKey, subject } = readCertificate(idBytes)
    const key = sha256Hex(publicKey.export({ type: 'spki', format: 'der' }))
    result = { key: `${key} ${mspid}`, commonName: /^CN=(.*)$/m.exec(subject)?.[1] }
  } catch {
    result = { key: `raw:${sha256Hex(idBytes)} ${mspid}`, commonName: undefined }
  }
  cache.set(identity, result)
  return result
}
