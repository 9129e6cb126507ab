// Type tests. The type check compiles this file and nothing runs it: a line after `@ts-expect-error` must not compile.

import type { StateDBProvider } from '@heddle/api/state-db'
import ca from '@heddle/ca'
import { bft } from '@heddle/consensus-bft'
import { kafka } from '@heddle/consensus-kafka'
import { raft } from '@heddle/consensus-raft'
import { solo } from '@heddle/consensus-solo'
import external from '@heddle/fabric/chaincode'
import { gossip } from '@heddle/gossip'
import {
  builtin,
  type ChaincodeStub,
  CommitError,
  createNetwork,
  defineChaincode,
  definePlugin,
  type Network,
  type NetworkOptions,
  PluginError,
} from '@heddle/sdk'

declare const provider: StateDBProvider
declare const network: Network
declare const flag: boolean
declare const error: unknown
const organizations = ['Org1']

const postgres = definePlugin({
  name: 'heddle-postgres',
  provides: 'stateDb',
  capabilities: { durable: true, snapshot: true, richQuery: false },
  create: (_context, _options: { url: string; poolSize?: number }) => provider,
})

// Factories
await createNetwork({
  organizations,
  ordering: flag ? raft({ electionTimeout: 500 }) : kafka({ brokers: ['localhost:9092'] }),
  previousOrdering: { ordering: bft({ roundTimeout: 100 }), orderers: 4 },
  stateDb: postgres({ url: 'postgres://localhost' }),
  dissemination: gossip(),
  certificateAuthority: ca(),
  externalChaincode: external({ concurrent: 5 }),
  blockStore: builtin.files(),
})
// @ts-expect-error misspelled option
raft({ electionTimeot: 500 })
// @ts-expect-error wrong type
raft({ electionTimeout: 'soon' })
// @ts-expect-error misspelled nested option
solo({ batching: { maxDely: 1 } })
// @ts-expect-error an option of another plugin
builtin.level({ brokers: [] })
// @ts-expect-error a required option is missing
postgres()
// @ts-expect-error wrong kind
await createNetwork({ organizations, ordering: gossip() })
// @ts-expect-error wrong kind
await createNetwork({ organizations, stateDb: raft })

// Names, plugins and the long form
await createNetwork({ organizations, ordering: 'raft', stateDb: { use: 'postgres', options: { anything: 1 } } })
await createNetwork({ organizations, ordering: raft, dissemination: { use: gossip } })
await createNetwork({ organizations, ordering: { use: raft, options: { electionTimeout: 500 } } })
await createNetwork({ organizations, ordering: { use: raft, options: { heartbeat: 5 } } } as NetworkOptions)
// @ts-expect-error misspelled option beside a valid one
await createNetwork({ organizations, ordering: { use: raft, options: { heartbeat: 5, electionTimeot: 500 } } })
// @ts-expect-error wrong type
await createNetwork({ organizations, stateDb: { use: postgres, options: { url: 5 } } })
// @ts-expect-error misspelled key
await createNetwork({ organizations, orderring: raft })

// Migration
await network.channel('main').migrate({ ordering: raft({ electionTimeout: 500 }), orderers: 3 })
await network.channel('main').migrate({ ordering: 'raft', orderers: 3 })
// @ts-expect-error misspelled option
await network.channel('main').migrate({ ordering: { use: raft, options: { electionTimeot: 500 } }, orderers: 3 })

// Chaincode values
const get = (stub: ChaincodeStub) => stub.getState('key')
class Asset {
  invoke = get
}
await createNetwork({
  organizations,
  chaincodes: { a: { chaincode: defineChaincode({ get }) }, b: { chaincode: get }, c: { chaincode: Asset } },
})
// @ts-expect-error a path belongs under `module`
await createNetwork({ organizations, chaincodes: { kv: { chaincode: './kv.js' } } })
// @ts-expect-error the functions were not passed to defineChaincode
await createNetwork({ organizations, chaincodes: { kv: { chaincode: { get } } } })
// @ts-expect-error a class without invoke
await network.channel('main').deploy('kv', { chaincode: class {} })

// Error codes
if (error instanceof CommitError) {
  void (error.code === 'TRANSACTION_CONFLICT')
  // @ts-expect-error misspelled code
  void (error.code === 'TRANSACTION_CONFLIT')
  // @ts-expect-error a code of another class
  void (error.code === 'PLUGIN_NOT_FOUND')
}
// @ts-expect-error misspelled code
void new PluginError('PLUGIN_NOT_FUND', '')
