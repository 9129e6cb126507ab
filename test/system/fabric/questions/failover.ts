import type { GatewayError, ProposalOptions } from '@hyperledger/fabric-gateway'
import { eventually } from '../../support/eventually.ts'
import type { NodeLayout } from '../layout.ts'
import type { MixedNetwork } from '../mixed-network.ts'
import { type Answers, failed } from './answers.ts'
import { discover, PEERS } from './discovery.ts'

const CALLS: Record<string, ProposalOptions> = {
  anyone: {},
  Org1: { endorsingOrganizations: ['Org1MSP'] },
  Org2: { endorsingOrganizations: ['Org2MSP'] },
  both: { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] },
  'a stranger': { endorsingOrganizations: ['Org9MSP'] },
  'anyone, with a private value': { transientData: { secret: 'x' } },
}

/** Calls the gateway of Org2 while the other nodes are killed one by one. */
export async function askFailover(network: MixedNetwork): Promise<Answers> {
  const [anchor, sibling, gateway] = network.peers as [NodeLayout, NodeLayout, NodeLayout]
  const client = network.client(gateway)
  const { records } = client
  const answers: Answers = {}
  const blamed = (error: GatewayError) =>
    failed(error).replace(' |', ` from [${[...new Set(error.details.map(({ mspId }) => mspId))].sort()}] |`)
  const evaluate = (options: ProposalOptions) =>
    records.evaluate('get', { arguments: ['first'], ...options }).then((value) => `${Buffer.from(value)}`, blamed)
  const submit = (options: ProposalOptions) =>
    records
      .submitAsync('put', { arguments: ['failover', 'x'], ...options })
      .then((commit) => commit.getStatus())
      .then(({ code }) => `validation code ${code}`, blamed)
  const ask = async (stage: string, calls = CALLS): Promise<void> => {
    for (const [name, options] of Object.entries(calls)) {
      for (const [kind, call] of Object.entries({ evaluate, submit }))
        answers[`${stage}: ${kind} by ${name}`] = await eventually('the gateway stops calling Org1', async () => {
          const answer = await call(options)
          // When a gateway gives up on a peer is a matter of timing.
          return !(stage === 'Org1 down' && /Org1MSP].*see attached details/.test(answer)) && answer
        })
    }
  }
  const missed = ({ address }: NodeLayout) =>
    eventually('the gateway misses a peer', async () => !(await discover(client, PEERS)).includes(address))
  await ask('all up')
  await network.kill(anchor)
  await ask('one peer of Org1 just killed', { anyone: {} })
  await missed(anchor)
  await ask('one peer of Org1 down')
  await network.kill(sibling)
  await missed(sibling)
  await ask('Org1 down')
  await network.kill(...network.orderers)
  await ask('the orderer down', { Org2: CALLS.Org2! })
  return answers
}
