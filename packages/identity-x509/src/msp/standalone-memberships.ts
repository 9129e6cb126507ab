import type { IdentityProvider } from '@heddle/api'
import { cryptoProvider } from '../crypto/providers.ts'
import { MspCache } from './msp-cache.ts'
import { X509Membership } from './x509-membership.ts'
import type { KeyImporter } from './x509-msp.ts'

/** The number of identities whose keys and validation results are cached per channel config, unless an option says otherwise. */
export const DEFAULT_CACHE_SIZE = 4096

/** Reads MSP configurations for a tool that neither signs nor verifies a message, and so need not load the identity plugin. */
export function standaloneMemberships(importKey?: KeyImporter): Pick<IdentityProvider, 'createMembership'> {
  const msps = new MspCache(cryptoProvider('auto'), DEFAULT_CACHE_SIZE, importKey)
  return { createMembership: (mspConfigs, rules) => new X509Membership(mspConfigs, msps, DEFAULT_CACHE_SIZE, rules) }
}
