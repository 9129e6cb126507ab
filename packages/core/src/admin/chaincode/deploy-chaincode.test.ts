import { expect, it } from 'vitest'
import { ManualClock } from '../../adapters/environment/clock.ts'
import { silentLogger } from '../../adapters/environment/silent-logger.ts'
import { EvaluateError } from '../../client/errors.ts'
import type { Gateway } from '../../client/gateway.ts'
import { resolveChaincode } from '../../config/resolve-config.ts'
import { QueryChaincodeDefinitionResult } from '../../model/messages/lifecycle.ts'
import { parametersOf } from './definition-parameters.ts'
import { deployChaincode } from './deploy-chaincode.ts'
import { gatewayCalls } from './gateway-calls.ts'
import { LifecycleClient } from './lifecycle-client.ts'
import { remotePeers } from './remote-peers.ts'

it('accepts that another process has already passed an intermediate sequence', async () => {
  const chaincode = resolveChaincode('asset', { module: './asset.js', sequence: 3, channels: ['main'] }, [])
  let queries = 0
  const evaluate = async (): Promise<Uint8Array> => {
    if (queries++ === 0) throw new EvaluateError('EVALUATE_REFUSED', 'not defined', { status: 404 } as never)
    return QueryChaincodeDefinitionResult.encode({
      ...parametersOf(chaincode, 3, undefined),
      collections: undefined,
      approvals: new Map([['Org1MSP', true]]),
    })
  }
  const gateway = { identity: { mspId: 'Org1MSP' }, channel: () => ({ contract: () => ({ evaluate }) }) } as unknown as Gateway
  const lifecycle = () => gatewayCalls(gateway, 'main', false)
  const approvers = [
    new LifecycleClient({ clock: new ManualClock(), closed: new AbortController().signal, lifecycle }, 'Org1MSP'),
  ]
  const peers = remotePeers('main', chaincode, approvers, ['Org1MSP'], { clock: new ManualClock(), logger: silentLogger })
  expect(await deployChaincode('main', chaincode, peers, silentLogger)).toEqual({ isNew: true })
})
