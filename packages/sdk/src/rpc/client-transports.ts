import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Transport } from '@heddle/api/transport'
import type { UserIdentity } from '@heddle/client/internal/gateway/options'
import type { Wire, WireEnvironment } from './wire.ts'

/** Stops the transports when the network stops. */
interface Owner {
  own(name: string, stop: () => Promise<void>): void
}

/**
 * The transports from this process's clients to remote nodes. Each identity has its own, because the connection
 * authenticates the caller.
 */
export class ClientTransports {
  private readonly wire: Wire | undefined
  private readonly owner: Owner
  private readonly environment: WireEnvironment
  private readonly byCertificate = new Map<string, Promise<Transport>>()

  constructor(wire: Wire | undefined, owner: Owner, environment: WireEnvironment) {
    this.wire = wire
    this.owner = owner
    this.environment = environment
  }

  /** @throws NetworkError NETWORK_NOT_HERE when the network runs in one process, or the identity's key is elsewhere */
  of(identity: UserIdentity): Promise<Transport> {
    const { wire } = this
    if (wire === undefined)
      throw new NetworkError('NETWORK_NOT_HERE', "the network has no node addresses; set 'nodes' in its configuration", {})
    if (identity.privateKey === '' || identity.privateKey === undefined)
      throw new NetworkError(
        'NETWORK_NOT_HERE',
        `cannot connect as ${identity.name}: its private key is not available in this process`,
        {
          name: identity.name,
        },
      )
    let transport = this.byCertificate.get(identity.certificate)
    if (transport === undefined) {
      transport = this.start(wire, identity)
      this.byCertificate.set(identity.certificate, transport)
    }
    return transport
  }

  private async start(wire: Wire, identity: UserIdentity): Promise<Transport> {
    const transport = wire.client({ ...identity, role: 'client' }, this.environment)
    this.owner.own(`transport of ${identity.name}`, () => transport.stop())
    await transport.start()
    return transport
  }
}
