import { HeddleError } from '@heddle/api'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Environment } from '@heddle/api/utilities'
import { isSatisfiable } from '@heddle/core/internal/channel/policy/satisfiability'
import type { ChaincodeConfig } from '@heddle/core/internal/config/definition'
import { EndorsementPolicies } from '@heddle/core/internal/validate/chaincode-policies'
import type { ChannelConnection } from '../connection.ts'
import { DEPLOY_GRACE_MS, DEPLOY_RETRY_INTERVAL_MS, DEPLOY_TIMEOUT_MS } from '../limits.ts'
import type { DefinitionParameters } from './definition-parameters.ts'
import { type DeploymentPeers, notDeployed, type Readiness } from './deploy-chaincode.ts'
import type { LifecycleClient } from './lifecycle-client.ts'

/**
 * Deploys through peers in other processes, retrying each step. Other processes may approve too. An organization that is unreachable or
 * has left the channel is waited for until the timeout if its approval is needed, and otherwise only for the grace period.
 *
 * @param runners the MSP IDs of the organizations whose peers run the chaincode
 * @throws NetworkError NETWORK_NOT_HERE if there are no approvers
 */
export function remotePeers(
  channel: string,
  { name }: Pick<ChaincodeConfig, 'name'>,
  approvers: readonly LifecycleClient[],
  runners: readonly string[],
  { clock, logger }: Pick<Environment, 'clock' | 'logger'>,
): DeploymentPeers {
  if (approvers.length === 0)
    throw new NetworkError('NETWORK_NOT_HERE', `this process has no key of an administrator of channel ${channel}`, { channel })
  let endGracePeriod = (): void => {}

  /** Repeats `attempt` until it returns a value other than undefined. */
  async function retry<T>(
    failure: string,
    attempt: (count: number) => Promise<T | undefined>,
    isOptional = () => false,
  ): Promise<T> {
    let lastError: Error | undefined
    let hasWarned = false
    for (let count = 0, elapsed = 0; elapsed < (isOptional() ? DEPLOY_GRACE_MS : DEPLOY_TIMEOUT_MS); count++) {
      if (elapsed >= DEPLOY_GRACE_MS) endGracePeriod()
      const started = clock.monotonic()
      try {
        const result = await attempt(count)
        if (result !== undefined) return result
      } catch (error) {
        // Errors from nodes may be transient; errors of this process are not.
        if (error instanceof ConfigError || error instanceof NetworkError || !(error instanceof HeddleError)) throw error
        lastError = error
      }
      // The attempt's own duration counts, because a call to an unresponsive node is slow to fail.
      elapsed += clock.monotonic() - started + DEPLOY_RETRY_INTERVAL_MS
      if (elapsed >= DEPLOY_GRACE_MS && !hasWarned && lastError !== undefined) {
        hasWarned = true
        logger.warn({ err: lastError, channel, chaincode: name }, `deployment is waiting: ${failure}`)
      }
      await new Promise<void>((resolve) => void clock.setTimer(DEPLOY_RETRY_INTERVAL_MS, resolve, true))
    }
    throw notDeployed(channel, name, `${failure}: ${lastError?.message ?? 'timed out'}`, lastError)
  }

  return {
    approvers: () => approvers,
    mustHaveCode: ({ mspId }) => runners.includes(mspId),
    async definition() {
      const query = async (count: number) => ({ found: await approvers[count % approvers.length]!.definition(name) })
      return (await retry('failed to query its definition', query)).found
    },
    async complete(step) {
      await retry(step.failure, async () => (await step.isDone()) || step.run().then(() => true), step.isOptional)
    },
    async waitForApprovals(approvals) {
      const gracePeriod = new Promise<void>((resolve) => {
        endGracePeriod = resolve
      })
      const first = await Promise.any(approvals).catch(({ errors }: AggregateError) => Promise.reject(errors[0]))
      await Promise.race([Promise.allSettled(approvals), gracePeriod])
      return first
    },
    async waitForDefinition(sequence, approvals) {
      const poll = (approver: LifecycleClient) =>
        retry(`${approver.mspId} has not committed the definition`, async () =>
          ((await approver.definition(name))?.sequence ?? 0) >= sequence ? true : undefined,
        )
      await Promise.all(approvals.map((approval) => approval.then(poll, () => {})))
    },
  }
}

/** Compares the approvals of a definition, as one organization's peer has them, with the channel's lifecycle policy. */
export async function readinessAt(
  connection: Pick<ChannelConnection, 'config'>,
  member: LifecycleClient,
  parameters: DefinitionParameters,
): Promise<Readiness> {
  const [config, approvals] = await Promise.all([connection.config(), member.approvals(parameters)])
  const policy = new EndorsementPolicies(config).ofLifecycle().chaincode
  const those = (approves: boolean) => approvals.flatMap((each) => (each.approves === approves ? each.mspId : [])).sort()
  return { approving: those(true), awaiting: isSatisfiable(policy.shape, new Set(those(true))) ? [] : those(false) }
}
