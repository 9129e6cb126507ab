import type { PluginKind } from '@heddle/api'
import type { Schema } from '@heddle/api/internal/config/check-shape'
import type { PortDescriptor } from '@heddle/api/internal/ports/descriptors/descriptor'
import { IDENTITY_PROVIDER } from '@heddle/api/internal/ports/descriptors/identity'
import {
  AUTHORITY_SERVICE,
  CHAINCODE_RUNTIME,
  CONSENTER,
  DISSEMINATION,
  SERVICE,
  TRANSPORT_PROVIDER,
} from '@heddle/api/internal/ports/descriptors/services'
import { BLOCK_STORE_PROVIDER, STATE_DB_PROVIDER } from '@heddle/api/internal/ports/descriptors/stores'

/** What the host checks of one kind of plugin. */
export interface KindRules {
  /** The port that its `create` returns. */
  readonly product: PortDescriptor
  /** The capabilities that it must declare. Additional ones are ignored. */
  readonly capabilities: Readonly<Record<string, Schema>>
}

const FLAG: Schema = { type: 'boolean' }
const NODES: Schema = {
  type: 'object',
  required: ['min'],
  properties: { min: { type: 'integer', minimum: 1 }, max: { type: 'integer', minimum: 1 } },
}

export const PLUGIN_KINDS: { readonly [K in PluginKind]: KindRules } = {
  ordering: {
    product: CONSENTER,
    capabilities: { faultModel: { type: 'string', enum: ['none', 'crash', 'byzantine'] }, simulable: FLAG, nodes: NODES },
  },
  stateDb: { product: STATE_DB_PROVIDER, capabilities: { durable: FLAG, snapshot: FLAG, richQuery: FLAG } },
  identity: { product: IDENTITY_PROVIDER, capabilities: { verifies: FLAG } },
  chaincodeRuntime: { product: CHAINCODE_RUNTIME, capabilities: { isolated: FLAG } },
  dissemination: { product: DISSEMINATION, capabilities: {} },
  blockStore: { product: BLOCK_STORE_PROVIDER, capabilities: { durable: FLAG } },
  transport: { product: TRANSPORT_PROVIDER, capabilities: {} },
  certificateAuthority: { product: AUTHORITY_SERVICE, capabilities: {} },
  service: { product: SERVICE, capabilities: {} },
}
