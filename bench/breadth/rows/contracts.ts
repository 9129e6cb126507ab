// Typed contracts against the same work on the stub, and each runtime against the peer's own thread.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Random } from '@heddle/api/utilities'
import type { defineContract } from '@heddle/contract'
import type { Contract } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { Child } from '../../../packages/testkit/src/child.ts'
import { localNetwork } from '../local-network.ts'
import { answers, type Input, inFlight, type Row, textOf } from '../row.ts'

const collections = [{ name: 'shared', policy: "OR('Org1MSP.member')", requiredPeerCount: 0, maxPeerCount: 0 }]

function contracts(input: Input, chaincodeRuntime: string, other = 'typed') {
  const names = ['plain', 'typed', other]
  const chaincodes = Object.fromEntries(names.map((name) => [name, { module: `./${name}.mjs`, collections }]))
  return localNetwork(input, { chaincodeRuntime, chaincodes })
}

const typedContract = async ({ project }: Input): Promise<ReturnType<typeof defineContract>> =>
  (await import(join(project, 'typed.mjs'))).default

const assetsOf = (random: Random, length: number) =>
  Array.from({ length }, (_, cents) => ({
    id: textOf(random, 12),
    owner: 'ann',
    status: 'open',
    cents,
    note: textOf(random, 40),
  }))

type Call = (contract: Contract, ids: string, input: Input) => Promise<unknown>

/** @param call is made on both chaincodes, each of which has `size` assets, and returns that number */
function typed(name: string, runtime: string, sizes: Row['sizes'], call: Call, callee = 'typed'): Row {
  return {
    name: `${name}, ${runtime}`,
    baseline: 'the stub',
    sizes,
    async prepare(input) {
      const { gateway, plain } = await contracts(input, runtime, callee)
      const assets = assetsOf(input.random, input.size)
      for (let from = 0; from < assets.length; from += 50)
        for (const each of [plain, gateway.contract('typed')])
          await each.submit('insert', JSON.stringify(assets.slice(from, from + 50)))
      const on = (contract: Contract) => () =>
        answers(input.size, call(contract, JSON.stringify(assets.map(({ id }) => id)), input))
      return [on(gateway.contract(callee)), on(plain)]
    },
  }
}

const read: Call = (contract, ids) => contract.evaluate('read', ids)
const insert: Call = (contract, _, { random, size }) => contract.submit('insert', JSON.stringify(assetsOf(random, size)))

/** An evaluation has the time of the chaincode and its simulation. A submission adds that of the commit. */
function privateWrites(mode: 'evaluate' | 'submit'): Row {
  return {
    name: `private writes in one call, ${mode}`,
    baseline: 'public ones',
    sizes: [100, 1_000],
    async prepare(input) {
      const { plain } = await contracts(input, 'worker')
      const on = (name: string) => () => answers(input.size, plain[mode](name, textOf(input.random, 8), `${input.size}`))
      return [on('putPrivate'), on('putMany')]
    },
  }
}

type Deployed = { readonly module?: string; readonly runtime?: string; readonly server?: string }

/** Starts the plain chaincode on fabric-shim's server, which speaks the same protocol as chaincode in Go or Java. */
async function server({ stack, project }: Input): Promise<Deployed> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const script = new URL('../../../test/system/fabric/chaincode-server.ts', import.meta.url)
  const options = { env: { CORE_CHAINCODE_LOGGING_LEVEL: 'ERROR' } }
  await stack.use(Child.node('the server', script, ['other', address, join(project, 'functions.mjs')], options)).waitForLine()
  return { server: address }
}

function runtime(name: string, deploy: (input: Input) => Deployed | Promise<Deployed>, baseline: string): Row {
  return {
    name: `reads in one call, ${name}`,
    baseline: `the stub, ${baseline}`,
    sizes: [2, 20],
    async prepare(input) {
      const chaincode = await deploy(input)
      const { gateway, plain } = await localNetwork(input, {
        chaincodes: { plain: { module: './plain.mjs', runtime: baseline }, other: chaincode as never },
      })
      const on = async (contract: Contract) => {
        await contract.submit('putMany', 'key', `${input.size}`)
        return () => inFlight(20, 4, () => answers(input.size, contract.evaluate('getMany', 'key', `${input.size}`)))
      }
      return [await on(gateway.contract('other')), await on(plain)]
    },
  }
}

export default [
  typed('typed reads', 'worker', [1, 10], read),
  typed('typed reads', 'sandbox', [1, 10], read),
  typed('typed inserts with three indexes', 'worker', [100, 1_000], insert),
  typed('typed inserts with three indexes', 'sandbox', [10, 100], insert),
  typed("a table's index", 'worker', [100, 1_000], (contract) => contract.evaluate('ofOwner', '"ann"')),
  typed("a table's records", 'worker', [100, 1_000], (contract) => contract.evaluate('list')),
  typed('additions to counters', 'worker', [20, 200], (contract, _, { size }) => contract.submit('add', `${size}`)),
  typed('calls of another contract', 'worker', [10, 100], (contract, ids) => contract.evaluate('call', ids), 'caller'),
  typed('records of a private table', 'worker', [20, 200], (contract, _, { random, size }) =>
    contract.submit('hide', { transient: { assets: JSON.stringify(assetsOf(random, size)) } }),
  ),
  privateWrites('evaluate'),
  privateWrites('submit'),
  {
    name: 'inserts after fillIndexes()',
    baseline: 'without it',
    sizes: [30, 300],
    async prepare(input) {
      const on = async (isFilled: boolean) => {
        const { gateway } = await contracts(input, 'worker')
        if (isFilled) await gateway.contract(await typedContract(input)).fillIndexes()
        return () => inFlight(input.size, 100, () => answers(1, insert(gateway.contract('typed'), '', { ...input, size: 1 })))
      }
      return [await on(true), await on(false)]
    },
  },
  {
    name: "a table's feed of changes (transactions)",
    baseline: 'parsing the written records',
    sizes: [100, 1_000],
    async prepare(input) {
      const { gateway, network } = await contracts(input, 'inline')
      await inFlight(input.size, 50, () => insert(gateway.contract('typed'), '', { ...input, size: 1 }))
      const blocks = { startBlock: 0, endBlock: network.channel('main').height - 1 }
      const feed = gateway.contract(await typedContract(input))
      async function changes(): Promise<void> {
        let count = 0
        for await (const block of feed.changes(blocks)) count += block.changes.length
        assert.equal(count, input.size)
      }
      async function writes(): Promise<void> {
        const envelopes = []
        for await (const block of gateway.channel('main').blockEvents({ ...blocks, startBlock: 1 }))
          envelopes.push(...block.data.map((_, i) => block.envelope(i)))
        const written = envelopes
          .flatMap(({ transaction }) => transaction.actions[0]!.rwset().namespaces)
          .flatMap(({ kv }) => kv.writes)
        const records = written
          .filter(({ key }) => key.startsWith('\0assets\0'))
          .map(({ value }) => JSON.parse(Buffer.from(value).toString()))
        assert.equal(records.length, input.size)
      }
      return [changes, writes]
    },
  },
  ...['worker', 'process', 'sandbox'].map((name) => runtime(name, () => ({ module: './plain.mjs', runtime: name }), 'inline')),
  runtime('an external server', server, 'process'),
  runtime("Fabric's shim", () => ({ module: './fabric-contract.cjs', runtime: 'worker' }), 'worker'),
] satisfies Row[]
