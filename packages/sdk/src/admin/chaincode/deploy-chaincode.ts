import { HeddleError } from '@heddle/api'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Logger } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import { configuredPackageId } from '@heddle/core/internal/lifecycle/packages/configured-package'
import { checkSame, type Definition, type DefinitionParameters, differences, parametersOf } from './definition-parameters.ts'
import { type CodePeers, compareCode, installedPackage, proposedPackage } from './deployed-code.ts'
import type { LifecycleClient } from './lifecycle-client.ts'
import { approvalAdvice, openCollections } from './member-only.ts'
import { describeChange, type SettingChange, settingChanges } from './upgrade.ts'

/** The approvals of a definition that is not committed yet, by MSP ID. */
export interface Readiness {
  readonly approving: readonly string[]
  /** The members that have not approved it. Empty if the channel's policy does not need them. */
  readonly awaiting: readonly string[]
}

/** The result of deploying a definition. */
export interface DeploymentResult {
  /** False if the channel already had this definition, regardless of the code that the peers run under its version. */
  readonly isNew: boolean
  /** What an upgrade changes. Absent for a first deployment, and if nothing changes. */
  readonly changes?: readonly SettingChange[]
  /** Present if the definition is approved but not committed: the MSP IDs of the other members that have not approved it. */
  readonly awaiting?: readonly string[]
}

/** How a deployment reaches the peers of a channel and waits for them. */
export interface DeploymentPeers extends CodePeers {
  /** The channel config, if this process has it. */
  readonly config?: ChannelConfig | undefined
  /** Checks the policies of a new definition against the channel's config, before any approval. */
  checkPolicies?(): Promise<void>
  /** Returns the chaincode's committed definition; undefined if there is none. */
  definition(): Promise<Definition | undefined>
  /** Returns the committed definition once the peers have caught up after a failure. Absent if `complete` retries instead. */
  definitionAfterFailure?(): Promise<Definition | undefined>
  /** Waits until the commit should be attempted, and returns the organization that submits it. */
  waitForApprovals(approvals: readonly Promise<LifecycleClient>[]): Promise<LifecycleClient>
  /** Present if other organizations approve in their own time. The deployment then ends early if it lacks their approvals. */
  readiness?(committer: LifecycleClient, parameters: DefinitionParameters): Promise<Readiness>
  /** Waits until the peers have committed the definition, so that the caller's next request finds it. */
  waitForDefinition(sequence: number, approvals: readonly Promise<LifecycleClient>[]): Promise<void>
}

/**
 * Deploys a chaincode definition with Fabric's lifecycle: the organizations approve it, and then one commits it. If it is already
 * committed, the organizations that have not approved it do so. One that fails to approve a committed definition is only logged.
 *
 * @param intermediate a sequence below the configured one to deploy instead
 * @throws ConfigError CONFIG_DIFFERS_FROM_LEDGER if the channel has a different definition and the sequence was not increased
 * @throws NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED, NETWORK_DEPLOY_UNAVAILABLE, NETWORK_DEPLOY_OUTCOME_UNKNOWN
 */
