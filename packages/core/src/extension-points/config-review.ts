import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ChannelConfig } from '../channel/config/channel-config.ts'

/**
 * Extension point: may refuse a client's config update because of the condition of the channel's nodes. It is called at ingress only, and
 * never for what another orderer proposes or a log replays. So it may ask other nodes, but must bound its wait for them.
 *
 * @param isForced whether the update's authors have asked to skip the checks that only protect them from a mistake
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export type ConfigReview = (current: ChannelConfig, next: ChannelConfig, isForced: boolean) => Promise<void>

export const ConfigReviewToken = coreToken<ConfigReview>('ConfigReview')

export const NO_CONFIG_REVIEW: ConfigReview = async () => {}
