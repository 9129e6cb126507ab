import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import type {
  NodeAddressConfig,
  OrdererOrganizationConfig,
  PluginReference,
  ServiceConfig,
} from '@heddle/core/internal/config/definition'

/** An ordering plugin and the orderers that run it. */
export interface OrderingSetup {
  readonly consensusType: string
  /** The name of the plugin. */
  readonly name: string
  readonly faultModel: OrderingCapabilities['faultModel']
  /** `options` is undefined if the data folder on this machine does not record them. */
  readonly reference: Pick<PluginReference<'ordering'>, 'use'> & { readonly options: PluginReference['options'] | undefined }
  readonly orderers: readonly OrdererOrganizationConfig[]
  /** The addresses of the orderers, which a configuration that retires them no longer has. */
  readonly nodes: readonly NodeAddressConfig[]
  readonly services: readonly ServiceConfig[]
}

/** Returns the names of the nodes of some orderer organizations. */
export function ordererNames({ orderers }: Pick<OrderingSetup, 'orderers'>): readonly string[] {
  return orderers.flatMap(({ nodes }) => nodes)
}