export async function deployChaincode(
  channel: string,
  chaincode: ChaincodeConfig,
  peers: DeploymentPeers,
  logger: Logger,
  intermediate?: number,
): Promise<DeploymentResult> {
  const { name, version } = chaincode
  const previous = await peers.definition()
  const configured = configuredPackageId(name, version)
  const parameters = parametersOf(chaincode, intermediate ?? chaincode.sequence ?? previous?.sequence ?? 1, previous)
  // A development network logs only errors.
  for (const warning of openCollections(parameters, chaincode.collections))
    process.emitWarning(warning, { type: 'ChaincodeWarning', code: 'HEDDLE_OPEN_COLLECTION' })
  const isCommitted = (found: Definition | undefined): boolean => {
    if (found === undefined || found.sequence < parameters.sequence) return false
    // Another process that deploys the same configuration may already be past an intermediate sequence.
    checkSame(channel, parameters, intermediate === undefined ? chaincode.sequence : undefined, found)
    return true
  }
  const isNew = !isCommitted(previous)
  const changes = isNew && previous !== undefined ? settingChanges(previous, parameters, peers.config) : []
  const result = { isNew, ...(changes.length > 0 && { changes }) }
  let needsApprovals = isNew
  let awaiting: readonly string[] = []
  /** The error of a commit that may yet take effect. */
  let inDoubt: HeddleError | undefined
  const approvals = new Map<string, Promise<LifecycleClient>>()
  const newApprovers = () => peers.approvers().filter(({ mspId }) => !approvals.has(mspId))

  const approve = async (approver: LifecycleClient): Promise<LifecycleClient> => {
    await peers.complete({
      failure: `${approver.mspId} did not approve`,
      isDone: () => approver.hasApproved(parameters),
      isOptional: () => !needsApprovals && peers.readiness === undefined,
      async run() {
        // Otherwise the channel could end up with a definition that no peer can run.
        if (
          peers.mustHaveCode?.(approver) === true &&
          !(await approver.installed()).some(({ packageId }) => packageId === configured)
        ) {
          const remedy = `restart them with a configuration that names it, or install ${name} as a package, which needs no restart: heddle chaincode install, approve, commit`
          throw notDeployed(channel, name, `the peers of ${approver.mspId} do not have version ${version}; ${remedy}`, undefined)
        }
        await approver.approve(parameters, await proposedPackage(approver, chaincode, previous))
      },
    })
    return approver
  }
  const startApprovals = (): Promise<LifecycleClient>[] => {
    for (const approver of newApprovers()) approvals.set(approver.mspId, handled(approve(approver)))
    return [...approvals.values()]
  }
  let advice: string | undefined
  /** Warns once if the approvals differ in their collections. A failure of this query must not hide the deployment's own outcome. */
  const explainApprovals = async (member: LifecycleClient): Promise<void> => {
    if (advice !== undefined || parameters.collections.length === 0) return
    advice = approvalAdvice(parameters, await member.approvals(parameters).catch(() => []))
    if (advice !== undefined) logger.warn({ channel, chaincode: name }, advice)
  }
  const approveAndCommit = async (): Promise<void> => {
    const committer = await peers.waitForApprovals(startApprovals())
    try {
      await peers.complete({
        failure: 'the definition was not committed',
        isDone: async () => isCommitted(await committer.definition(name)),
        isOptional: () => false,
        async run() {
          const readiness = await peers.readiness?.(committer, parameters)
          awaiting = readiness?.awaiting ?? []
          if (awaiting.length > 0) return explainApprovals(committer)
          await committer.commit(parameters, readiness?.approving).catch(async (error: unknown) => {
            if (error instanceof HeddleError && error.duty === 'ask-status') inDoubt = error
            else await explainApprovals(committer)
            throw error
          })
        },
      })
    } catch (error) {
      if (error instanceof ConfigError) throw error
      // An organization whose peers have just come back is asked to endorse the commit, and refuses because it has not approved.
      if (newApprovers().length > 0) return approveAndCommit()
      // The likeliest cause is a missing approval, whose error says more.
      throw (await rejections(approvals.values()))[0] ?? error
    }
  }

  if (isNew) {
    await peers.checkPolicies?.()
    await compareCode(chaincode, previous, peers).catch((cause: Error) => {
      throw isDeploymentError(cause) ? cause : notDeployed(channel, name, cause.message, cause)
    })
    if (needsIntermediate(parameters, previous)) {
      const earlier = await deployChaincode(channel, chaincode, peers, logger, parameters.sequence - 1)
      if (earlier.awaiting !== undefined) return earlier
    }
    await approveAndCommit()
      .catch(async (cause: unknown) => {
        // A deployment that a crash interrupted may have been ordered, and the peers have only now committed it.
        if (isCommitted(await peers.definitionAfterFailure?.())) return
        if (inDoubt !== undefined && !(cause instanceof ConfigError)) {
          const message = `it is not known whether chaincode ${name} is deployed to channel ${channel}: ${inDoubt.message}`
          throw new NetworkError('NETWORK_DEPLOY_OUTCOME_UNKNOWN', message, { channel, chaincode: name }, { cause: inDoubt })
        }
        throw isDeploymentError(cause) ? cause : notDeployed(channel, name, (cause as Error).message, cause)
      })
      .finally(() => {
        needsApprovals = false
      })
    if (awaiting.length > 0) return { ...result, awaiting }
    // The definition is committed, so a peer that cannot be reached any more does not fail the deployment.
    await peers.waitForDefinition(parameters.sequence, [...approvals.values()]).catch((err: unknown) => {
      if (!isDeploymentError(err)) throw err
      logger.warn({ err, channel, chaincode: name }, 'chaincode deployed, but not every peer has confirmed it')
    })
  }
  for (const err of await rejections(startApprovals())) {
    // The organization's own approval is the only purpose of its deployment.
    if (peers.readiness !== undefined) throw err
    logger.warn({ err, channel, chaincode: name }, 'chaincode deployed without the approval of an organization')
  }
  return result
}

