// What a deployment asks the peers about the code that it deploys, and about the code that it replaces.

import { HeddleError } from '@heddle/api'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import { configuredPackageId } from '@heddle/core/internal/lifecycle/packages/configured-package'
import { checkUpgrade } from './check-upgrade.ts'
import type { Definition } from './definition-parameters.ts'
import type { LifecycleClient } from './lifecycle-client.ts'

/** How a deployment reaches the peers that have the code. */
export interface CodePeers {
  /** Returns the organizations that can approve now. */
  approvers(): readonly LifecycleClient[]
  /** Returns whether to check that an organization's peers have the code before it approves. */
  mustHaveCode?(approver: LifecycleClient): boolean
  /** Resolves when a step is done, running it if necessary. */
  complete(step: DeploymentStep): Promise<void>
  /** Whether the peers end with this process, and so never need a record of their code. */
  readonly isInMemory?: boolean
}

/** One transaction of a deployment: an approval or the commit. */
interface DeploymentStep {
  /** Describes a failure of the step, for errors and the log. */
  readonly failure: string
  run(): Promise<void>
  /** Returns whether the ledger shows the step's effect. An earlier attempt or another process may have caused it. */
  isDone(): Promise<boolean>
  /** Returns whether the definition is already committed, so that the deployment succeeds without this step. */
  isOptional(): boolean
}

/**
 * Checks that a typed contract fits the data of the deployed version, and emits the warnings of that check.
 *
 * @throws NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED
 */
export async function compareCode(chaincode: ChaincodeConfig, previous: Definition | undefined, peers: CodePeers): Promise<void> {
  const { name, acceptDataLoss = false } = chaincode
  const describe = (packageOf: (runner: LifecycleClient) => Promise<string>) =>
    askRunners(peers, previous !== undefined, async (runner) => runner.contractMetadata(await packageOf(runner)))
  const proposed = () => describe((runner) => proposedPackage(runner, chaincode, previous))
  // The peers record what they describe, for the comparison with the next version.
  if (previous === undefined) return void (peers.isInMemory || (await proposed()))
  const deployed = () =>
    describe(async (runner) => (await installedPackage(runner, name, previous)) ?? configuredPackageId(name, previous.version))
  const callers = async () => [
    ...new Set((await Promise.all(peers.approvers().map((each) => each.uncheckedCallers(name)))).flat()),
  ]
  for (const warning of await checkUpgrade({ chaincode: name, deployed, proposed, callers, acceptDataLoss }))
    process.emitWarning(warning, { type: 'ChaincodeWarning', code: 'HEDDLE_UNCHECKED_UPGRADE' })
}

/**
 * Asks a peer of each organization that runs the code, and returns the first answer that any of them has.
 *
 * @param insists whether to try again, or else fail, while all are unavailable
 */
async function askRunners<T>(
  peers: CodePeers,
  insists: boolean,
  ask: (runner: LifecycleClient) => Promise<T | undefined>,
): Promise<T | undefined> {
  let answer: T | undefined
  const run = async (): Promise<void> => {
    const runners = peers.approvers().filter((each) => peers.mustHaveCode?.(each) !== false)
    const answers = runners.map(async (runner) => (await ask(runner)) ?? Promise.reject(new Error('its peer cannot tell')))
    answer = await Promise.any(answers).catch(({ errors }: AggregateError) => {
      const areUnavailable = errors.length > 0 && errors.every((error) => error instanceof HeddleError && error.duty === 'retry')
      return insists && areUnavailable ? Promise.reject(errors[0]) : undefined
    })
  }
  if (insists)
    await peers.complete({ failure: 'no peer described its code', isDone: async () => false, isOptional: () => false, run })
  else await run()
  return answer
}

/** Returns the package that an organization runs under a new definition. */
export async function proposedPackage(
  approver: LifecycleClient,
  { name, version, unnamed = [] }: ChaincodeConfig,
  previous: Definition | undefined,
): Promise<string> {
  const kept = previous !== undefined && unnamed.includes('code') ? await installedPackage(approver, name, previous) : undefined
  return kept ?? configuredPackageId(name, version)
}

/** Returns the package in an organization's approval of the committed definition, unless that is configured code. */
export async function installedPackage(
  approver: LifecycleClient,
  name: string,
  committed: Definition,
): Promise<string | undefined> {
  if ((await approver.definition(name))?.approvals.get(approver.mspId) !== true) return undefined
  const approval = (await approver.ownApprovals()).find((each) => each.name === name && each.sequence === committed.sequence)
  return approval?.packageId === configuredPackageId(name, committed.version) ? undefined : approval?.packageId
}
