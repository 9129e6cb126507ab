import { createPrivateKey } from 'node:crypto'
import { join } from 'node:path'
import type { IdentityProvider, SignaturePool } from '@heddle/api/identity'
import { Block, EnvelopeView } from '@heddle/api/ledger'
import type { Transport } from '@heddle/api/transport'
import type { Disk, Environment } from '@heddle/api/utilities'
import { noMetrics, silentLogger, systemRandom } from '@heddle/api/utilities'
import type { Ordered, OrderingService, Submission } from '@heddle/consensus-kit'
import { serializeIdentity, systemClock } from '@heddle/sdk'
import { BlockFileStore, fileDisk, type OrderingHost, openOrdererChannel } from '@heddle/sdk/testing'
import { writeBehindDisk } from '@heddle/testkit'
import raft from '../../packages/consensus-raft/src/index.ts'
import { CHANNEL, type OrdererConfig } from './cluster-plan.ts'

/** An ordering node as core runs it, with a real disk, block store, host and plugin. */
export interface OrderingNode {
  readonly host: OrderingHost
  /** Submits directly to the ordering service, bypassing the host's ingress filters. */
  submit(envelope: Uint8Array): Promise<Ordered>
  stop(): Promise<void>
}

/** The host internals that a benchmark needs to bypass the ingress filters. */
interface HostInternals {
  readonly service: OrderingService
  readonly inFlight: { add(view: EnvelopeView): object; remove(entry: object): void }
}

export async function startOrderingNode(
  { plan, name, folder, disk: kind }: OrdererConfig,
  deps: {
    readonly transport: Transport
    readonly provider: IdentityProvider
    readonly pool: SignaturePool
    readonly identity: Uint8Array
  },
): Promise<OrderingNode> {
  const own = plan.orderers.find((each) => each.name === name)!
  const signer = deps.provider.signer(deps.identity, pkcs8(own.privateKey))
  const disk = openDisk(join(folder, name), kind)
  const random = systemRandom()
  const environment: Environment = {
    clock: systemClock,
    random,
    disk,
    transport: deps.transport,
    logger: silentLogger,
    metrics: noMetrics,
  }
  const store = await BlockFileStore.open({ disk, folder: `ledgers/${CHANNEL}/blocks`, random, logger: silentLogger })
  if (store.height === 0) await store.append(Block.decode(Buffer.from(plan.genesis, 'base64')))
  const context = { node: name, mspId: own.mspId, identity: deps.identity, environment, signatures: deps.pool }
  const consenter = await raft.create(context, plan.raft)
  await consenter.start()
  const names = plan.orderers.map((each) => each.name)
  const identities = new Map(plan.orderers.map((each) => [each.name, serializeIdentity(each.mspId, each.certificate)]))
  const host = await openOrdererChannel({
    channel: CHANNEL,
    store,
    consenter,
    provider: deps.provider,
    signer,
    environment,
    members: () => names,
    identityOf: (member) => identities.get(member),
  })
  await host.start()
  const { service, inFlight } = host as unknown as HostInternals
  return {
    host,
    async submit(envelope) {
      const view = new EnvelopeView(envelope)
      const entry = inFlight.add(view)
      const submission: Submission = {
        envelope: view,
        size: view.payload.length + view.signature.length,
        cost: view.cost,
        configSequence: host.config.sequence,
      }
      try {
        return await service.submit(submission)
      } finally {
        inFlight.remove(entry)
      }
    },
    async stop() {
      await host.stop()
      await consenter.stop()
      await store.close()
    },
  }
}

function openDisk(folder: string, kind: OrdererConfig['disk']): Disk {
  const disk = fileDisk(folder)
  return kind === 'real' ? disk : writeBehindDisk(disk, { ignoreSync: kind === 'write-behind-ignoring-sync' })
}

const pkcs8 = (pem: string): Uint8Array => createPrivateKey(pem).export({ type: 'pkcs8', format: 'der' })
