import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'

/** Returns the type of key that the identity plugin wants for members, or undefined for the default. */
export async function pluginKeyType({ identity, base }: NetworkConfig): Promise<string | undefined> {
  return (await loadPlugin('identity', identity, base)).capabilities.keyType
}
