import type { ChaincodeInstance } from '@heddle/api'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import type { Block } from '@heddle/api/ledger'
import {
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  Header,
  HeaderType,
  Proposal,
  SerializedIdentity,
  SignedProposal,
} from '@heddle/api/model'
import type { StateSnapshot } from '@heddle/api/state-db'
import { noMetrics } from '@heddle/api/utilities'
import { InlineRuntime } from '@heddle/chaincode-node/internal/runtimes/inline/inline-runtime'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { beforeAll, describe, expect, it } from 'vitest'
import { applyVectorBlock, fakeConfig, object, vectorBlock } from '../../test/support/endorse/endorsement.fixture.ts'
import { kv } from '../../test/support/endorse/recorded-kv.fixture.ts'
import { PackageRegistry } from '../lifecycle/packages/package-registry.ts'
import { LifecycleChaincode } from '../lifecycle/system-chaincode/lifecycle-chaincode.ts'
import { Endorser } from './endorser.ts'
import type { EndorserChannel } from './endorser-channel.ts'

/** The recorded peers had committed at most these blocks when they endorsed. */
const LOOK_BACK = 6

describe('simulating the proposals of a recorded Fabric ledger gives the bytes that its peers signed', () => {
  const state = new MemoryStateDB()
  const snapshots: StateSnapshot[] = []
  const endorsers = new Map<string, { endorser: Endorser; instances: Map<string, ChaincodeInstance> }>()
  let at: StateSnapshot

  beforeAll(async () => {
    for (const mspId of ['Org1MSP', 'Org2MSP']) {
      const runtime = new InlineRuntime(mspId)
      const instances = new Map([
        ['kv', await runtime.load('kv', object(kv))],
        ['kv2', await runtime.load('kv2', object(kv))],
      ])
      const config = fakeConfig(['Org1MSP', 'Org2MSP'])
      const open = { ...config, membership: { ...config.membership, satisfies: () => true } }
      const channel: EndorserChannel = {
        name: 'ch1',
        config: open,
        // A simulation releases its snapshot, but these snapshots are reused.
        view: () => ({
          height: at.height,
          get: (namespace, key) => at.get(namespace, key),
          getMany: (namespace, keys) => at.getMany(namespace, keys),
          range: (namespace, start, end) => at.range(namespace, start, end),
          release: () => {},
        }),
        hasTransaction: () => false,
        distribute: async () => {},
        chaincode: ({ name }) => instances.get(name),
      }
      const endorser = new Endorser(
        { mspId, identity: new Uint8Array([1]), sign: () => new Uint8Array([2]) },
        { verifyAll: (items) => items.map(() => true) },
        { clock: new ManualClock(), metrics: noMetrics },
        {
          // The proposals have the times at which they were recorded.
          timeWindow: Number.POSITIVE_INFINITY,
          channel: () => channel,
          systemChaincodes: [new LifecycleChaincode(mspId, new PackageRegistry())],
        },
      )
      endorsers.set(mspId, { endorser, instances })
    }
  })

  const lifecycle: string[] = []
  const tally = { equal: 0, different: [] as string[] }

  /** Endorses the proposal of a recorded transaction, trying each block height that its endorsers may have had. */
  async function endorseAgain(block: Block, index: number): Promise<void> {
    const view = block.envelope(index)
    const action = view.transaction.actions[0]!
    const { input } = ChaincodeProposalPayload.decode(action.chaincodeProposalPayload)
    const spec = ChaincodeInvocationSpec.decode(input).chaincodeSpec!
    const name = Buffer.from(spec.input!.args[0] ?? []).toString()
    // Private values were transient, and are not in the ledger.
    if (name.startsWith('pvt') && name !== 'pvthash') return
    const header = Header.encode({ channelHeader: view.channelHeaderBytes, signatureHeader: view.signatureHeaderBytes })
    const proposalBytes = Proposal.encode({ header, payload: action.chaincodeProposalPayload })
    const bytes = SignedProposal.encode({ proposalBytes, signature: new Uint8Array([1]) })
    const mspId = SerializedIdentity.decode(action.endorsements[0]!.endorser).mspid
    const isLifecycle = spec.chaincodeId!.name === '_lifecycle'
    for (let back = 0; back < (isLifecycle ? 1 : LOOK_BACK) && snapshots.length - 1 - back >= 0; back++) {
      at = snapshots[snapshots.length - 1 - back]!
      try {
        const { payload } = await endorsers.get(mspId)!.endorser.processProposal(bytes)
        if (Buffer.compare(payload, action.proposalResponsePayload) === 0) {
          if (isLifecycle) lifecycle.push(name)
          tally.equal++
          return
        }
      } catch (error) {
        if (back === 0 && isLifecycle) throw error
      }
    }
    tally.different.push(`${block.number}:${index} ${name}`)
  }

  it('lifecycle, reads and writes, ranges, composite keys, key policies, calls and private hashes', async () => {
    for (let number = 0; number < 52; number++) {
      const block = vectorBlock(number)
      for (let i = 0; i < block.data.length; i++) {
        const view = block.envelope(i)
        // Blocks 35 to 38 contain transactions that no endorser produced.
        const isForged = number >= 35 && number <= 38
        if (view.type === HeaderType.ENDORSER_TRANSACTION && !isForged) await endorseAgain(block, i)
      }
      applyVectorBlock(state, block)
      snapshots.push(state.snapshot())
    }
    expect(tally.different).toEqual([])
    expect(lifecycle).toEqual([
      'ApproveChaincodeDefinitionForMyOrg',
      'ApproveChaincodeDefinitionForMyOrg',
      'CommitChaincodeDefinition',
      'ApproveChaincodeDefinitionForMyOrg',
      'ApproveChaincodeDefinitionForMyOrg',
      'CommitChaincodeDefinition',
    ])
    expect(tally.equal).toBe(375)
  })
})
