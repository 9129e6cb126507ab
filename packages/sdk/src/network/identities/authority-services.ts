import type {
  AuthorityEndpoint,
  AuthorityHost,
  AuthorityKeys,
  AuthorityServer,
  AuthorityService,
} from '@heddle/api/certificate-authority'
import { isWildcardAddress } from '@heddle/api/internal/model/address'
import { Context } from '@heddle/core/internal/compose/context'
import type { AuthorityConfig } from '@heddle/core/internal/config/definition'
import { lockNodeFolder } from '@heddle/core/internal/node/node-folder'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'
import { DiskWatch } from '../../features/upkeep/disk-watch.ts'
import { newTlsAuthority, openTlsAuthority } from '../../pki/tls-authority.ts'
import type { NetworkComponents } from '../components.ts'
import { pluginKeyType } from './member-key-type.ts'

export type AuthorityDeps = Pick<NetworkComponents, 'config' | 'topology' | 'scope' | 'environment' | 'disks' | 'organizations'>

/** A CA service that runs in this process. */
export interface ServedAuthority {
  readonly address: AuthorityEndpoint
  /** The root (PEM) of the service's own certificate and of all TLS certificates that it issues. */
  readonly tlsRoot: string
  /** Returns the error that stopped the service, or undefined while it runs. */
  readonly failed: () => Error | undefined
}

/**
 * Loads the network's CA plugin, which provides both server and client.
 *
 * @throws PluginError
 */
export async function authorityService(deps: AuthorityDeps): Promise<AuthorityService> {
  const { base, certificateAuthority } = deps.config
  const plugin = await loadPlugin('certificateAuthority', certificateAuthority, base)
  return plugin.create({ ...deps.scope.get(Context.PluginContext), environment: deps.environment })
}

/**
 * Starts the CA services of this process, which stop with the network's scope. One that fails on a full disk resumes when there is room.
 *
 * @throws any error of the plugin
 */
export async function serveAuthorities(
  deps: AuthorityDeps,
  service: AuthorityService,
): Promise<ReadonlyMap<string, ServedAuthority>> {
  const served = new Map<string, ServedAuthority>()
  for (const authority of deps.config.authorities.filter(({ name }) => deps.topology.runs(name)))
    served.set(authority.name, await serve(deps, service, authority))
  return served
}

async function serve(deps: AuthorityDeps, service: AuthorityService, at: AuthorityConfig): Promise<ServedAuthority> {
  const { organization, kind, name, mspId, listen, address } = at
  const { config, environment, disks, scope } = deps
  const identities = deps.organizations.get(organization)
  const disk = await disks.open(name)
  // Like a ledger, a registry is written by one process only.
  const lock = await lockNodeFolder(disk, name)
  scope.own(`lock of ${name}`, () => lock.release())
  const storedTls =
    config.folder === undefined ? undefined : await openTlsAuthority(config.folder, kind, organization, environment)
  const tls = storedTls?.authority ?? newTlsAuthority(organization, environment)
  const hosts = [address.host, 'localhost', '127.0.0.1', ...(isWildcardAddress(listen.host) ? [] : [listen.host])]
  const keyType = await pluginKeyType(config)
  const host = (port: number): AuthorityHost => ({
    name,
    organization,
    mspId,
    listen: { ...listen, port },
    hosts: [...new Set(hosts)],
    enrollment: keysOf(identities.authority.record()),
    tls: keysOf(tls.record()),
    keyType,
    known: identities.all.map(({ name: member, role, certificate }) => ({
      name: member,
      role,
      certificate,
      revokedAt: identities.authority.revokedAt(certificate),
    })),
    registry: () => deps.organizations.store.registry(organization),
    publish: async (list) => {
      identities.publish(list)
      await deps.organizations.store.publish(organization, list)
    },
    environment: { ...environment, disk, externalKeys: deps.organizations.provider },
  })
  const watch = new DiskWatch(disk.realPath(''), { ...environment, logger: environment.logger.child({ node: name }) })
  let server!: AuthorityServer
  let failure: Error | undefined
  const start = async (port: number): Promise<void> => {
    server = await service.serve(host(port))
    failure = undefined
    server.failed.catch((error: Error) => {
      failure = error
      watch.resumeAfter(error, disk, async () => {
        await server.stop().catch(() => {})
        await start(server.address.port)
      })
    })
  }
  await start(listen.port)
  scope.own(name, () => watch.cancel().then(() => server.stop()))
  identities.issuedByService ??= async () => (await service.issued?.(disk, identities.authority.certificate)) ?? []
  return { address: server.address, tlsRoot: tls.certificate, failed: () => failure }
}

function keysOf({ commonName, organization, subjects, certificate, privateKey, formerEnd }: AuthorityKeys): AuthorityKeys {
  return { commonName, organization, subjects, certificate, privateKey, formerEnd }
}
