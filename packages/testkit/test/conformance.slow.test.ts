import ca from '@heddle/ca'
import solo from '@heddle/consensus-solo'
import type { PluginKind } from '@heddle/core/plugin/utilities'
import { InlineSignaturePool, memoryDisk, seededRandom } from '@heddle/core/testing'
import tcp from '@heddle/transport-tcp'
import { beforeEach, describe, expect, it } from 'vitest'
import service from '../../cli/templates/service.ts'
import { opensslCrypto } from '../../core/src/adapters/crypto/openssl-crypto.ts'
import { PrivateFileStore } from '../../core/src/adapters/private-data/private-file-store.ts'
import { PLUGIN_KINDS } from '../../core/src/compose/plugins/plugin-kinds.ts'
import * as environmentPorts from '../../core/src/ports/descriptors/environment.ts'
import * as identityPorts from '../../core/src/ports/descriptors/identity.ts'
import * as servicePorts from '../../core/src/ports/descriptors/services.ts'
import * as storePorts from '../../core/src/ports/descriptors/stores.ts'
import { conformance, diskConformance, privateDataConformance, signaturePoolConformance } from '../src/index.ts'
import { folderContains } from './collect.fixture.ts'
import { membersOf, recorded } from './port-coverage.fixture.ts'
import { type AnyPlugin, builtIn } from './remote-plugins.fixture.ts'

const used = new Set<string>()
let isPortSuite = false
// A running network calls most members, but no rule of the network is about them.
beforeEach(({ task }) => {
  isPortSuite = !task.suite?.name.startsWith('network: ')
})
const onUse = (member: string): void => void (isPortSuite && used.add(member))

function test(plugin: AnyPlugin<PluginKind>, module?: string): void {
  const create: typeof plugin.create = async (...args) =>
    recorded(PLUGIN_KINDS[plugin.provides].product, await plugin.create(...args), onUse)
  conformance({ ...plugin, create }, { describe, it, ...(module && { module }) })
}

for (const [kind, use] of [
  ['stateDb', 'level'],
  ['blockStore', 'files'],
  ['identity', 'x509'],
  ['chaincodeRuntime', 'inline'],
  ['dissemination', 'deliver'],
] as const)
  test(await builtIn(kind, use), use)
for (const plugin of [ca, tcp, service]) test(plugin)
conformance(solo, { describe, it })
diskConformance(
  { describe, it },
  {
    name: 'memory',
    create: async () => ({ disk: recorded(environmentPorts.DISK, memoryDisk(), onUse), dispose: async () => {} }),
  },
)

signaturePoolConformance(
  { describe, it },
  {
    name: 'inline',
    create: () => ({
      pool: recorded(identityPorts.SIGNATURE_POOL, new InlineSignaturePool(), onUse),
      crypto: opensslCrypto,
      dispose: async () => {},
    }),
  },
)
privateDataConformance(
  { describe, it },
  {
    name: 'files',
    async create() {
      const disk = memoryDisk()
      const store = recorded(storePorts.PRIVATE_DATA_STORE, new PrivateFileStore(disk, 'private', seededRandom('salt')), onUse)
      return { store, contains: (bytes) => folderContains(disk, 'private', bytes), dispose: () => store.close() }
    },
  },
)

/** The ports and members that no rule above uses, each with the reason. */
const EXEMPT: Readonly<Record<string, string>> = {
  Consenter: 'the host calls it in the ordering suite and in the simulator',
  OrderingService: 'the host calls it in the ordering suite and in the simulator',
  ChannelHost: 'core provides it',
  Environment: 'it only holds other ports',
  Clock: 'no suite yet',
  Random: 'no suite yet',
  Logger: 'no suite yet',
  Metrics: 'no suite yet',
  HistoryStore: 'no suite yet',
  'IdentityProvider.generateKey': 'no rule yet; the system test hsm covers our plugin',
  'IdentityProvider.signWith': 'no rule yet; the system test hsm covers our plugin',
  'IdentityProvider.signWithSync': 'no rule yet; the system test hsm covers our plugin',
  'ChaincodeRuntime.build': 'no rule yet; it needs a toolchain',
  'IdentityProvider.name': 'any text is valid',
  'ChaincodeRuntime.name': 'any text is valid',
  'BlockStore.damage': 'an optional hint, which may always be undefined',
  'ChaincodeInstance.usesSignal': 'an optional hint, which may always be undefined',
  'Membership.closedMsps': 'an optional hint, which may always be undefined',
}

// This depends on all tests above.
it('every member of every port is used by a rule, or exempt', () => {
  const ports = [environmentPorts, identityPorts, servicePorts, storePorts].flatMap((module) => Object.values(module))
  const unused = ports
    .flatMap((port) => (port.name in EXEMPT ? port.name : membersOf(port)))
    .filter((member) => !used.has(member))
  expect([...new Set(unused)].sort()).toEqual(Object.keys(EXEMPT).sort())
})
