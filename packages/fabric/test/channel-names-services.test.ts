import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { serveConfigured } from '@heddle/fabric'
import { createNetwork, type Network } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { expect, it } from 'vitest'

/**
 * Returns an organization's TLS root certificates from the channel config, in PEM. These are the ones that a Fabric
 * peer trusts.
 */
function tlsRootsOf(network: Network, section: string, organization: string): string[] {
  const group = network.channel('main').config.config.channelGroup!.groups.get(section)!.groups.get(organization)!
  const { config } = MSPConfig.decode(group.values.get('MSP')!.value)
  return FabricMSPConfig.decode(config).tlsRootCerts.map((pem) => Buffer.from(pem).toString())
}

// A Fabric peer finds orderers only through the channel config (common/deliverclient/orderers/connection.go).
it("lists the orderers' endpoints and TLS root certificates in the channel config", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-endpoints-'))
  const [orderer, peer] = await freePorts(2)
  const network = await createNetwork({
    organizations: ['Org1'],
    storage: { folder },
    stateDb: 'memory',
    services: { 'orderer0.orderer': `127.0.0.1:${orderer}`, 'peer0.org1': `127.0.0.1:${peer}` },
  })
  const services = await serveConfigured(network)
  try {
    const { ordererAddresses } = network.channel('main').config
    expect(ordererAddresses).toEqual([services.address('orderer0.orderer')])
    const reach = async (port: number, ca: string[]): Promise<void> => {
      const socket = connect({ host: '127.0.0.1', port, ca, ALPNProtocols: ['h2'] })
      await once(socket, 'secureConnect')
      socket.destroy()
    }
    await reach(orderer!, tlsRootsOf(network, 'Orderer', 'Orderer'))
    await reach(peer!, tlsRootsOf(network, 'Application', 'Org1'))

    await network.channel('main').addOrganization('Org2')
    expect(tlsRootsOf(network, 'Application', 'Org2')).toEqual([await hostOf(network).certificates!.tlsRoot('Org2')])
  } finally {
    await services.stop()
    await network.stop()
    await rm(folder, { recursive: true })
  }
})
