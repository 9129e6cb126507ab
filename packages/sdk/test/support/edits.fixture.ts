import type { Config } from '@heddle/api/model'
import { readChannelConfig } from '../../src/admin/read-channel-config.ts'
import { openIdentity } from '../../src/compose/plugins/open-identity.ts'
import { loadConfigFile } from '../../src/config/load-file.ts'
import { type Edits, editedConfig } from '../../src/governance/edited-config.ts'

/** Applies edits as the organization whose network.yaml is at the path `config`. */
export async function applyEdits(channel: string, config: Config, edits: Edits & { readonly config: string }) {
  const network = await loadConfigFile(edits.config)
  using identity = await openIdentity(network)
  const { provider } = identity
  return await editedConfig(
    { network, provider, current: readChannelConfig(channel, config, provider), configAt: async () => undefined },
    edits,
  )
}
