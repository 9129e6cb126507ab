// A network of Heddle and one of Fabric, each with two peers and a Raft orderer in processes of their own, TLS and the same chaincode.
import { spawnSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { connect } from '@heddle/client'
import { freePorts } from '@heddle/testkit'
import { CHANNEL } from '../../test/system/fabric/layout.ts'
import { MixedNetwork } from '../../test/system/fabric/mixed-network.ts'
import { NetworkOfProcesses } from '../gateway/network-of-processes.ts'
import { cpuTimeOf } from './cpu-time.ts'
import { TIMEOUTS } from './local-network.ts'
import type { Input } from './row.ts'

const EITHER = "OR('Org1MSP.member','Org2MSP.member')"
/** Fabric's orderer waits 300 ms for a block that is not full, so the rows submit this many transactions at a time. */
export const BLOCK_SIZE = 10

const [osnadmin] = spawnSync('sh', ['-c', 'command -v osnadmin'], { encoding: 'utf8' }).stdout.split('\n')
if (osnadmin) process.env.FABRIC_BIN ??= dirname(osnadmin)
export const hasFabric = process.env.FABRIC_BIN !== undefined

type Target = Parameters<typeof connect>[0]
type Options = NonNullable<Parameters<typeof connect>[1]>

/** Returns a client of a peer, with the peer's own CPU time as its clock. */
async function clientOf(stack: AsyncDisposableStack, target: Target, options: Options, chaincode: string, pid: number) {
  const gateway = stack.use(await connect(target, { ...options, timeouts: TIMEOUTS }))
  return { channel: gateway.channel(options.channel!), contract: gateway.contract(chaincode), clock: () => cpuTimeOf(pid) }
}
export type Client = Awaited<ReturnType<typeof clientOf>>

export function heddleNetwork({ shared, checkout, project }: Input) {
  return shared('heddle', async (stack) => {
    const [port] = await freePorts(1)
    const collections = [{ name: 'shared', policy: EITHER, requiredPeerCount: 1, maxPeerCount: 2, memberOnlyRead: true }]
    const administrator = { msp: './data/organizations/peerOrganizations/org1/users/Admin@org1/msp' }
    const network = stack.use(
      await NetworkOfProcesses.start({
        processes: 'each',
        ordering: '@heddle/consensus-raft',
        checkout,
        chaincode: `${await readFile(join(project, 'functions.mjs'))}
          import { defineChaincode } from '@heddle/sdk'
          export default defineChaincode(records)`,
        config: {
          channels: { main: { batch: { maxMessageCount: BLOCK_SIZE } } },
          chaincodes: { kv: { module: './chaincode.mjs', version: '1', endorsement: EITHER, collections } },
          peerServices: { rest: { use: '@heddle/rest', peers: ['peer0.org1'], options: { port, anonymous: administrator } } },
          limits: { scrubPercent: 0 },
        },
      }),
    )
    const { target, identities } = await network.clientPlan()
    const client = (session: boolean) =>
      clientOf(stack, target, { channel: 'main', identity: identities![0]!, session }, 'kv', network.nodes[1]!.child.pid!)
    return { network, rest: `http://127.0.0.1:${port}/channels/main`, connect: await client(true), gateway: await client(false) }
  })
}

export function fabricNetwork({ shared, project }: Input): Promise<Client> {
  return shared('fabric', async (stack) => {
    const shape = { consensus: 'etcdraft', orderers: 1, batchSize: BLOCK_SIZE, isSmall: true } as const
    const network = await MixedNetwork.create({ ...shape, chaincode: join(project, 'functions.mjs') })
    stack.defer(() => network.close())
    await network.found()
    const { name, address, keys } = network.peers[0]!
    const identity = { mspId: 'Org1MSP', mspFolder: join(network.user('Org1', 'User1'), 'msp') }
    const target = { address, tls: { roots: join(keys, 'tls/ca.crt') } }
    return clientOf(stack, target, { channel: CHANNEL, identity }, 'records', network.pidOf(name))
  })
}
