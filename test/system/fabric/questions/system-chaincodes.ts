import * as model from '@heddle/api/model'
import { CHANNEL } from '../layout.ts'
import type { MixedNetwork } from '../mixed-network.ts'
import type { Contents } from '../recorded-network.ts'
import type { StockClient } from '../stock-client.ts'
import { type Answers, failed, shown, wording } from './answers.ts'

type Arguments = (string | Uint8Array)[]
const codecs = model as unknown as Record<string, model.MessageType<object> | undefined>

/** Fabric writes maps in any order, so these are compared after decoding. */
const resultOf = (name: string) =>
  ({ GetChannelConfig: model.Config, GetChainInfo: model.BlockchainInfo })[name] ?? codecs[`${name}Result`]

export async function askSystemChaincodes(network: MixedNetwork, { height, transactions }: Contents): Promise<Answers> {
  const [user, admin] = [network.client(network.peers[0]!), network.client(network.peers[0]!, 'Admin')]
  const answers: Answers = {}
  /** The first case is also tried by a user, without a channel and without arguments. */
  const ask = async (chaincode: string, name: string, cases: Record<string, Arguments>): Promise<void> => {
    const one = async (label: string, client: StockClient, channel: string, args: Arguments): Promise<void> => {
      answers[`${chaincode} ${name}: ${label}`] = await client.propose(channel, chaincode, name, ...args).then(({ response }) => {
        const { status, message, payload } = response!
        if (status !== 200) return `${status} | ${wording(message)}`
        const result = shown(resultOf(name)?.decode(payload) ?? payload)
        return `200 ${result.length > 1_000 ? shown(Buffer.from(result)) : result}`
      }, failed)
    }
    for (const [label, args] of Object.entries(cases)) await one(label, admin, CHANNEL, args)
    const [first = []] = Object.values(cases)
    await one('as a user', user, CHANNEL, first)
    await one('without a channel', admin, '', first)
    await one('without arguments', admin, CHANNEL, [])
  }
  const onChannel = (cases: Record<string, string | Uint8Array>) =>
    Object.fromEntries(Object.entries(cases).map(([label, arg]) => [label, [CHANNEL, arg]]))
  const channels = { known: [CHANNEL], unknown: ['other'], empty: [''] }
  const ids = onChannel({ valid: transactions.first!.id, invalid: transactions.invalid!.id, unknown: 'f'.repeat(64), empty: '' })
  await ask('qscc', 'GetChainInfo', channels)
  await ask(
    'qscc',
    'GetBlockByNumber',
    onChannel({
      last: `${height - 1}`,
      genesis: '0',
      next: `${height}`,
      greatest: `${2n ** 64n - 1n}`,
      negative: '-1',
      padded: '01',
      text: 'one',
      empty: '',
    }),
  )
  await ask('qscc', 'GetBlockByHash', onChannel({ known: (await user.block(2)).hash(), unknown: Buffer.alloc(32), empty: '' }))
  await ask('qscc', 'GetBlockByTxID', ids)
  await ask('qscc', 'GetTransactionByID', ids)
  await ask('cscc', 'GetChannels', {})
  await ask('cscc', 'GetConfigBlock', channels)
  await ask('cscc', 'GetChannelConfig', channels)
  await ask('cscc', 'JoinBySnapshotStatus', {})
  await ask('cscc', 'JoinChain', {
    joined: [(await user.block(0)).encode()],
    'no config': [(await user.block(1)).encode()],
    malformed: ['x'],
  })
  for (const chaincode of ['qscc', 'cscc', '_lifecycle']) await ask(chaincode, 'Unknown', { 'with an argument': [CHANNEL] })

  const defined = (
    await user.propose(
      CHANNEL,
      '_lifecycle',
      'QueryChaincodeDefinition',
      model.QueryChaincodeDefinitionArgs.encode({ name: 'records' }),
    )
  ).response!
  for (const [name, cases] of Object.entries(
    lifecycleCases(network.packageId, model.QueryChaincodeDefinitionResult.decode(defined.payload)),
  )) {
    const encoded = Object.entries(cases).map(([label, fields]) => [label, [codecs[`${name}Args`]!.encode(fields)]])
    await ask('_lifecycle', name, { ...Object.fromEntries(encoded), malformed: [Buffer.of(0xff)] })
  }
  return answers
}

function lifecycleCases(
  packageId: string,
  committed: model.QueryChaincodeDefinitionResult,
): Record<string, Record<string, object>> {
  const packages = { known: { packageId }, unknown: { packageId: `other:${'f'.repeat(64)}` }, empty: {} }
  const names = { known: { name: 'records' }, unknown: { name: 'other' }, empty: {} }
  const current = { ...committed, name: 'records', source: { localPackage: { packageId } } }
  const next = { ...current, sequence: 2 }
  const collection = committed.collections!.config[0]!.staticCollectionConfig!
  const withCollection = (changes: object) => ({
    ...next,
    collections: { config: [{ staticCollectionConfig: { ...collection, ...changes } }] },
  })
  const definitions = {
    next,
    current,
    'current with another version': { ...current, version: '2' },
    'sequence 0': { ...current, sequence: 0 },
    'sequence 3': { ...current, sequence: 3 },
    new: { name: 'other', version: '1', sequence: 1 },
    'bad name': { name: 'a b', version: '1', sequence: 1 },
    'reserved name': { name: 'qscc', version: '1', sequence: 1 },
    'bad version': { ...next, version: 'a b' },
    'removed collection': { ...next, collections: undefined },
    'changed blockToLive': withCollection({ blockToLive: 5 }),
    'too few peers': withCollection({ maximumPeerCount: 0 }),
    'bad collection name': withCollection({ name: '_x' }),
  }
  return {
    QueryInstalledChaincodes: { all: {} },
    QueryInstalledChaincode: packages,
    GetInstalledChaincodePackage: packages,
    InstallChaincode: { 'no package': { chaincodeInstallPackage: Buffer.from('x') } },
    QueryChaincodeDefinitions: { all: {} },
    QueryChaincodeDefinition: names,
    QueryApprovedChaincodeDefinitions: { all: {} },
    QueryApprovedChaincodeDefinition: { ...names, current, next },
    CheckCommitReadiness: definitions,
    ApproveChaincodeDefinitionForMyOrg: definitions,
    CommitChaincodeDefinition: definitions,
  }
}
