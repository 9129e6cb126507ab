import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { InProcessHub } from '@heddle/api/transport'
import type { NodeDisks } from '../nodes/node-disks.ts'
import type { Member } from '../pki/identities.ts'
import type { Wire } from '../rpc/wire.ts'
import type { OrderingSetups } from './plugins/ordering-setups.ts'

/** What the default `Disk` and `Transport` of a node are made from. All nodes of a process share it. */
export interface ProcessResources {
  readonly disks: NodeDisks
  /** Connects nodes through the transport plugin. Undefined if the configuration gives them no addresses; then the in-process hub connects them. */
  readonly wire: Wire | undefined
}

/** The inputs of the SDK's own providers. Like those in `Context`, they are not public. */
export const ProcessContext = {
  /** The ordering plugins that channels use or are migrating to. */
  Setups: coreToken<OrderingSetups>('Setups'),
  Hub: coreToken<InProcessHub>('Hub'),
  Resources: coreToken<ProcessResources>('Resources'),
  /** The certificate and key that the node starts with. */
  Member: coreToken<Member>('Member'),
} as const
