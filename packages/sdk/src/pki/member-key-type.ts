import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { loadPlugin } from '../compose/plugins/builtin-plugins.ts'

/** Returns the type of key that an organization's new members get, or undefined for the default. */
export async function memberKeyType(config: NetworkConfig, organization: string): Promise<string | undefined> {
  const own = [...config.organizations, ...config.orderers].find(({ name, keyType }) => name === organization && keyType)
  return own?.keyType ?? (await loadPlugin('identity', config.identity, config.base)).capabilities.keyType
}
