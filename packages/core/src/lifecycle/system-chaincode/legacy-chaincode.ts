import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { ChaincodeData, ChaincodeQueryResponse } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { EndorserError } from '../../endorse/errors.ts'
import type { TransactionSimulator } from '../../endorse/simulator.ts'
import { failure, type SystemChaincode, type SystemInvocation, success } from '../../endorse/system-chaincode.ts'
import { collectionsKey, LEGACY_LIFECYCLE_NAMESPACE as LSCC } from '../definitions.ts'

/** `count` includes the function's name. With three arguments, the second is a channel. The last is a chaincode. */
const QUERIES = [
  { names: ['ChaincodeExists', 'getid'], resource: 'ChaincodeExists', count: 3 },
  { names: ['GetChaincodeData', 'getccdata'], resource: 'GetChaincodeData', count: 3 },
  { names: ['GetDeploymentSpec', 'getdepspec'], resource: 'GetDeploymentSpec', count: 3 },
  { names: ['GetCollectionsConfig', 'getcollectionsconfig'], resource: 'GetCollectionsConfig', count: 2 },
  { names: ['GetChaincodes', 'getchaincodes'], resource: 'GetInstantiatedChaincodes', count: 1 },
  { names: ['GetInstalledChaincodes', 'getinstalledchaincodes'], resource: 'GetInstalledChaincodes', count: 1 },
]

/** The queries of Fabric 2.5's `lscc` (core/scc/lscc/lscc.go), as a peer without legacy packages answers them. */
export class LegacyChaincode implements SystemChaincode {
  readonly name = LSCC
  readonly simulates = true

  async invoke({ args, simulator, checkAccess }: SystemInvocation): Promise<ChaincodeResponse> {
    const texts = args.slice(0, 3).map((each) => Buffer.from(each.subarray(0, 1000)).toString())
    const [name = ''] = texts
    if (['install', 'deploy', 'upgrade'].includes(name)) return failure(500, 'LSCC is now read-only; use the new lifecycle')
    const query = QUERIES.find(({ names }) => names.includes(name))
    if (query === undefined && args.length > 0) return failure(500, `invalid function to lscc: ${name}`)
    if (query?.count !== args.length) return failure(500, `invalid number of arguments to lscc: ${args.length}`)
    const { resource } = query
    try {
      // Fabric checks only the channel in the arguments, although it reads the state of the proposal's.
      checkAccess(`lscc/${resource}`)
      if (args.length === 3) checkAccess(`lscc/${resource}`, texts[1])
    } catch (error) {
      if (!(error instanceof EndorserError)) throw error
      return failure(500, `access denied for [${name}]: ${messageOf(error)}`)
    }
    if (resource === 'GetInstalledChaincodes') return success()
    // The other resources are denied without a channel.
    return args.length === 1 ? list(simulator!) : describe(simulator!, resource, texts.at(-1)!)
  }
}

async function list(simulator: TransactionSimulator): Promise<ChaincodeResponse> {
  const scan = simulator.range(LSCC, '', '')
  const chaincodes = []
  for (;;) {
    const { results, more } = await scan.next()
    for (const { value } of results.filter(({ key }) => !key.endsWith(collectionsKey('')))) {
      const { name, version, escc, vscc } = ChaincodeData.decode(value)
      chaincodes.push({ name, version, escc, vscc })
    }
    if (!more) return success(ChaincodeQueryResponse.encode({ chaincodes }))
  }
}

async function describe(simulator: TransactionSimulator, resource: string, chaincode: string): Promise<ChaincodeResponse> {
  if (resource === 'GetCollectionsConfig') {
    const collections = await simulator.getState(LSCC, collectionsKey(chaincode))
    return collections ? success(collections) : failure(500, `collections config not defined for chaincode ${chaincode}`)
  }
  // Collections have their own ACL.
  const data = chaincode.endsWith(collectionsKey('')) ? undefined : await simulator.getState(LSCC, chaincode)
  if (data === undefined) return failure(500, `could not find chaincode with name '${chaincode}'`)
  if (resource === 'GetDeploymentSpec') return failure(500, 'invalid deployment spec: this peer has no legacy packages')
  return success(resource === 'ChaincodeExists' ? Buffer.from(chaincode) : data)
}
