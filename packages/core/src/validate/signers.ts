import type { SignatureSlots, SignatureVerdicts } from './signature-checks.ts'
import type { TransactionStructure } from './transaction-structure.ts'

/**
 * Returns the creators and endorsers of a block whose membership validation may ask for.
 *
 * @param verdicts leaves out those whose signatures are invalid. A channel that is shared with Fabric checks them too.
 */
export function signersOf(
  structures: readonly TransactionStructure[],
  signatures: readonly SignatureSlots[],
  verdicts: SignatureVerdicts | undefined,
): Uint8Array[] {
  const signers: Uint8Array[] = []
  for (const [index, { view, header, endorsed }] of structures.entries()) {
    const { creator, endorsements } = signatures[index]!
    if (header !== undefined || verdicts?.isValid(creator) === false) continue
    signers.push(view.creator)
    for (let i = 0; i < endorsements.length; i++)
      if (verdicts?.isValid(endorsements[i]!) !== false) signers.push(endorsed!.action.endorsements[i]!.endorser)
  }
  return signers
}
