// The components that core's provider lists leave to their caller. Each list here goes after core's list for the same scope, which creates
// a component when the first of its own needs it.

import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { StateSupportToken } from '@heddle/api/internal/ports/state-support'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { close, type Provider, stop, useFactory, useValue } from '@heddle/core/internal/compose/provider'
import { StoreGuardToken } from '@heddle/core/internal/extension-points/store-guard'
import { ChaincodePluginsToken } from '@heddle/core/internal/lifecycle/running/chaincode-runtimes'
import { ExplainTransactionToken } from '@heddle/core/internal/node/peer/peer-channel'
import { openHistory } from '@heddle/storage/internal/history/open-history'
import { PrivateFileStore } from '@heddle/storage/internal/private-data/private-file-store'
import { stateSupport } from '@heddle/storage/internal/state-db/state-support'
import { ConsenterSet, ConsenterSetToken } from '../nodes/consenter-set.ts'
import { signerOf } from '../pki/external-key.ts'
import { RotatingSigner } from '../pki/rotating-signer.ts'
import { chaincodePlugins } from './plugins/chaincode-plugins.ts'
import { ProcessContext } from './process-context.ts'

/** The default `Signer`, whose certificate can be renewed while the node runs. */
export const RotatingSignerToken = coreToken<RotatingSigner>('RotatingSigner')

// The tokens have the names under which the factories take them.
const { ChannelName: channel, Environment: environment } = Tokens
const { PluginContext: context } = Context
const { Member: member, Resources: resources } = ProcessContext

const NODE_DEFAULTS: readonly Provider[] = [
  useFactory(Context.Identity, { member }, ({ member }) => member.identity),
  useFactory(Tokens.Disk, { resources, node: Tokens.NodeName }, ({ resources, node }) => resources.disks.open(node)),
  useFactory(
    Tokens.Transport,
    { resources, hub: ProcessContext.Hub, member, base: Context.BaseEnvironment },
    {
      create: ({ resources: { wire }, hub, member, base }) =>
        wire?.node(member, { ...base, logger: base.logger.child({ subsystem: 'transport' }) }) ??
        hub.connect({ name: member.name, identity: member.identity }, base.metrics),
      // With an external key, TLS needs the Signer, which is created later. The node then starts the transport.
      start: (transport, { resources: { wire }, member }) =>
        wire !== undefined && member.isKeyExternal === true ? undefined : transport.start(),
      stop,
    },
  ),
  useFactory(
    RotatingSignerToken,
    { provider: Tokens.IdentityProvider, member },
    ({ provider, member }) => new RotatingSigner(signerOf(provider, member)),
  ),
  useFactory(Tokens.Signer, { signer: RotatingSignerToken }, ({ signer }) => signer),
]

export const ORDERER_DEFAULTS: readonly Provider[] = [
  ...NODE_DEFAULTS,
  // One plugin, or during a migration several
  useFactory(
    ConsenterSetToken,
    { setups: ProcessContext.Setups, context },
    ({ setups, context }) => new ConsenterSet(setups, context),
  ),
  useFactory(Tokens.Consenter, { consenters: ConsenterSetToken }, ({ consenters }) => consenters),
]

/** What a peer's channels need besides ports. It depends on no node, so a standalone channel uses it too. */
export const LEDGER_SUPPORT: readonly Provider[] = [
  useValue(StateSupportToken, stateSupport),
  useValue(ExplainTransactionToken, async (ledger, txId) =>
    (await import('../inspect/ledger-inspector.ts')).LedgerInspector.of(ledger).transaction(txId),
  ),
]

export const PEER_DEFAULTS: readonly Provider[] = [
  ...NODE_DEFAULTS,
  ...LEDGER_SUPPORT,
  useFactory(
    ChaincodePluginsToken,
    { config: Context.Config, plugins: Context.Plugins, context },
    ({ config, plugins, context }) => chaincodePlugins(config, plugins, context),
  ),
]

export const PEER_CHANNEL_DEFAULTS: readonly Provider[] = [
  useFactory(
    Tokens.HistoryStore,
    { environment, channel, guard: StoreGuardToken },
    {
      async create({ environment, channel, guard }) {
        await guard.beforeOpen('history')
        return openHistory(environment.disk, channel)
      },
      stop: close,
    },
  ),
  useFactory(
    Tokens.PrivateDataStore,
    { environment, channel },
    {
      async create({ environment: { disk, random }, channel }) {
        const folder = `${ledgerFolder(channel)}/private`
        // The folder exists even without private data, so that a rebuild can tell when it was lost.
        await disk.makeFolder(folder)
        return new PrivateFileStore(disk, folder, random)
      },
      stop: close,
    },
  ),
]
