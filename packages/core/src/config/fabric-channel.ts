/** How the nodes of a process work on a channel that they share with Fabric's nodes. */
export interface FabricChannelConfig {
  /** Whether peers only read the channel. They then endorse and submit nothing, and other peers do not learn of them. Default: false. */
  readonly follow: boolean
  /** The `host:port` of nodes that the channel config does not name: further peers to contact, or a follower's sources of blocks. */
  readonly bootstrap: readonly string[]
  /** By the `host:port` under which a node is known, the one to dial instead. */
  readonly addressOverrides: Readonly<Record<string, string>>
}

export const DEFAULT_FABRIC_CHANNEL: FabricChannelConfig = { follow: false, bootstrap: [], addressOverrides: {} }

/** Resolves `channels.NAME.fabric`, also for the channels that a consortium member has yet to join. */
export function resolveFabricChannels(
  channels: Readonly<Record<string, { readonly fabric?: boolean | Partial<FabricChannelConfig> | undefined } | undefined>> = {},
): Record<string, FabricChannelConfig | false> {
  return Object.fromEntries(
    Object.entries(channels).flatMap(([name, channel]) => {
      const given = channel?.fabric
      return given === undefined ? [] : [[name, given && { ...DEFAULT_FABRIC_CHANNEL, ...(given !== true && given) }]]
    }),
  )
}
