import { OrderError } from '@heddle/api/ordering-service'
import { silentLogger } from '@heddle/api/utilities'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import { expect, it, vi } from 'vitest'
import { parametersOf } from './definition-parameters.ts'
import { type DeploymentPeers, deployChaincode, isRepetition, notDeployed } from './deploy-chaincode.ts'
import type { LifecycleClient } from './lifecycle-client.ts'

const chaincode = { name: 'store', version: '1', collections: [], unnamed: ['endorsement'] } as unknown as ChaincodeConfig
const unreachable = new OrderError('ORDER_UNAVAILABLE', 'no node answers')

/** Deploys through peers that answer until the commit is sent, and never again. */
function deploy(commit: () => Promise<void>) {
  const approver = { mspId: 'Org1MSP', approve: async () => {}, commit } as unknown as LifecycleClient
  const giveUp = () => Promise.reject(notDeployed('main', 'store', unreachable.message, unreachable))
  const peers: DeploymentPeers = {
    approvers: () => [approver],
    definition: async () => undefined,
    complete: (step) => step.run().catch(giveUp),
    waitForApprovals: (approvals) => approvals[0]!,
    waitForDefinition: giveUp,
  }
  return deployChaincode('main', chaincode, peers, silentLogger)
}

it('is a repetition only if no organization has a later approval to withdraw, or cannot be asked', async () => {
  const committed = parametersOf(chaincode, 1, undefined)
  const repeats = (ownApprovals: () => Promise<unknown>) =>
    isRepetition(chaincode, committed, [{ ownApprovals, definition: async () => undefined } as unknown as LifecycleClient])
  expect(await repeats(async () => [committed])).toBe(true)
  expect(await repeats(async () => [{ ...committed, sequence: 2 }, committed])).toBe(false)
  expect(await repeats(() => Promise.reject(unreachable))).toBe(false)
})

it('succeeds once the definition is committed, even if no peer answers afterward', async () => {
  expect(await deploy(async () => {})).toEqual({ isNew: true })
})

it('says that the outcome is unknown if the commit may have been ordered', async () => {
  const lost = new OrderError('ORDER_OUTCOME_UNKNOWN', 'the response was lost')
  await expect(deploy(() => Promise.reject(lost))).rejects.toMatchObject({ code: 'NETWORK_DEPLOY_OUTCOME_UNKNOWN', cause: lost })
})

it('says that the definition is not committed if the commit was never accepted', async () => {
  await expect(deploy(() => Promise.reject(unreachable))).rejects.toMatchObject({ code: 'NETWORK_DEPLOY_UNAVAILABLE' })
})

it.each([
  ['waits for them', { readiness: async () => ({ approving: ['Org1MSP'], awaiting: ['Org2MSP'] }) }],
  ['fails', {}],
])("says how to agree with other organizations' collections if the commit %s", async (_, consortium) => {
  const approver = {
    mspId: 'Org1MSP',
    approve: async () => {},
    approvals: async () => [{ mspId: 'Org2MSP', approves: false, differs: ['Collections (Check the Collections)'] }],
    commit: () => Promise.reject(new Error('not agreed')),
  } as unknown as LifecycleClient
  const peers: DeploymentPeers = {
    approvers: () => [approver],
    definition: async () => undefined,
    complete: (step) => step.run(),
    waitForApprovals: (approvals) => approvals[0]!,
    waitForDefinition: async () => {},
    ...consortium,
  }
  const warn = vi.fn()
  const collections = [{ name: 'prices', policy: "OR('Org1MSP.member')" }]
  await Promise.allSettled([deployChaincode('main', { ...chaincode, collections }, peers, { ...silentLogger, warn })])
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.anything(), expect.stringMatching(/^Org2MSP .* Write both fields/))
})
