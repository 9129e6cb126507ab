import { certificateOutline } from '../adapters/identity/fast-certificate-parser.ts'
import { readable } from '../adapters/identity/msp-cost.ts'
import { encodePem, pemBlocks } from '../model/pem.ts'

/**
 * A TLS server sends the names of all its client CAs in one list of at most 64 KiB, and every handshake fails if they do not fit. The members
 * get this part of the list. The rest is for the CAs in the node's own configuration.
 */
const MAX_NAME_BYTES = 48 * 1024
/** Each name in the list is preceded by its length. */
const LENGTH_BYTES = 2

/** The TLS CAs of one member of a channel, in PEM. An entry may hold several certificates. */
export interface MemberAuthorities {
  readonly mspId: string
  readonly pems: readonly string[]
}

/**
 * Returns the CAs that a listener with mutual TLS accepts, and the members that have further ones. Each member gets an equal share of the
 * list of names, so that none can lock the others out with long names, which would also keep them from removing it.
 */
export function clientAuthoritiesOf(members: readonly MemberAuthorities[]): { accepted: string[]; overShare: string[] } {
  // A member usually has the same CAs on all of its channels.
  const distinct = new Map(members.map((member) => [member.pems.join('\n'), member]))
  const accepted = new Set<string>()
  const overShare = new Set<string>()
  for (const { mspId, pems } of distinct.values()) {
    let room = MAX_NAME_BYTES / distinct.size
    for (const { kind, bytes } of pems.flatMap((pem) => readable(() => pemBlocks(pem)) ?? [])) {
      const subject = kind === 'CERTIFICATE' ? certificateOutline(bytes)?.subject : undefined
      if (subject === undefined) continue
      if (LENGTH_BYTES + subject.length > room) {
        overShare.add(mspId)
        continue
      }
      room -= LENGTH_BYTES + subject.length
      // It is encoded again, so that OpenSSL finds no certificate in the text that was not counted.
      accepted.add(encodePem('CERTIFICATE', bytes))
    }
  }
  return { accepted: [...accepted], overShare: [...overShare] }
}
