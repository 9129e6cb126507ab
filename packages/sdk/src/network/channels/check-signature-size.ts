import { DEFAULT_SIGNATURE_BYTES, MAX_SIGNATURE_BYTES } from '@heddle/api/internal/model/signature-size'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import { isGuarded } from '@heddle/core/internal/compose/plugins/plugin-faults'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'

const PROBE = Buffer.from('heddle measures the size of a signature')

/**
 * Refuses an identity plugin whose signatures are longer than it declares, because other nodes would drop them. A plugin that declares
 * nothing is refused only where that is certain, in the votes of BFT. It tries one key of each role, since their kinds may differ.
 *
 * @throws PluginError PLUGIN_NOT_SUITED
 */
export async function checkSignatureSize(
  organizations: OrganizationRegistry,
  { faultModel }: { readonly faultModel: string },
): Promise<void> {
  const { provider, byName } = organizations
  const { maxSignatureBytes: declared } = provider
  // The built-in plugin's signatures are short.
  if (!isGuarded(provider) || (declared === undefined && faultModel !== 'byzantine')) return
  if (declared !== undefined && !(Number.isInteger(declared) && declared > 0 && declared <= MAX_SIGNATURE_BYTES)) {
    const message = `the identity plugin declares signatures of ${declared} bytes; maxSignatureBytes must be from 1 to ${MAX_SIGNATURE_BYTES}`
    throw new PluginError('PLUGIN_NOT_SUITED', message, { declared })
  }
  const withKeys = [...byName.values()].flatMap(({ all }) => all.filter(({ privateKey }) => privateKey !== ''))
  for (const member of new Map(withKeys.map((each) => [each.role, each])).values()) {
    const { length } = await organizations.signer(member).sign(PROBE)
    if (length <= (declared ?? DEFAULT_SIGNATURE_BYTES)) continue
    const limit = declared === undefined ? `BFT carries ${DEFAULT_SIGNATURE_BYTES} by default` : `it declares ${declared}`
    const message = `the identity plugin made a signature of ${length} bytes for ${member.name}, but ${limit}; its provider must declare the largest size in maxSignatureBytes`
    throw new PluginError('PLUGIN_NOT_SUITED', message, { signatureBytes: length, declared })
  }
}
