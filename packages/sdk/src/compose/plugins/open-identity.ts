import type { IdentityProvider } from '@heddle/api'
import type { SignaturePool } from '@heddle/api/identity'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { inProcessHub } from '@heddle/api/transport'
import { noMetrics, silentLogger, systemClock } from '@heddle/api/utilities'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import type { PluginChoice } from '@heddle/core/internal/config/definition'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { reference } from '../../config/resolve-config.ts'
import { loadPlugin } from './builtin-plugins.ts'

/** Names an identity plugin. A `NetworkConfig` is one such object. */
export interface IdentitySource {
  /** The identity plugin of the network, as in its configuration. Default: `x509`. */
  readonly identity?: PluginChoice<'identity'> | undefined
  /** The URL from which the plugin's name is resolved. Default: the working directory. */
  readonly base?: string | undefined
}

/** An identity provider that belongs to no node. Disposing of this closes it. */
export interface OpenIdentity extends Disposable {
  readonly provider: IdentityProvider
}

/**
 * Creates the identity provider of a tool or a client. With it, they sign, verify and read channel configs as the nodes do.
 *
 * @param signatures a pool that the caller closes. Default: the calling thread.
 * @throws PluginError
 */
export async function openIdentity({ identity, base }: IdentitySource, signatures?: SignaturePool): Promise<OpenIdentity> {
  const plugin = await loadPlugin('identity', reference(identity, DEFAULTS['identity.use'].value), base)
  const [node, none] = ['tool', new Uint8Array(0)]
  const transport = inProcessHub().connect({ name: node, identity: none })
  const provider = await plugin.create({
    node,
    mspId: '',
    identity: none,
    environment: {
      clock: systemClock,
      random: systemRandom(),
      logger: silentLogger,
      metrics: noMetrics,
      disk: memoryDisk(),
      transport,
    },
    signatures:
      signatures ??
      new (await import('@heddle/identity-x509/internal/signature-pool/inline-signature-pool')).InlineSignaturePool(),
    ...(base !== undefined && { base }),
  })
  // The work is done by then, and a failure to close must not hide its result.
  return { provider, [Symbol.dispose]: () => void Promise.allSettled([(async () => provider.close())()]) }
}
