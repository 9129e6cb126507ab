import type { IdentityProvider } from '@heddle/api/identity'
import type { StateDB } from '@heddle/api/state-db'
import { definePlugin } from '@heddle/api/utilities'
import type { ChannelHost, OrderingService } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import { verifiedIdentities } from '@heddle/core/internal/channel/policy/signed-data'
import { attributeFaults } from '@heddle/core/internal/compose/plugins/plugin-faults'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { describe, expect, it } from 'vitest'

const notes = defineChaincode({ write: (stub, key, text) => stub.putState(key, Buffer.from(text)) })

const stateOf = (db: StateDB) =>
  definePlugin<'stateDb'>({
    name: 'acme-state',
    provides: 'stateDb',
    capabilities: { durable: false, snapshot: true, richQuery: false },
    create: () => ({ open: async () => db, close: async () => {} }),
  })

/** A state database whose contents outlive the network. */
class PersistentState extends MemoryStateDB {
  override async close(): Promise<void> {}
}

const create = (plugins: object): Promise<Network> =>
  createNetwork({ organizations: ['Org1'], chaincodes: { notes: { chaincode: notes } }, ...plugins })

describe('a runtime bug in a plugin is reported with plugin, node and function', () => {
  it('for a state database that declares snapshots and has none', async () => {
    const db = Object.assign(new MemoryStateDB(), { snapshot: undefined as never })
    await expect(create({ stateDb: stateOf(db) })).rejects.toThrow("its StateDB has no function 'snapshot'")
  })

  it('for a state database, on read and on close', async () => {
    const db = new MemoryStateDB()
    const network = await create({ stateDb: stateOf(db) })
    const contract = network.gateway('Org1').contract('notes')
    await contract.submit('write', 'n1', 'hello')

    db.snapshot = () => undefined as never
    await expect(contract.submit('write', 'n2', 'hello')).rejects.toThrow(
      'plugin acme-state failed at peer0.org1 in StateDB.snapshot: it returned undefined instead of a StateSnapshot',
    )
    const bug = new TypeError('no such table')
    db.close = () => Promise.reject(bug)
    await expect(network.stop()).rejects.toMatchObject({
      code: 'PLUGIN_FAILED',
      message:
        'plugin acme-state failed at peer0.org1 in StateDB.close: no such table (rule: throw only the typed errors of the port)',
      data: { plugin: 'acme-state', node: 'peer0.org1', function: 'StateDB.close' },
      cause: bug,
    })
  })

  it('for a consenter that does not return the promise of a block', async () => {
    let isBroken = false
    const ordering = definePlugin<'ordering', never>({
      ...solo,
      name: 'acme-ordering',
      async create(context, options) {
        const consenter = await solo.create(context, options)
        // Plugin authors may freeze what they return.
        return Object.freeze({
          ...consenter,
          join(host: ChannelHost) {
            const service: OrderingService = consenter.join(host)
            const submit = service.submit.bind(service)
            service.submit = (...args) => (isBroken ? (undefined as never) : submit(...args))
            return service
          },
        })
      },
    })
    await using network = await create({ ordering })
    const contract = network.gateway('Org1').contract('notes')
    await contract.submit('write', 'n1', 'hello')
    isBroken = true
    await expect(contract.submit('write', 'n2', 'hello')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', duty: 'ask-status' })
  })
})

it('names a state database that holds stale data from an in-memory network, and says what to do', async () => {
  const stateDb = stateOf(new PersistentState())
  await (await create({ stateDb })).stop()
  await expect(create({ stateDb })).rejects.toMatchObject({
    code: 'CONFIG_CONTRADICTION',
    duty: 'fix-config',
    message: expect.stringMatching(/in memory .* plugin acme-state kept data of an earlier one .* data folder/),
  })
})

describe("wrapping a plugin's object preserves its behavior", () => {
  it('for a class instance with private fields', async () => {
    class Provider {
      #isOpen = true
      get isOpen(): boolean {
        return this.#isOpen
      }
      async [Symbol.asyncDispose](): Promise<void> {
        this.#isOpen = false
      }
    }
    const provider = attributeFaults(new Provider(), 'stateDb', 'acme', 'peer0.org1')
    expect(provider).toBeInstanceOf(Provider)
    expect(provider.constructor).toBe(Provider)
    await provider[Symbol.asyncDispose]()
    expect(provider.isOpen).toBe(false)
  })

  it('for an object that an override copies to replace a method', async () => {
    const made = Object.freeze({ open: async () => new MemoryStateDB(), close: async () => {} })
    const provider = attributeFaults(made, 'stateDb', 'acme', 'peer0.org1')
    const copy = { ...provider, close: () => Promise.resolve() }
    expect(Object.keys(copy)).toEqual(['open', 'close'])
    expect(await copy.open()).toBeInstanceOf(MemoryStateDB)
  })
})

it('does not turn a bug in an identity plugin into an invalid signature, which would fork the ledger', async () => {
  const bug = new TypeError('no such directory')
  const made = {
    createMembership: () => ({
      mspIds: ['Org1MSP'],
      satisfies: () => true,
      identity() {
        throw bug
      },
    }),
  }
  const provider = attributeFaults(made as unknown as IdentityProvider, 'identity', 'acme', 'peer0.org1')
  const membership = provider.createMembership([])
  const signed = { identity: Buffer.from('alice'), data: Buffer.from('block'), signature: Buffer.from('s') }
  const verified = verifiedIdentities(membership, provider, [signed])
  await expect(verified).rejects.toMatchObject({ code: 'PLUGIN_FAILED', cause: bug })
})
