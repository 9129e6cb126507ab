import assert from 'node:assert/strict'
import type { SignatureCheck } from '@heddle/api/identity'
import type { Rules } from '../test-api.ts'
import type { IdentitySubject } from './subject.ts'

/** The messages that each member signs at once. */
const MESSAGES = 5

/** The rules for `signatureFormat`. Without one, transactions have the provider's ordinary signatures, so the rules apply to those. */
export const formatRules: Rules<IdentitySubject> = {
  'the signatures of transactions hold for their own message and key only, in any format and whatever was verified before':
    async ({ provider, organizations }) => {
      const format = provider.signatureFormat?.()
      assert.match(format?.capability ?? 'none', /^\w{1,100}$/, 'a capability consists of letters, digits and underscores')
      const members = organizations[0]!.members.slice(0, 2)
      const signing = members.flatMap(({ identity, privateKey }, member) => {
        const ordinary = provider.signer(identity, privateKey)
        const signer = format?.signer(ordinary) ?? ordinary
        return Array.from({ length: MESSAGES }, async (_, i): Promise<SignatureCheck> => {
          const data = Uint8Array.of(member, i)
          // A client that has not opted in signs as before.
          return { key: provider.keyOf(identity)!, data, signature: await (i === 0 ? ordinary : signer).sign(data) }
        })
      })
      const genuine = await Promise.all(signing)
      const forged = genuine.flatMap((item, i) => [
        { ...item, data: genuine[(i + 1) % genuine.length]!.data },
        { ...item, key: genuine[(i + MESSAGES) % genuine.length]!.key },
        { ...item, signature: item.signature.subarray(0, -1) },
      ])
      for (const calls of [[genuine, forged], [forged, genuine], [[...forged, ...genuine]], genuine.map((item) => [item])]) {
        const verifier = format?.verifier(provider) ?? provider
        for (const items of calls)
          assert.deepEqual(
            [...(await verifier.verifyAll(items))],
            items.map((item) => genuine.includes(item)),
          )
      }
      const verifier = format?.verifier(provider) ?? provider
      for (const { key, data, signature } of genuine) {
        assert.notEqual(verifier.isCanonicalSignature?.(key, signature), false, "the signer's own signature is not canonical")
        const padded = Buffer.concat([signature, Uint8Array.of(0)])
        const [isValid] = await verifier.verifyAll([{ key, data, signature: padded }])
        const isCanonical = verifier.isCanonicalSignature?.(key, padded) ?? true
        assert.ok(!(isValid === true && isCanonical), 'a signature with a byte appended verifies, and counts as canonical')
      }
    },
}
