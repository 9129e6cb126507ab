import { randomBytes } from 'node:crypto'
import { type HeddleError } from '@heddle/api'
import { Endorsement, SerializedIdentity, SignedProposal, transactionId } from '@heddle/api/model'
import { Status } from '@heddle/client/protocol'
import { type BridgeHost, encodeProposal, formatAddress, type LedgerNode, nodesOf, type SharedChannel } from '@heddle/sdk/host'
import { type Connections, type Target, targetOf } from './connections.ts'
import { FabricNode } from './fabric-node.ts'
import { FoundNodes, firstContacts, foundNode } from './found-nodes.ts'
import { DISCOVERY_INTERVAL_MS } from './limits.ts'

/** Finds the nodes that a follower reads from and compares its ledger with. It asks as a client, so they do not take it for a peer. */
export class FollowerDiscovery {
  private readonly timer = setInterval(() => this.run(), DISCOVERY_INTERVAL_MS).unref()
  /** By channel and address. A node that is being asked has no value. */
  private readonly nodes = new Map<string, Map<string, LedgerNode | undefined>>()
  private readonly found: FoundNodes

  constructor(
    private readonly host: BridgeHost,
    private readonly connections: Connections,
  ) {
    this.found = new FoundNodes(host)
    this.run()
  }

  stop(): void {
    clearInterval(this.timer)
  }

  private run(): void {
    for (const [name, channel] of this.host.channels()) {
      if (!channel.settings.follow) continue
      const listed = nodesOf(channel.config).map(({ address, service = address }) => formatAddress(service))
      const targets = firstContacts(channel).filter(({ address }) => !listed.includes(address))
      const nodes = this.nodes.get(name) ?? new Map<string, LedgerNode | undefined>()
      this.nodes.set(name, nodes)
      const publish = (): void =>
        this.found.set(
          name,
          [...nodes.values()].filter((node) => node !== undefined),
        )
      for (const [address, node] of nodes)
        if (
          !targets.some((each) => each.address === address) ||
          (node?.role === 'peer' && !this.host.isPeer(node.identity, name))
        )
          nodes.delete(address)
      publish()
      for (const target of targets.filter(({ address }) => !nodes.has(address))) {
        const { address } = target
        nodes.set(address, undefined)
        this.identify(channel, target)
          .then((node) => nodes.set(address, { ...node, isBlockSource: channel.settings.bootstrap.includes(address) }))
          .then(publish, (err: unknown) => {
            nodes.delete(address)
            this.host.environment.logger.debug({ err, channel: name, address }, 'failed to identify a node')
          })
      }
    }
  }

  /** A peer signs its answer to a query, and an orderer has no endorser. Either must have a TLS certificate from its organization. */
  private async identify(shared: SharedChannel, target: Target): Promise<LedgerNode> {
    const { host, connections } = this
    const { signer } = host
    const { channel, organizations } = shared.config
    const { address } = target
    const nonce = randomBytes(24)
    const proposalBytes = encodeProposal({
      channel,
      chaincode: 'qscc',
      args: ['GetChainInfo', channel],
      transactionId: transactionId(nonce, signer.identity),
      creator: signer.identity,
      nonce,
      now: Date.now(),
      transient: undefined,
    })
    const node = new FabricNode({
      channel,
      role: 'peer',
      name: address,
      signer: () => signer,
      connect: () => connections.connect(target),
    })
    const answer = await node
      .endorse({ bytes: SignedProposal.encode({ proposalBytes, signature: await signer.sign(proposalBytes) }) })
      .catch((error: HeddleError) => (error.data.status === Status.UNIMPLEMENTED ? undefined : Promise.reject(error)))
    const ownerAmong = (mspIds: readonly string[]) =>
      Promise.any(mspIds.map((mspId) => connections.connect(targetOf(shared, mspId, address)).then(() => mspId)))
    if (answer === undefined)
      return foundNode(
        'orderer',
        SerializedIdentity.encode({ mspid: await ownerAmong(organizations.orderer.map(({ mspId }) => mspId)) }),
        address,
      )
    const { endorser: identity, signature } = Endorsement.create(answer.endorsement)
    if (
      !host.isPeer(identity, channel) ||
      !(await host.verify({ identity, data: Buffer.concat([answer.payload, identity]), signature }))
    )
      throw new Error(`it did not answer as a peer: ${answer.response?.message.slice(0, 200)}`)
    const peer = foundNode('peer', Uint8Array.from(identity), address)
    await ownerAmong([peer.mspId])
    return peer
  }
}
