// Each node measures the steps of transactions, for OpenTelemetry, its log, and `heddle tx trace`.

import { coreToken } from '@heddle/api/internal/ports/tokens'
import { realClock } from '@heddle/api/utilities'
import { Context } from '@heddle/core/internal/compose/context'
import type { Provider } from '@heddle/core/internal/compose/provider'
import { later, useFactory, useStep, whenOpen } from '@heddle/core/internal/compose/provider'
import { Tokens } from '@heddle/core/internal/compose/tokens'
import { StepRecorderToken } from '@heddle/core/internal/extension-points/step-recorder'
import { NodeDepsToken } from '../../nodes/node-deps.ts'
import { RecentSteps } from './recent-steps.ts'
import { Timelines } from './timelines.ts'

// The tokens have the names under which the factories take them.
const { ChannelName: channel, Environment: environment } = Tokens
const { Node: self } = Context
const steps = coreToken<RecentSteps>('RecentSteps')
const timelines = coreToken<Timelines>('Timelines')

/** For the channel scope of a peer or an orderer. */
export const TRACING: readonly Provider[] = [
  useFactory(steps, { channel, self, environment }, ({ channel, self, environment: { clock, logger } }) => {
    return new RecentSteps({
      node: self.name,
      channel,
      clock: realClock(clock),
      logger: logger.child({ subsystem: 'transaction', channel }),
    })
  }),
  useFactory(
    timelines,
    { channel, self, steps, environment, network: NodeDepsToken, blocks: later(Tokens.BlockStore) },
    ({ channel, self, steps, environment: { clock, transport }, network: { directory }, blocks }) =>
      new Timelines({
        channel,
        self,
        steps,
        transport,
        clock: realClock(clock),
        nodes: () => [...directory.peers(channel), ...directory.orderers(channel)],
        locate: async (id) => (self.role === 'peer' && /^[0-9a-f]{64}$/.test(id) ? blocks()?.transaction(id) : undefined),
      }),
  ),
  useFactory(StepRecorderToken, { steps, timelines }, ({ steps, timelines }) => ({
    begin: (name, request) => steps.begin(name, request),
    beginCommit: (blockNumber) => steps.beginCommit(blockNumber),
    timeline: (transactionId, callerMspId) => timelines.timeline(transactionId, callerMspId),
  })),
  ...whenOpen(useStep('ServeSteps', { timelines }, ({ timelines }) => timelines.serve())),
]