/**
 * Returns whether a deployment would change nothing: not the committed definition, not the code that it runs, and no approval of a later
 * one, which an organization withdraws by deploying what the channel has. If an organization cannot be asked, the answer is no.
 */
export async function isRepetition(
  chaincode: ChaincodeConfig,
  committed: Definition,
  approvers: readonly LifecycleClient[],
): Promise<boolean> {
  const { name, unnamed = [] } = chaincode
  if (differences(parametersOf(chaincode, committed.sequence, committed), committed).length > 0) return false
  const isSettled = async (approver: LifecycleClient): Promise<boolean> =>
    !(await approver.ownApprovals()).some((each) => each.name === name && each.sequence > committed.sequence) &&
    (unnamed.includes('code') || (await installedPackage(approver, name, committed)) === undefined)
  return (await Promise.all(approvers.map((approver) => isSettled(approver).catch(() => false)))).every(Boolean)
}

/** Logs the changes of an upgrade, as a warning if one weakens a protection. */
export function logChanges(
  logger: Logger,
  subject: { readonly channel?: string; readonly chaincode: string },
  changes: readonly SettingChange[],
): void {
  const fields = { ...subject, changes: changes.map(describeChange) }
  if (changes.some(({ weakens }) => weakens)) logger.warn(fields, 'a chaincode upgrade weakens a protection')
  else if (changes.length > 0) logger.info(fields, 'a chaincode upgrade changes settings')
}

/**
 * Sequences count from 1 on each channel, but a configuration has one sequence for all. A channel that was created after an upgrade
 * therefore commits the same definition under each lower sequence first, and resumes this after an interruption. A gap after a
 * different definition is a mistake in the configuration, which the channel rejects.
 */
function needsIntermediate(wanted: Definition, previous: Definition | undefined): boolean {
  if (previous !== undefined && differences(wanted, previous).length > 0) return false
  return (previous?.sequence ?? 0) + 1 < wanted.sequence
}

/** Returns the error for a failed deployment. It is retryable unless the cause shows that the definition was rejected. */
export function notDeployed(channel: string, chaincode: string, reason: string, cause: unknown): NetworkError {
  const isRejected = !(cause instanceof HeddleError) || cause.duty.startsWith('fix-')
  const code = isRejected ? 'NETWORK_CHAINCODE_NOT_DEPLOYED' : 'NETWORK_DEPLOY_UNAVAILABLE'
  return new NetworkError(
    code,
    `chaincode ${chaincode} was not deployed to channel ${channel}: ${reason}`,
    { channel, chaincode },
    { cause },
  )
}

function isDeploymentError(error: unknown): boolean {
  if (!(error instanceof NetworkError)) return error instanceof ConfigError
  return error.code === 'NETWORK_CHAINCODE_NOT_DEPLOYED' || error.code === 'NETWORK_DEPLOY_UNAVAILABLE'
}

async function rejections(promises: Iterable<Promise<unknown>>): Promise<unknown[]> {
  return (await Promise.allSettled(promises)).flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
}
