import { loadConfigFile, openIdentity } from '@heddle/sdk'
import { type IdentitySource, type OpenIdentity } from '@heddle/sdk/types'
import { orBundled } from './load-network.ts'

/** Opens the identity plugin of a network, or the one that `identityOption` has found. */
export async function openIdentityOf({ identity, base }: IdentitySource): Promise<OpenIdentity> {
  return openIdentity(await withBundled({ identity, base }))
}

/** Returns the plugin that `--identity` selects: by its name or path, or with its options from a network file. */
export async function identityOption(given: string | undefined): Promise<IdentitySource> {
  if (given === undefined) return {}
  return withBundled(/\.(ya?ml|json)$/.test(given) ? await loadConfigFile(given) : { identity: { use: given, options: {} } })
}

async function withBundled({ identity, base }: IdentitySource): Promise<IdentitySource> {
  const isReference = typeof identity === 'object' && 'use' in identity
  return { identity: isReference ? ((await orBundled('identity', identity as never, base)) as typeof identity) : identity, base }
}
