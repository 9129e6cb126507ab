// The document in which administrators pass a config update around for signing.

import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { hasPrivateKey } from '@heddle/api/internal/model/pem'
import { ConfigSignature, ConfigUpdate, SerializedIdentity, SignatureHeader } from '@heddle/api/model'
import { parse } from 'yaml'
import { type SignedUpdate } from '../admin/config-update.ts'
import type { GroupDocument } from '../inspect/config-document.ts'
import { exactYaml } from './config-diff.ts'
import { writesOf } from './review.ts'

/** The document that `channel inspect` prints and `channel update` accepts. */
export interface Inspected {
  readonly channel: string
  readonly block: number
  readonly sequence: number
  readonly config: GroupDocument
  /** The signatures collected so far, as base64 ConfigSignature messages. */
  readonly signatures?: readonly string[]
  /** What they sign, as a base64 ConfigUpdate. It is used only by a signer that lacks the configuration in `block`. */
  readonly update?: string
}

/**
 * Parses YAML or JSON.
 *
 * @param file names the text in errors
 * @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED
 */
export function parseUpdateFile(text: string, file: string): unknown {
  try {
    return parse(text)
  } catch (cause) {
    // The parser's error quotes the text.
    if (hasPrivateKey(text))
      throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', `${file} is not YAML, and contains a private key`, { file })
    const message = `${file}: ${(cause as Error).message}`
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', message, { file }, { cause })
  }
}

/** Returns the document for the next organization that is to sign. */
export function updateFileText(change: Inspected, { update, signatures }: SignedUpdate): string {
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
  return exactYaml({
    ...change,
    signatures: signatures.map((each) => base64(ConfigSignature.encode(each))),
    update: base64(update),
  })
}

export function isInspected(document: unknown): document is Inspected {
  const { channel, sequence, config } = (document ?? {}) as Partial<Inspected>
  return typeof channel === 'string' && typeof sequence === 'number' && config !== undefined
}

/** @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED */
export function signaturesIn({ signatures = [] }: Inspected): ConfigSignature[] {
  try {
    const decoded = signatures.map((each) => ConfigSignature.decode(Buffer.from(each, 'base64')))
    decoded.forEach(mspIdOf)
    return decoded
  } catch (cause) {
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', "the file's signatures are damaged", {}, { cause })
  }
}

/** @throws ConfigUpdateError CONFIG_UPDATE_MALFORMED */
export function signedUpdateIn(file: Inspected, channel: string): SignedUpdate {
  const signatures = signaturesIn(file)
  try {
    const update = Buffer.from(file.update!, 'base64')
    // Decoding everything now reports a damaged file as such.
    writesOf(update)
    if (ConfigUpdate.decode(update).channelId === channel) return { update, signatures }
  } catch (cause) {
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', "the file's update is damaged", {}, { cause })
  }
  throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', `the file's update is not for channel ${channel}`, { channel })
}

/** Returns the MSP ID of a signature's creator. */
export function mspIdOf({ signatureHeader }: ConfigSignature): string {
  return SerializedIdentity.decode(SignatureHeader.decode(signatureHeader).creator).mspid
}
