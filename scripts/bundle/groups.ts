// Decides which modules share a file. Node spends most of a program's start on finding and linking modules, not on their code.

import { hash } from 'node:crypto'
import config from './tsconfig.json' with { type: 'json' }

/** The packages that every network loads. Their own tsconfig.json emits only declarations. */
export const BUNDLED = config.include.map((folder) => folder.split('/').at(-2)!)

/** The entries of the API that import nothing of Node. */
const PORTABLE = 'block-store certificate-authority chaincode-runtime identity model ordering-service service state-db'
const SIGNATURE_WORKER = 'identity-x509/signature-pool/worker'
const NETWORK = [
  'sdk/index',
  'sdk/network/open-network',
  'core/deliver/peer/plugin',
  'consensus-kit/index',
  'storage/entries/files',
  'storage/block-store/block-file-store',
  'chaincode-node/debug/debugged-chaincode',
]
const STORED_NETWORK = [
  ...NETWORK,
  'sdk/compose/plugins/ordering-record',
  'sdk/features/status/health/health-monitor',
  'sdk/network/identities/node-renewal',
  'sdk/features/recovery/found-on',
  'sdk/pki/cluster-key',
  'sdk/pki/external-organization',
  'sdk/pki/organization-folder',
  'sdk/pki/stored-genesis',
  'sdk/features/upkeep/scrub/peer-results',
  'sdk/features/upkeep/scrub/peer-scrub',
  'sdk/features/upkeep/scrub/scrubber',
  'storage/block-store/level-index',
  'storage/disk/file-disk',
  'storage/history/level-history',
]

/**
 * Programs that must load quickly, and must load nothing that they do not import. Each lists its entry modules as `PACKAGE/MODULE`.
 * Any other importer of a bundled module also loads the rest of its bundle.
 */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  // These run in a browser too.
  api: ['api/index'],
  portable: PORTABLE.split(' ').map((entry) => `api/entries/${entry}`),
  client: ['client/index'],
  stub: ['chaincode-node/entries/stub'],
  signer: [SIGNATURE_WORKER, 'identity-x509/crypto/providers'],
  worker: ['chaincode-node/runtimes/worker/worker', 'chaincode-node/runtimes/process/module-main'],
  sdk: ['sdk/index'],
  network: NETWORK,
  // A default plugin that a network replaces is not loaded.
  x509: ['identity-x509/index'],
  stored: STORED_NETWORK,
  // A command that calls a peer, such as `heddle query`.
  caller: ['sdk/index', 'sdk/entries/host', 'client/entries/host', 'client/entries/protocol', 'identity-x509/index'],
  command: [...NETWORK, 'sdk/entries/host', 'sdk/entries/admin', 'storage/index', 'chaincode-node/index'],
}

/** These stay files of their own. */
const SEPARATE = [
  // Bundlers replace it for browsers.
  'api/model/sha256',
  // They must link against any version of the API.
  'sdk/entries/version-check',
  'sdk/package-versions',
  // A signature worker starts with this provider alone.
  'identity-x509/crypto/openssl-crypto',
  // They run when they are imported.
  SIGNATURE_WORKER,
  ...PROGRAMS.worker!,
]

/**
 * Names the bundle of each module that a program imports. Modules share one if they are in the same package and the same programs import
 * them. So bundles form no cycle: whatever a module imports has at least its programs.
 *
 * @param importsOf Returns the modules that a module imports statically.
 * @returns A map from modules to bundles, both as `PACKAGE/MODULE`. A bundle's name follows from its programs alone, so that it
 *   outlasts changes to other bundles, and mixed versions get as far as their check.
 */
export function bundlesOf(importsOf: (module: string) => readonly string[]): Map<string, string> {
  const programsOf = new Map<string, string[]>()
  for (const [program, entries] of Object.entries(PROGRAMS)) {
    const reached = new Set(entries)
    for (const module of reached) for (const imported of importsOf(module)) reached.add(imported)
    for (const module of reached) programsOf.set(module, [...(programsOf.get(module) ?? []), program])
  }
  const modules = [...programsOf.keys()].filter((module) => !SEPARATE.includes(module))
  const packageOf = (module: string) => module.split('/')[0]!
  const nameOf = (module: string): string => {
    const programs = programsOf.get(module)!
    return `${packageOf(module)}/heddle-bundle-${programs[0]}-${hash('sha256', programs.join()).slice(0, 6)}`
  }
  return new Map(
    [...Map.groupBy(modules, nameOf)].flatMap(([name, group]) => (group.length > 1 ? group.map((module) => [module, name]) : [])),
  )
}
