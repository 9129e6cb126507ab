import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { type Plugin } from '@heddle/api'
import type { AuthorityHost, AuthorityServer } from '@heddle/api/certificate-authority'
import { definePlugin } from '@heddle/sdk'
import { CommandError } from '../errors.ts'
import { HOST, PORT_HINT, type TestOrganization } from './test-network.ts'

/**
 * Returns a plugin that serves CAs with the ports, names and secrets of Fabric's test network. Each service starts only
 * when its port receives the first connection.
 *
 * @throws CommandError COMMAND_PORT_TAKEN when the network starts
 */
export function developmentAuthorities(
  organizations: readonly TestOrganization[],
  anyPorts: boolean,
): Plugin<'certificateAuthority'> {
  return definePlugin<'certificateAuthority'>({
    name: 'heddle-dev-authorities',
    provides: 'certificateAuthority',
    capabilities: {},
    create: () => ({
      async serve(host) {
        const organization = organizations.find(({ domain }) => domain === host.organization)!
        const listener = new LazyListener(() => serve(host, organization), host)
        return listener.open(anyPorts ? 0 : organization.ca.port)
      },
      issued: async (disk, caCertificate) => (await import('@heddle/ca')).issuedCertificates(disk, caCertificate),
      connect: (address) => ({
        reenroll: async (request, signal) => {
          const { AuthorityOverHttps } = await import('@heddle/ca')
          return new AuthorityOverHttps(address).reenroll(request, signal)
        },
      }),
    }),
  })
}

async function serve(host: AuthorityHost, { ca, subjects: { commonNames } }: TestOrganization): Promise<AuthorityServer> {
  const { serveCertificateAuthority } = await import('@heddle/ca')
  const enrollmentId = (name: string): string => (Object.hasOwn(commonNames, name) ? commonNames[name]! : name)
  const own = {
    ...host,
    name: ca.name.replace('-', '.'),
    hosts: [host.name, ...host.hosts],
    listen: { host: HOST, port: 0 },
    // The service knows these users by their enrollment IDs, under which they are registered below.
    known: host.known.filter(({ name }) => !Object.hasOwn(commonNames, name)),
    registry: async () => ((await host.registry?.()) ?? []).map((entry) => ({ ...entry, name: enrollmentId(entry.name) })),
  }
  return serveCertificateAuthority(own, {
    registrar: ca.registrar,
    identities: ca.identities,
    affiliations: ['org1.department1', 'org1.department2', 'org2.department1'],
  })
}

/** Listens on a port, starts a server on the first connection, and forwards all connections to it. */
class LazyListener {
  private readonly start: () => Promise<AuthorityServer>
  private readonly host: AuthorityHost
  private readonly server: Server
  private readonly sockets = new Set<Socket>()
  private backend: Promise<AuthorityServer> | undefined

  constructor(start: () => Promise<AuthorityServer>, host: AuthorityHost) {
    this.start = start
    this.host = host
    this.server = createServer({ pauseOnConnect: true }, (socket) => void this.accept(socket))
  }

  async open(port: number): Promise<AuthorityServer> {
    const { server } = this
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(port, HOST, resolve)
    }).catch((cause: NodeJS.ErrnoException) => {
      const message = `${this.host.name} cannot listen on ${HOST}:${port}: ${cause.message}. ${PORT_HINT}`
      throw new CommandError('COMMAND_PORT_TAKEN', message, { port, reason: cause.code }, { cause })
    })
    return {
      address: { host: HOST, port: (server.address() as AddressInfo).port },
      failed: new Promise<never>(() => {}),
      stop: async () => {
        const closed = new Promise<void>((resolve) => server.close(() => resolve()))
        for (const socket of this.sockets) socket.destroy()
        await closed
        await (await this.backend?.catch(() => undefined))?.stop()
      },
    }
  }

  private async accept(socket: Socket): Promise<void> {
    const track = (each: Socket): Socket => {
      this.sockets.add(each)
      each.on('close', () => this.sockets.delete(each))
      return each
    }
    track(socket).on('error', () => socket.destroy())
    try {
      this.backend ??= this.start()
      const { address } = await this.backend
      const inner = track(connect(address.port, address.host))
      inner.on('error', () => socket.destroy())
      inner.on('close', () => socket.destroy())
      socket.on('close', () => inner.destroy())
      socket.pipe(inner).pipe(socket)
    } catch (error) {
      // The next connection tries again.
      this.backend = undefined
      this.host.environment.logger.error({ err: error, ca: this.host.name }, 'failed to start the CA service')
      socket.destroy()
    }
  }
}
